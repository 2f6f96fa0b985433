// `skeinmqctl trace` and `skeinmqctl explain`: why a message arrives, or does not.
//
// Purpose: one function a command, over a node's admin API, which asks all nodes. Thread: called
// once, at start. Errors: one line on `err`; kExitRefused when the node says no.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <iomanip>
#include <memory>
#include <ostream>
#include <thread>
#include <vector>

#include "absl/strings/str_join.h"
#include "broker/access/tenants/names.h"
#include "broker/admin/operations/tenants.h"
#include "broker/admin/operations/traces.h"
#include "broker/base/base64.h"
#include "broker/base/read_file.h"
#include "cmd/skeinmqctl/clients_command.h"
#include "cmd/skeinmqctl/formats_command.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/rule_trials.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

std::string StateOfReceiver(const ops::Receiver& row) {
  if (!row.client_id) return "unreachable";
  if (row.connector) return CellOf(row.connector->state);
  return row.connected ? "connected" : "offline";
}

// Where the session is, and the other node that has to do with its client.
std::string NodesOfReceiver(const ops::Receiver& row) {
  std::string node = CellOf(row.node);
  for (const auto& [role, other] : {std::pair("edge", row.edge), std::pair("owner", row.owner)}) {
    if (other && CellOf(other) != node) return node + " (" + role + " " + CellOf(other) + ")";
  }
  return node;
}

std::string WhyWithRule(const ops::Nullable<std::string>& why,
                        const ops::Nullable<std::string>& rule) {
  std::string text = CellOf(why.value_or(""));
  if (!rule) return text;
  // That of a role reads "role sensor, rule 1".
  const bool worded = rule->starts_with("no rule ") || rule->find(", rule ") != rule->npos;
  return text + (worded ? " [" : " [rule ") + CellOf(rule) + "]";
}

void PrintPermission(const char* title, const ops::Nullable<ops::Publisher>& client,
                     std::ostream& out) {
  if (!client) return;
  out << title << CellOf(client->client_id);
  if (client->username) out << " as user " << CellOf(client->username);
  if (client->known) {
    out << (client->connected ? " (connected" : " (offline") << ", its session on node "
        << CellOf(client->node) << ")";
  }
  const std::string why = WhyWithRule(client->why, client->rule);
  out << (!client->allowed   ? ": depends on its user (--user)"
          : *client->allowed ? ": allowed"
                             : ": DENIED")
      << (why.empty() || why.starts_with(" [") ? why : "; " + why) << "\n";
}

void PrintChecksAndRules(const ops::Explanation& answer, std::ostream& out) {
  if (answer.format) out << "format     " << CellOf(*answer.format) << "\n";
  if (answer.decoded) PrintDecoded(*answer.decoded, out);
  for (const ops::ExplainedCheck& check : ops::ValueOrEmpty(answer.checks)) {
    out << "check      " << CellOf(check.name) << " (" << CellOf(check.action) << "): ";
    if (check.trial) {
      PrintSqlTrial(*check.trial, out);
    } else {
      out << CellOf(check.require) << "\n";
    }
  }
  for (const ops::ExplainedRule& rule : ops::ValueOrEmpty(answer.rules)) {
    out << "rule       " << CellOf(rule.name);
    if (!rule.publish_to.empty()) out << " publishes to " << CellOf(rule.publish_to);
    out << "\n";
    if (rule.trial) PrintSqlTrial(*rule.trial, out);
  }
}

void PrintExplanation(const ops::Explanation& answer, std::ostream& out, std::ostream& err) {
  out << "topic      " << CellOf(answer.topic) << "\n";
  PrintPermission("publisher  ", answer.publisher, out);
  PrintPermission("subscriber ", answer.subscriber, out);
  if (answer.banned_address)
    out << "banned     its last address, by the ban of " << CellOf(*answer.banned_address) << "\n";
  PrintClientProblems(answer.problems, out);
  for (const std::string& node : answer.silent_nodes)
    err << "node " << std::quoted(node) << " has not answered: its receivers are missing here\n";
  if (answer.topic.find_first_of("+#") != std::string::npos) return;
  for (const std::string& stamp : ops::ValueOrEmpty(answer.stamps))
    out << "stamp      " << stamp << "\n";
  PrintChecksAndRules(answer, out);
  out << "retained   " << (answer.retained ? "a message is retained" : "nothing") << "\n";
  std::vector<TextRow> rows = {{"CLIENT", "NODE", "FILTER", "QOS", "STATE", "WOULD", "WHY"}};
  for (const ops::Receiver& row : answer.receivers) {
    std::string filter = CellOf(row.filter);
    if (row.share)
      filter = "$share/" + CellOf(row.share) + "/" + filter + " (" + CellOf(row.strategy) + ")";
    rows.push_back({CellOf(row.client_id.value_or("(any)")), NodesOfReceiver(row), filter,
                    CellOf(row.qos), StateOfReceiver(row), CellOf(row.would),
                    WhyWithRule(row.why, row.rule)});
  }
  if (answer.receivers.empty()) rows = {{"no subscription matches"}};
  PrintRows(rows, out);
  if (answer.truncated) err << "there are more receivers; --limit shows more\n";
}

// A tenant's client is denied every topic outside its tenant, which is seldom the question.
void NoteTopicOfTenant(const AskedNode& node, const ops::ExplainTopic::Parameters& query) {
  std::string name(tenants::TenantOfId(query.client_id));
  if (name.empty()) name = tenants::TenantOfUser(query.username);
  const auto found = name.empty() ? std::nullopt : node.Peek<ops::GetTenant>({{name}});
  if (!found) return;
  const SelectedTenant tenant{name, found->topic_prefix};
  if (query.topic.starts_with('$') || query.topic.starts_with(tenant.topic_prefix)) return;
  node.Note("what this client calls " + query.topic + " is " + tenant.Topic(query.topic) +
            "; add --tenant " + name + " to ask about that topic");
}

int ExplainTopic(AskedNode& node, ops::ExplainTopic::Parameters query, const std::string& file) {
  constexpr size_t kLargestPayload = 4'096;  // it travels in the URL
  if (!file.empty()) {
    const absl::StatusOr<std::string> bytes = ReadFile(file);
    if (!bytes.ok()) return node.Fail(std::string(bytes.status().message()), kExitUsage);
    if (bytes->size() > kLargestPayload)
      return node.Fail("--file: allowed: 4096 bytes; `rules try` takes more", kExitUsage);
    query.payload_base64 = Base64(*bytes);
  }
  if (!query.topic.starts_with("$share/") && !node.CheckTopic(query.topic)) return node.code;
  if (!node.tenant) NoteTopicOfTenant(node, query);
  query.topic = node.tenant.Topic(query.topic);
  query.client_id = node.tenant.ClientId(query.client_id);
  query.username = node.tenant.UserName(query.username);
  return node.Show<ops::ExplainTopic>({query}, [&](const ops::Explanation& answer) {
    PrintExplanation(answer, node.out, node.err);
  });
}

std::string LineOfTraceEvent(const ops::TraceEvent& event) {
  std::string step = CellOf(event.step);
  step.resize(std::max<size_t>(step.size(), 12), ' ');
  // Only the time of the day of "2026-11-28T17:03:47.123Z".
  std::vector<std::string> words = {CellOf(event.time).substr(11, 12), CellOf(event.node), step};
  if (event.message) words.push_back(CellOf(event.message).substr(0, 6));
  if (event.client_id) words.push_back(CellOf(event.client_id));
  if (event.topic) words.push_back(CellOf(event.topic) + "  qos" + CellOf(event.qos));
  if (event.packet_id) words.push_back("id=" + CellOf(event.packet_id));
  if (event.dup) words.emplace_back("dup");
  if (event.retain) words.emplace_back("retain");
  for (const ops::Nullable<std::string>& node : event.nodes)
    words.push_back("node " + node.value_or("?"));
  words.push_back(WhyWithRule(event.why, event.rule));
  if (event.decoded)
    words.push_back(
        EscapeControls(event.decoded->json.value_or(event.decoded->error.value_or(""))));
  return absl::StrJoin(words, "  ");
}

std::atomic<bool> trace_interrupted{false};

void CatchTraceSignals() {
  struct sigaction action {};
  action.sa_handler = [](int /*signal*/) { trace_interrupted = true; };
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
}

// Until it is over. The exit code.
int FollowTrace(AskedNode& node, ops::GetTrace::Parameters query) {
  constexpr auto kPause = std::chrono::milliseconds(300);
  while (true) {
    // Once more after the signal, for what happened until then.
    const bool last = trace_interrupted;
    const auto answer = node.Ask<ops::GetTrace>({query});
    if (!answer) return node.code;
    if (answer->lost > 0)
      node.err << answer->lost << " events are missing here: they came too fast\n";
    for (const ops::TraceEvent& event : answer->events)
      node.out << (node.json ? CellOf(event) : LineOfTraceEvent(event)) << "\n";
    node.out.flush();
    query.after = answer->last;
    if (last || answer->done || !node.out.good()) return kExitOk;
    if (answer->events.empty()) std::this_thread::sleep_for(kPause);
  }
}

// Prints what happens until the time is over or SIGINT or SIGTERM comes; then the trace is deleted.
int TraceMessages(AskedNode& node, ops::NewTrace wanted) {
  if (!node.CheckTopic(wanted.topic)) return node.code;
  CatchTraceSignals();
  wanted.client_id = node.tenant.ClientId(wanted.client_id);
  wanted.topic = node.tenant.Filter(wanted.topic);
  const auto begun = node.Ask<ops::CreateTrace>({.body = wanted});
  if (!begun) return node.code;
  for (const std::string& silent : begun->silent_nodes)
    node.err << "node " << std::quoted(silent) << " does not answer: it is not followed there\n";
  node.err << "following for " << wanted.seconds << " s; Ctrl-C ends it\n";
  const int code = FollowTrace(node, {begun->id});
  node.Ask<ops::DeleteTrace>({{begun->id}});
  return code;
}

}  // namespace

void AddTraceCommands(CLI::App* app, NodeCommands* commands) {
  const auto explain = std::make_shared<ops::ExplainTopic::Parameters>();
  const auto file = std::make_shared<std::string>();
  CLI::App* const who = commands->Add(
      app, "explain",
      "Show which clients would get a message published now, and why others would not",
      [explain, file](AskedNode& node) { return ExplainTopic(node, *explain, *file); });
  commands->SetScope(who, Scope::kTenant);
  who->add_option("TOPIC", explain->topic, "The topic of the message, or a filter to subscribe to")
      ->required();
  AddOption(who, kClientFlag, "ID", &explain->client_id,
            "Say whether this client may publish and subscribe");
  AddOption(who, kUserFlag, "NAME", &explain->username, "The user that the client logs in as");
  who->add_flag("--subscribe", explain->subscribe, "Judge the client only as a subscriber");
  who->add_option("--qos", explain->qos, "Of the message (default: 1)")->check(CLI::Range(0, 2));
  who->add_flag("--retain", explain->retain, "It would have RETAIN set");
  who->add_option("--payload-bytes", explain->payload_bytes, "How large it would be (default: 0)");
  who->add_option("--message", explain->payload, "Run the checks and rules on this payload")
      ->type_name("TEXT");
  AddOption(who, "--file", "FILE", file.get(), "The same for the payload in this file")
      ->excludes("--message");
  who->add_option("--limit", explain->limit, "Show so many receivers (default: 100)");

  const auto trace = std::make_shared<ops::NewTrace>();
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
