// `skeinmqctl trace` and `skeinmqctl explain`: why a message arrives, or does not.
//
// Purpose: one function a command, over a node's admin API, which asks all nodes. Thread: called
// once, at start. Errors: one line on `err`; kExitRefused when the node says no.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>
#include <vector>

#include "broker/access/tenants/names.h"
#include "broker/base/json_text.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/rule_trials.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"
#include "cmd/skeinmqctl/users_command.h"

namespace skein::ctl {
namespace {

struct ExplainOptions {
  std::string topic;
  std::string client_id;  // of the publisher; empty: not asked about
  std::string user_name;  // of the publisher; empty: that of its session
  uint32_t qos = 1;
  bool retain = false;
  bool subscribe = false;  // the client is judged only as a subscriber
  uint32_t payload_bytes = 0;
  std::optional<std::string> message;
  std::optional<uint32_t> limit;
};

struct TraceOptions {
  std::string client_id;  // or:
  std::string topic;
  uint32_t seconds = 60;
};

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

bool PrintExplanation(const Json& json, std::ostream& out, std::ostream& err) {
  if (!json.contains("receivers") || !json["receivers"].is_array()) return false;
  out << "topic      " << TextOf(json, "topic") << "\n";
  PrintVerdict("publisher  ", json.value("publisher", Json()), out);
  PrintVerdict("subscriber ", json.value("subscriber", Json()), out);
  PrintProblems(json, out);
  for (const Json& node : json.value("silent_nodes", Json::array()))
    err << "node " << node << " has not answered: its receivers are missing here\n";
  if (TextOf(json, "topic").find_first_of("+#") != std::string::npos) return true;
  for (const Json& stamp : json.value("stamps", Json::array()))
    out << "stamp      " << stamp.get<std::string>() << "\n";
  PrintRulesOfTopic(json, out);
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

// One line.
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

constexpr auto kPause = std::chrono::milliseconds(300);

std::atomic<bool> interrupted{false};

void Interrupt(int /*signal*/) {
  interrupted = true;
}

void CatchSignals() {
  struct sigaction action {};
  action.sa_handler = &Interrupt;
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
}

void PrintEvents(const Json& answer, bool json, std::ostream& out, std::ostream& err) {
  if (const uint64_t lost = answer.value("lost", uint64_t{0}); lost > 0)
    err << lost << " events are missing here: they came too fast\n";
  for (const Json& event : answer.value("events", Json::array())) {
    if (json) {
      out << EscapeControlsInJson(JsonText(event)) << "\n";
    } else {
      PrintEvent(event, out);
    }
  }
  out.flush();
}

void PrintSilent(const Json& answer, std::ostream& err) {
  for (const Json& node : answer.value("silent_nodes", Json::array()))
    err << "node " << node << " does not answer: it is not followed there\n";
}

// Until it is over. The exit code.
int Follow(AskedNode& node, const std::string& path) {
  std::string after;
  for (bool last = false;;) {
    // Once more after the signal, for what happened until then.
    last = interrupted;
    HttpRequest request{"GET", path};
    if (!after.empty()) request.query.emplace_back("after", after);
    const auto answer = node.AskJson(request);
    if (!answer) return node.code;
    const Json json(*answer);
    PrintEvents(json, node.json, node.out, node.err);
    after = json.value("last", after);
    if (last || json.value("done", false) || !node.out.good()) return kExitOk;
    if (json.value("events", Json::array()).empty()) std::this_thread::sleep_for(kPause);
  }
}

// A tenant's client is denied every topic outside its tenant, which is seldom the question.
void NoteTopicOfTenant(const AskedNode& node, const ExplainOptions& options) {
  std::string name(tenants::TenantOfId(options.client_id));
  if (name.empty()) name = tenants::TenantOfUser(options.user_name);
  const auto found = name.empty() ? std::nullopt : node.Peek(TenantPath(name));
  if (!found) return;
  const SelectedTenant tenant{name, RawTextOf(*found, "topic_prefix")};
  if (options.topic.starts_with('$') || options.topic.starts_with(tenant.topic_prefix)) return;
  node.Note("what this client calls " + options.topic + " is " + tenant.Topic(options.topic) +
            "; add --tenant " + name + " to ask about that topic");
}

int ExplainTopic(AskedNode& node, ExplainOptions options) {
  if (!options.topic.starts_with("$share/") && !node.CheckTopic(options.topic)) return node.code;
  if (!node.tenant) NoteTopicOfTenant(node, options);
  options.topic = node.tenant.Topic(options.topic);
  options.client_id = node.tenant.ClientId(options.client_id);
  options.user_name = node.tenant.UserName(options.user_name);
  HttpRequest request{"GET", "/api/v1/explain", {{"topic", options.topic}}};
  if (!options.client_id.empty()) request.query.emplace_back("client_id", options.client_id);
  if (!options.user_name.empty()) request.query.emplace_back("username", options.user_name);
  request.query.emplace_back("qos", std::to_string(options.qos));
  if (options.subscribe) request.query.emplace_back("subscribe", "true");
  if (options.retain) request.query.emplace_back("retain", "true");
  if (options.payload_bytes > 0)
    request.query.emplace_back("payload_bytes", std::to_string(options.payload_bytes));
  if (options.message) request.query.emplace_back("payload", *options.message);
  if (options.limit) request.query.emplace_back("limit", std::to_string(*options.limit));
  return node.Show(
      request, [&](const Json& answer) { return PrintExplanation(answer, node.out, node.err); });
}

// Prints what happens until the time is over or SIGINT or SIGTERM comes; then the trace is deleted.
int TraceMessages(AskedNode& node, const TraceOptions& options) {
  if (!node.CheckTopic(options.topic)) return node.code;
  CatchSignals();
  Json body = {{"seconds", options.seconds}};
  if (!options.client_id.empty()) body["client_id"] = node.tenant.ClientId(options.client_id);
  if (!options.topic.empty()) body["topic"] = node.tenant.Filter(options.topic);
  const auto begun = node.AskJson({"POST", "/api/v1/traces", {}, body.dump()});
  if (!begun) return node.code;
  if (!begun->contains("id") || !(*begun)["id"].is_string()) return node.NotUnderstood();
  PrintSilent(*begun, node.err);
  node.err << "following for " << options.seconds << " s; Ctrl-C ends it\n";
  const std::string path = "/api/v1/traces/" + (*begun)["id"].get<std::string>();
  const int code = Follow(node, path);
  node.Ask({"DELETE", path});
  return code;
}

}  // namespace

void AddTraceCommands(CLI::App* app, NodeCommands* commands) {
  const auto explain = std::make_shared<ExplainOptions>();
  CLI::App* const who = commands->Add(
      app, "explain",
      "Show which clients would get a message published now, and why others would not",
      [explain](AskedNode& node) { return ExplainTopic(node, *explain); });
  commands->SetScope(who, Scope::kTenant);
  who->add_option("TOPIC", explain->topic, "The topic of the message, or a filter to subscribe to")
      ->required();
  AddOption(who, kClientFlag, "ID", &explain->client_id,
            "Say whether this client may publish and subscribe");
  AddOption(who, kUserFlag, "NAME", &explain->user_name, "The user that the client logs in as");
  who->add_flag("--subscribe", explain->subscribe, "Judge the client only as a subscriber");
  who->add_option("--qos", explain->qos, "Of the message (default: 1)")->check(CLI::Range(0, 2));
  who->add_flag("--retain", explain->retain, "It would have RETAIN set");
  who->add_option("--payload-bytes", explain->payload_bytes, "How large it would be (default: 0)");
  who->add_option("--message", explain->message, "Run the checks and rules on this payload")
      ->type_name("TEXT");
  who->add_option("--limit", explain->limit, "Show so many receivers (default: 100)");

  const auto trace = std::make_shared<TraceOptions>();
  CLI::App* const how = commands->Add(
      app, "trace",
      "Follow a client or a topic through all nodes, and say what happens to messages",
      [trace](AskedNode& node) { return TraceMessages(node, *trace); });
  commands->SetScope(how, Scope::kTenant);
  CLI::Option* const client =
      AddOption(how, kClientFlag, "ID", &trace->client_id, "What this client does, and is given");
  AddOption(how, "--topic", "FILTER", &trace->topic, "Messages with topics that match")
      ->excludes(client);
  how->add_option("--seconds", trace->seconds, "End after so long (default: 60; at most 3600)")
      ->transform(AsSeconds(1, 3'600));
}

}  // namespace skein::ctl
