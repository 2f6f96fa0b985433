#include "cmd/skeinmqctl/rule_trials.h"

#include <chrono>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>
#include <utility>

#include "absl/strings/escaping.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;

bool IsWholeMessage(const Json& watched) {
  std::string payload;
  absl::Base64Unescape(watched.value("payload_base64", ""), &payload);
  return payload.size() == watched.value("payload_bytes", size_t{0}) &&
         watched.value("properties", Json()).is_object();
}

Json TrialBodyOf(const std::string& topic, const Json& watched) {
  Json body = watched["properties"];
  body["topic"] = topic;
  for (const char* const field : {"payload_base64", "qos", "retain", "client_id"}) {
    if (!watched.value(field, Json()).is_null()) body[field] = watched[field];
  }
  return body;
}

}  // namespace

std::optional<Json> AwaitLiveMessage(AskedNode& node, std::string filter, uint32_t seconds) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  while (std::chrono::steady_clock::now() < end) {
    const auto answer = node.AskJson({"GET", "/api/v1/topics", {{"filter", filter}}});
    if (!answer) return std::nullopt;
    const Json topics = answer->value("topics", nlohmann::ordered_json::array());
    if (topics.empty() || topics.back().value("messages", Json()).empty()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
      continue;
    }
    const std::string topic = topics.back().value("topic", "");
    const Json& watched = topics.back()["messages"].back();
    node.err << "a message on " << TextOf(topics.back(), "topic") << ", "
             << TextOf(watched, "payload_bytes") << " bytes\n";
    if (IsWholeMessage(watched)) return std::make_optional(TrialBodyOf(topic, watched));
    if (topic == filter) {
      node.Fail("that message is too large to watch; pass it with --topic and --file");
      return std::nullopt;
    }
    filter = topic;  // the watch of a single topic keeps longer messages
  }
  node.Fail("no message arrived within " + std::to_string(seconds) + " s");
  return std::nullopt;
}

void PrintSqlTrial(const Json& trial, std::ostream& out) {
  for (const auto& [list, title] :
       {std::pair("warnings", "warning: "), std::pair("missing_fields", "missing or null: ")}) {
    for (const Json& each : trial.value(list, Json::array()))
      out << title << TextOf(Json{{"text", each}}, "text") << "\n";
  }
  const std::string result = TextOf(trial, "result");
  if (result != "rows" && result != "passed") {
    out << (result == "dead" ? "it would be a dead letter" : result) << ": "
        << TextOf(trial, "error") << "\n";
    return;
  }
  Json rows = trial.value("rows", Json::array());
  if (rows.empty()) {
    out << (result == "rows" ? "no rows" : result) << "\n";
    return;
  }
  for (Json& row : rows) {
    if (row["payload"].is_null()) row["payload"] = "base64: " + TextOf(row, "payload_base64");
  }
  PrintTable({{"TOPIC", "topic"}, {"QOS", "qos"}, {"RETAIN", "retain"}, {"PAYLOAD", "payload"}},
             rows, out);
}

void PrintRulesOfTopic(const Json& explanation, std::ostream& out) {
  for (const Json& check : explanation.value("checks", Json::array())) {
    out << "check      " << TextOf(check, "name") << " (" << TextOf(check, "action") << "): ";
    if (check.contains("trial")) {
      PrintSqlTrial(check["trial"], out);
    } else {
      out << TextOf(check, "require") << "\n";
    }
  }
  for (const Json& rule : explanation.value("rules", Json::array())) {
    out << "rule       " << TextOf(rule, "name");
    if (!rule.value("publish_to", Json()).empty())
      out << " publishes to " << TextOf(rule, "publish_to");
    out << "\n";
    if (rule.contains("trial")) PrintSqlTrial(rule["trial"], out);
  }
}

}  // namespace skein::ctl
