#include "cmd/skeinmqctl/rule_trials.h"

#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <ostream>
#include <thread>

#include "absl/strings/escaping.h"
#include "cmd/skeinmqctl/formats_command.h"
#include "cmd/skeinmqctl/message_options.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

struct SqlTrialOptions : TrialOptions {
  std::string select, require;
  std::vector<std::string> publish_to;
  std::string live;  // a topic filter
  uint32_t seconds = 60;
};

// Returns nothing if the watch has cut the message.
std::optional<ops::SqlTrialRequest> TrialOfWatched(const std::string& topic,
                                                   const ops::WatchedMessage& watched) {
  std::string payload;
  absl::Base64Unescape(watched.payload_base64, &payload);
  const auto properties = watched.properties.value_or(std::nullopt);
  if (payload.size() != watched.payload_bytes || !properties) return std::nullopt;
  ops::SqlTrialRequest body;
  static_cast<ops::MessageProperties&>(body) = *properties;
  body.topic = topic;
  body.payload_base64 = watched.payload_base64;
  body.qos = watched.qos;
  body.retain = watched.retain;
  body.client_id = watched.client_id.value_or(std::nullopt).value_or("");
  if (!body.client_id.empty())
    body.user_name = watched.username.value_or(std::nullopt).value_or("");
  return body;
}

// Waits for a message that matches the filter. Nothing: the node's `code` is set.
std::optional<ops::SqlTrialRequest> AwaitLiveMessage(AskedNode& node, std::string filter,
                                                     uint32_t seconds) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  while (std::chrono::steady_clock::now() < end) {
    const auto answer = node.Ask<ops::WatchTopics>({{filter}});
    if (!answer) return std::nullopt;
    if (answer->topics.empty() || answer->topics.back().messages.empty()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
      continue;
    }
    const ops::WatchedTopic& newest = answer->topics.back();
    node.err << "a message on " << CellOf(newest.topic) << ", "
             << newest.messages.back().payload_bytes << " bytes\n";
    if (auto body = TrialOfWatched(newest.topic, newest.messages.back())) return body;
    if (newest.topic == filter) {
      node.Fail("that message is too large to watch; pass it with --topic and --file");
      return std::nullopt;
    }
    filter = newest.topic;  // the watch of a single topic keeps longer messages
  }
  node.Fail("no message arrived within " + std::to_string(seconds) + " s");
  return std::nullopt;
}

int TrySql(AskedNode& node, const SqlTrialOptions& options) {
  if (options.select.empty() == options.require.empty() ||
      options.live.empty() == options.message.topic.empty())
    return node.Fail("give either --select or --require, and either --topic or --live", kExitUsage);
  std::optional<ops::SqlTrialRequest> body(std::in_place);
  if (!options.message.Fill(node, &*body) || !node.CheckTopic(options.live)) return node.code;
  if (!options.live.empty())
    body = AwaitLiveMessage(node, node.tenant.Filter(options.live), options.seconds);
  if (!body) return node.code;
  options.FillPublisher(node, &*body);
  body->select = options.select;
  body->require = options.require;
  body->publish_to = ops::ToAny(options.publish_to);
  const auto trial = node.Ask<ops::TryRule>({.body = *body});
  if (!trial) return node.code;
  if (node.json) {
    node.out << trial->http.body;
  } else {
    PrintSqlTrial(*trial, node.out);
  }
  return trial->error ? kExitProblem : kExitOk;
}

}  // namespace

void PrintSqlTrial(const ops::SqlTrial& trial, std::ostream& out) {
  using Row = ops::SqlRow;
  if (trial.decoded && trial.decoded->json) PrintDecoded(*trial.decoded, out);
  for (const std::string& warning : trial.warnings)
    out << "warning: " << CellOf(warning) << "\n";
  for (const std::string& field : trial.missing_fields)
    out << "missing or null: " << CellOf(field) << "\n";
  if (trial.result != "rows" && trial.result != "passed") {
    out << (trial.result == "dead" ? "it would be a dead letter" : CellOf(trial.result)) << ": "
        << CellOf(trial.error) << "\n";
  } else if (trial.rows.empty()) {
    out << (trial.result == "rows" ? "no rows" : trial.result) << "\n";
  } else {
    const auto payload = [](const Row& row) {
      return row.payload.value_or("base64: " + row.payload_base64);
    };
    PrintTable(trial.rows,
               {{"TOPIC", &Row::topic},
                {"QOS", &Row::qos},
                {"RETAIN", &Row::retain},
                {"PAYLOAD", payload}},
               out);
    for (const Row& row : trial.rows) {
      if (row.due_at)
        out << CellOf(row.topic) << " is scheduled for " << CellOf(*row.due_at) << "\n";
    }
  }
}

void AddRuleTrialCommand(CLI::App* rules, NodeCommands* commands) {
  const auto trial = std::make_shared<SqlTrialOptions>();
  CLI::App* const command =
      commands->Add(rules, "try", "Run SQL on a sample or a live message; nothing is published",
                    [trial](AskedNode& node) { return TrySql(node, *trial); });
  commands->SetScope(command, Scope::kTenant);
  AddOption(command, "--select", "SQL", &trial->select, "The statement of a rule");
  AddOption(command, "--publish-to", "FILTER", &trial->publish_to,
            "Topics that the rule may publish to; repeatable");
  AddOption(command, "--require", "SQL", &trial->require, "The condition of a check");
  AddOption(command, "--topic", "TOPIC", &trial->message.topic, "Of the sample");
  trial->AddTo(command);
  AddOption(command, "--live", "FILTER", &trial->live, "Wait for a message on these topics")
      ->excludes("--message", "--file");
  AddOption(command, "--seconds", "N", &trial->seconds, "How long --live waits (default: 60)")
      ->transform(AsSeconds());
}

}  // namespace skein::ctl
