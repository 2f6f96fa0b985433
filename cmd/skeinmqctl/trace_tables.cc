#include "cmd/skeinmqctl/trace_tables.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <ostream>
#include <vector>

#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;

bool Has(const Json& json, const char* key) {
  return json.contains(key) && json[key].is_string();
}

std::string ConnectionState(const Json& row) {
  if (!Has(row, "client_id")) return "unreachable";
  if (row.value("connector", Json()).is_object()) return TextOf(row["connector"], "state");
  return row.value("connected", false) ? "connected" : "offline";
}

// Where the session is, and the other node that has to do with its client.
std::string PlaceText(const Json& row) {
  std::string node = TextOf(row, "node");
  for (const char* const role : {"edge", "owner"}) {
    if (Has(row, role) && TextOf(row, role) != node)
      return node + " (" + role + " " + TextOf(row, role) + ")";
  }
  return node;
}

std::string WhyOf(const Json& row) {
  std::string why = Has(row, "why") ? TextOf(row, "why") : "";
  if (!Has(row, "rule")) return why;
  const std::string rule = TextOf(row, "rule");
  // That of a role reads "role sensor, rule 1".
  const bool worded = rule.starts_with("no rule ") || rule.find(", rule ") != rule.npos;
  return why + (worded ? " [" : " [rule ") + rule + "]";
}

void PrintVerdict(const char* title, const Json& client, std::ostream& out) {
  if (!client.is_object()) return;
  out << title << TextOf(client, "client_id");
  if (Has(client, "username")) out << " as user " << TextOf(client, "username");
  if (client.value("known", false)) {
    out << (client.value("connected", false) ? " (connected" : " (offline")
        << ", its session on node " << TextOf(client, "node") << ")";
  }
  const std::string why = WhyOf(client);
  const Json allowed = client.value("allowed", Json(false));
  out << (allowed.is_null() ? ": depends on its user (--user)"
          : allowed == true ? ": allowed"
                            : ": DENIED")
      << (why.empty() || why.starts_with(" [") ? why : "; " + why) << "\n";
}

}  // namespace

bool PrintProblems(const Json& answer, std::ostream& out) {
  if (!answer.contains("problems")) return false;
  for (const Json& problem : answer["problems"])
    out << "problem    " << TextOf(problem, "text") << " [" << TextOf(problem, "at") << "]\n";
  return !answer["problems"].empty();
}

bool PrintExplanation(const Json& json, std::ostream& out, std::ostream& err) {
  if (!json.contains("receivers") || !json["receivers"].is_array()) return false;
  out << "topic      " << TextOf(json, "topic") << "\n";
  PrintVerdict("publisher  ", json.value("publisher", Json()), out);
  PrintVerdict("subscriber ", json.value("subscriber", Json()), out);
  PrintProblems(json, out);
  for (const Json& node : json.value("silent_nodes", Json::array()))
    err << "node " << node << " has not answered: its receivers are missing here\n";
  if (TextOf(json, "topic").find_first_of("+#") != std::string::npos) return true;
  out << "retained   " << (json.value("retained", false) ? "a message is retained" : "nothing")
      << "\n";
  std::vector<TextRow> rows = {{"CLIENT", "NODE", "FILTER", "QOS", "STATE", "WOULD", "WHY"}};
  for (const Json& row : json["receivers"]) {
    if (!row.is_object()) return false;
    std::string filter = TextOf(row, "filter");
    if (Has(row, "share"))
      filter =
          "$share/" + TextOf(row, "share") + "/" + filter + " (" + TextOf(row, "strategy") + ")";
    rows.push_back({Has(row, "client_id") ? TextOf(row, "client_id") : "(any)", PlaceText(row),
                    filter, TextOf(row, "qos"), ConnectionState(row), TextOf(row, "would"),
                    WhyOf(row)});
  }
  if (rows.size() == 1) {
    out << "no subscription matches\n";
  } else {
    PrintRows(rows, out);
  }
  if (json.value("truncated", false)) err << "there are more receivers; --limit shows more\n";
  return true;
}

void PrintEvent(const Json& event, std::ostream& out) {
  const std::string time = TextOf(event, "time");
  // Only the time of the day of "2026-11-28T17:03:47.123Z".
  std::vector<std::string> words = {time.size() > 23 ? time.substr(11, 12) : time};
  std::string step = TextOf(event, "step");
  step.resize(std::max<size_t>(step.size(), 12), ' ');
  words.push_back(TextOf(event, "node"));
  words.push_back(step);
  if (Has(event, "message")) words.push_back(TextOf(event, "message").substr(0, 6));
  if (Has(event, "client_id")) words.push_back(TextOf(event, "client_id"));
  if (Has(event, "topic")) {
    words.push_back(TextOf(event, "topic"));
    words.push_back("qos" + TextOf(event, "qos"));
  }
  if (event.value("packet_id", Json()).is_number())
    words.push_back("id=" + TextOf(event, "packet_id"));
  if (event.value("dup", false)) words.emplace_back("dup");
  if (event.value("retain", false)) words.emplace_back("retain");
  for (const Json& node : event.value("nodes", Json::array()))
    words.push_back("node " + (node.is_string() ? node.get<std::string>() : "?"));
  words.push_back(WhyOf(event));
  for (size_t i = 0; i < words.size(); ++i)
    out << words[i] << (i + 1 < words.size() ? "  " : "\n");
}

}  // namespace skein::ctl
