// `skeinmqctl retained`, `publish`, `connectors` and `rules`; see admin_command.h.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <fstream>
#include <iostream>
#include <memory>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "broker/base/json_text.h"
#include "broker/session/connector_ids.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/live_messages.h"
#include "cmd/skeinmqctl/rule_trials.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/terminal_text.h"
#include "cmd/skeinmqctl/waiting_messages.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;
using OrderedJson = nlohmann::ordered_json;

struct PublishOptions {
  std::string topic;
  std::optional<std::string> message;
  std::string file;  // "-": standard input
  uint32_t qos = 1;
  bool retain = false;
  std::string content_type;
  std::optional<uint32_t> expiry_seconds;
  std::vector<std::string> user_properties;  // NAME=VALUE
};

struct TrialOptions {
  PublishOptions message;
  std::string client_id, user_name;
};

struct SqlTrialOptions : TrialOptions {
  std::string select, require;
  std::vector<std::string> publish_to;
  std::string live;  // a topic filter
  uint32_t seconds = 60;
};

struct ConnectorOrder {
  const char* command;
  const char* help;
  const char* method;
  const char* path;  // below the connector's
  const char* done;  // $0: how many dead letters
};

struct MessageLine {
  ListOptions list;
  PublishOptions publish;
  std::string subject;  // a topic, a filter or a connector
  size_t peeked = 20;
  bool wait = false;
  uint32_t timeout_seconds = 30;
};

const std::vector<JsonColumn> kRetainedColumns = {
    {"STORED", "stored_at"}, {"QOS", "qos"}, {"BYTES", "payload_bytes"}, {"TOPIC", "topic"}};

// The payload as it is, as far as the node gives it.
int GetRetained(AskedNode& node, const std::string& topic) {
  if (!node.CheckTopic(topic)) return node.code;
  const auto json =
      node.AskJson({"GET", "/api/v1/retained", {{"filter", node.tenant.Filter(topic)}}});
  if (!json) return node.code;
  if (!json->contains("messages") || !(*json)["messages"].is_array()) return node.NotUnderstood();
  if ((*json)["messages"].empty())
    return node.Fail("nothing is retained under '" + topic + "'", kExitRefused);
  const OrderedJson& message = (*json)["messages"][0];
  if (node.json) {
    node.out << JsonLine(message);
    return kExitOk;
  }
  std::string payload;
  absl::Base64Unescape(message.value("payload_base64", ""), &payload);
  node.out << (isatty(STDOUT_FILENO) == 1 ? EscapeControlsInLines(payload) : payload);
  if (message.value("payload_bytes", size_t{0}) > payload.size())
    node.err << "skeinmqctl: these are the first " << payload.size() << " bytes of it\n";
  return kExitOk;
}

int DeleteRetained(AskedNode& node, const std::string& filter) {
  if (!node.CheckTopic(filter)) return node.code;
  uint64_t deleted = 0;
  for (bool more = true; more;) {
    const auto json =
        node.AskJson({"DELETE", "/api/v1/retained", {{"filter", node.tenant.Filter(filter)}}});
    if (!json) return node.code;
    deleted += json->value("deleted", uint64_t{0});
    more = json->value("more", false);
  }
  return node.Print(JsonLine({{"deleted", deleted}}), std::to_string(deleted) + " removed");
}

std::optional<std::string> PayloadOf(AskedNode& node, const PublishOptions& publish) {
  if (publish.message) return *publish.message;
  if (publish.file.empty()) return std::string();
  std::ifstream file;
  if (publish.file != "-") {
    file.open(publish.file, std::ios::binary);
    if (!file) {
      node.Fail("cannot read " + publish.file);
      return std::nullopt;
    }
  }
  std::istream& in = publish.file == "-" ? std::cin : file;
  return std::string(std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>());
}

Json MessageBody(const AskedNode& node, const PublishOptions& publish, const std::string& payload) {
  Json body = {{"topic", node.tenant.Topic(publish.topic)},
               {"payload_base64", absl::Base64Escape(payload)},
               {"qos", publish.qos},
               {"retain", publish.retain}};
  if (!publish.content_type.empty()) body["content_type"] = publish.content_type;
  if (publish.expiry_seconds) body["expiry_seconds"] = *publish.expiry_seconds;
  for (const std::string& property : publish.user_properties) {
    const size_t equals = property.find('=');
    body["user_properties"].push_back(
        {property.substr(0, equals), equals == property.npos ? "" : property.substr(equals + 1)});
  }
  return body;
}

int Publish(AskedNode& node, const MessageLine& line) {
  const PublishOptions& publish = line.publish;
  if (!node.CheckTopic(publish.topic)) return node.code;
  const std::optional<std::string> payload = PayloadOf(node, publish);
  if (!payload) return node.code;
  const Json body = MessageBody(node, publish, *payload);
  if (line.wait) return PublishAndWait(node, body, line.timeout_seconds);
  return node.Show({"POST", "/api/v1/publish", {}, JsonText(body)}, [&](const Json& answer) {
    node.out << (answer.value("no_subscriber", false) ? "published; no subscription matches\n"
                                                      : "published\n");
    return true;
  });
}

std::string ConnectorPath(const std::string& name, const char* rest = "") {
  return "/api/v1/connectors/" + EscapeSegment(name) + rest;
}

int ListConnectors(AskedNode& node) {
  return node.Show({"GET", "/api/v1/connectors"}, [&](const Json& answer) {
    if (!answer.contains("connectors")) return false;
    std::vector<JsonColumn> columns = {{"NAME", "name"},
                                       {"TYPE", "type"},
                                       {"NODE", "node"},
                                       {"STATE", "state"},
                                       {"SENT", "sent"},
                                       {"RECEIVED", "received"},
                                       {"QUEUED", "queued_messages"},
                                       {"DEAD", "dead_letters"},
                                       {"ERROR", "last_error"}};
    Json rows = answer["connectors"];
    bool any_database = false;
    for (Json& row : rows) {
      if (TextOf(row, "state") == "running") row["last_error"] = row.value("warning", Json());
      if (TextOf(row, "untried") == "yes") row["state"] = "running (untried)";
      any_database |= TextOf(row, "type") == "postgres";
    }
    if (any_database) columns.insert(columns.begin() + 5, {"ROWS", "rows"});
    PrintTable(columns, rows, node.out);
    for (const Json& row : rows) {
      if (TextOf(row, "last_notice") == "-") continue;
      node.out << "notice of " << TextOf(row, "name") << " at " << TextOf(row, "last_notice_at")
               << ": " << TextOf(row, "last_notice") << "\n";
    }
    TellSilent(answer, node.err);
    return true;
  });
}

int ShowConnector(AskedNode& node, const std::string& name) {
  return node.Show({"GET", ConnectorPath(name)}, [&](const Json& connector) {
    Json fields = connector;
    std::string statements;
    for (const char* const key : {"sql", "select"}) {
      const std::string sql = RawTextOf(connector, key);
      if (sql.find('\n') == sql.npos) continue;
      fields[key] = "(below)";
      absl::StrAppend(&statements, "\n", key, ":\n");
      for (const absl::string_view line : absl::StrSplit(sql, '\n', absl::SkipEmpty()))
        absl::StrAppend(&statements, "  ", line, "\n");
    }
    PrintFields(fields, node.out);
    node.out << EscapeControlsInLines(statements);
    return true;
  });
}

bool IsRule(const Json& connector) {
  return TextOf(connector, "type") == "republish";
}

int ListRules(AskedNode& node) {
  return ShowRows(node, "/api/v1/connectors", "connectors", IsRule,
                  {{"NAME", "name"},
                   {"NODE", "node"},
                   {"STATE", "state"},
                   {"SENT", "sent"},
                   {"FILTERED", "filtered"},
                   {"QUEUED", "queued_messages"},
                   {"DEAD", "dead_letters"},
                   {"FROM", "topics"}});
}

// Nothing: the node's `code` is set.
std::optional<std::string> FindRule(AskedNode& node, const std::string& name) {
  const auto connector = node.AskJson({"GET", ConnectorPath(name)});
  if (!connector) return std::nullopt;
  if (IsRule(*connector)) return name;
  node.Fail("'" + name + "' is no rule; see `skeinmqctl connectors`", kExitRefused);
  return std::nullopt;
}

int ShowDeadLetters(AskedNode& node, const std::string& name, size_t limit) {
  const HttpRequest request{
      "GET", ConnectorPath(name, "/dead"), {{"limit", std::to_string(limit)}}};
  return node.Show(request, [&](const Json& dead) {
    if (!dead.contains("messages")) return false;
    PrintTable({{"REFUSED", "refused_at"},
                {"WAY", "direction"},
                {"BYTES", "payload_bytes"},
                {"TOPIC", "topic"},
                {"REASON", "reason"}},
               dead["messages"], node.out);
    node.out << TextOf(dead, "total") << " in all\n";
    return true;
  });
}

int OrderConnector(AskedNode& node, const std::string& name, const ConnectorOrder& order) {
  return node.Show({order.method, ConnectorPath(name, order.path)}, [&](const Json& answer) {
    node.out << absl::StrReplaceAll(order.done, {{"$0", TextOf(answer, "dead_letters")}}) << "\n";
    return true;
  });
}

// kExitProblem: the target would not take the message.
int TryConnector(AskedNode& node, const std::string& name, const TrialOptions& trial) {
  if (!node.CheckTopic(trial.message.topic)) return node.code;
  const std::optional<std::string> payload = PayloadOf(node, trial.message);
  if (!payload) return node.code;
  Json body = MessageBody(node, trial.message, *payload);
  body["client_id"] = node.tenant.ClientId(trial.client_id);
  body["user_name"] = node.tenant.UserName(trial.user_name);
  const std::optional<HttpAnswer> answer =
      node.Ask({"POST", "/api/v1/connectors/" + EscapeSegment(name) + "/try", {}, JsonText(body)});
  if (!answer) return node.code;
  const Json json = Json::parse(answer->body, nullptr, false);
  if (!json.is_object() || !json.contains("warnings")) return node.NotUnderstood();
  const std::string result = TextOf(json, "result");
  if (node.json) {
    node.out << answer->body;
  } else if (result != "sent") {
    node.out << (result == "dead" ? "it would be a dead letter"
                                  : "the connector would be " + result)
             << ": " << TextOf(json, "error") << "\n";
  } else if (const Json shown = json.value("body", Json()); shown.is_string()) {
    for (const absl::string_view line :
         absl::StrSplit(shown.get<std::string>(), '\n', absl::SkipEmpty()))
      node.out << TextOf({{"line", std::string(line)}}, "line") << "\n";
  } else {
    node.out << "rows: " << TextOf(json, "rows") << " (rolled back)\n";
  }
  for (const Json& warning : json["warnings"])
    node.err << "skeinmqctl: warning: " << TextOf({{"text", warning}}, "text") << "\n";
  return result == "sent" ? kExitOk : kExitProblem;
}

int TrySql(AskedNode& node, const SqlTrialOptions& trial) {
  if (trial.select.empty() == trial.require.empty() ||
      trial.live.empty() == trial.message.topic.empty())
    return node.Fail("give either --select or --require, and either --topic or --live", kExitUsage);
  if (!node.CheckTopic(trial.message.topic) || !node.CheckTopic(trial.live)) return node.code;
  const std::optional<std::string> payload = PayloadOf(node, trial.message);
  if (!payload) return node.code;
  Json body = MessageBody(node, trial.message, *payload);
  if (!trial.live.empty()) {
    const std::optional<Json> live =
        AwaitLiveMessage(node, node.tenant.Filter(trial.live), trial.seconds);
    if (!live) return node.code;
    body = *live;
  }
  if (!trial.client_id.empty()) body["client_id"] = node.tenant.ClientId(trial.client_id);
  body["user_name"] = node.tenant.UserName(trial.user_name);
  body["select"] = trial.select;
  body["require"] = trial.require;
  body["publish_to"] = trial.publish_to;
  const auto answer = node.AskJson({"POST", "/api/v1/rules/try", {}, JsonText(body)});
  if (!answer) return node.code;
  if (node.json) {
    node.out << JsonLine(*answer);
  } else {
    PrintSqlTrial(*answer, node.out);
  }
  return answer->value("error", OrderedJson()).is_null() ? kExitOk : kExitProblem;
}

void AddMessageOptions(CLI::App* command, PublishOptions* options,
                       const char* payload_names = "-m,--message") {
  auto* const message = command->add_option(payload_names, options->message, "The payload");
  message->type_name("TEXT");
  AddOption(command, "--file", "FILE", &options->file,
            "The payload is in this file; -: standard input")
      ->excludes(message);
  AddOption(command, "--qos", "N", &options->qos, "0, 1 or 2 (default: 1)")
      ->check(CLI::Range(0, 2));
  command->add_flag("--retain", options->retain, "Retain it");
  AddOption(command, "--content-type", "TEXT", &options->content_type, "Its Content Type");
  AddOption(command, "--expiry", "SECONDS", &options->expiry_seconds, "Its Message Expiry Interval")
      ->transform(AsSeconds());
  AddOption(command, "--user-property", "NAME=VALUE", &options->user_properties,
            "Add a User Property; repeatable");
}

// add(name, help, run) adds a command that sets line->subject.
void AddDeadLetterVerbs(const auto& add, const std::shared_ptr<MessageLine>& line) {
  static constexpr ConnectorOrder kOrders[] = {
      {"replay", "Send its dead letters again", "POST", "/dead/replay", "replaying $0"},
      {"drop", "Delete its dead letters", "DELETE", "/dead", "dropping $0"}};
  add("dead", "Show its oldest dead letters",
      [line](AskedNode& node) { return ShowDeadLetters(node, line->subject, line->peeked); })
      ->add_option("--limit", line->peeked, "Show at most N rows (default: 20)")
      ->type_name("N")
      ->check(CLI::Range(1, 1'000));
  for (const ConnectorOrder& order : kOrders)
    add(order.command, order.help,
        [line, order](AskedNode& node) { return OrderConnector(node, line->subject, order); });
}

// `add` is as above.
void AddWaitingVerbs(const auto& add, const std::shared_ptr<MessageLine>& line) {
  const auto options = std::make_shared<WaitingOptions>();
  const auto queue_id = [line] { return std::string(session::kConnectorIdPrefix) + line->subject; };
  options->AddToList(add("waiting", "Show the messages in its queue, and when delayed ones are due",
                         [=](AskedNode& node) { return ShowWaiting(node, queue_id(), *options); }));
  options->AddToWithdrawal(
      add("withdraw", "Remove a waiting message from its queue",
          [=](AskedNode& node) { return WithdrawWaiting(node, queue_id(), *options); }));
}

}  // namespace

void AddMessageCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<MessageLine>();
  CLI::App* const retained = AddGroup(app, "retained", "Retained messages");
  commands->SetScope(retained, Scope::kTenant);
  CLI::App* const list = commands->Add(
      retained, "list", "Show retained messages that match a filter", [line](AskedNode& node) {
        const std::string filter = line->subject.empty() ? "#" : line->subject;
        if (!node.CheckTopic(filter)) return node.code;
        line->list.query.emplace_back("filter", node.tenant.Filter(filter));
        return ShowList(node, "/api/v1/retained", "messages", line->list, kRetainedColumns);
      });
  list->add_option("FILTER", line->subject, "A topic filter (default: #)");
  line->list.AddRows(list);
  commands
      ->Add(retained, "show", "Print the payload of a retained message",
            [line](AskedNode& node) { return GetRetained(node, line->subject); })
      ->alias("get")
      ->add_option("TOPIC", line->subject, "Its topic")
      ->required();
  commands
      ->Add(retained, "delete", "Remove retained messages that match a filter, on all nodes",
            [line](AskedNode& node) { return DeleteRetained(node, line->subject); })
      ->add_option("FILTER", line->subject, "A topic filter")
      ->required();
  CLI::App* const publish = commands->Add(app, "publish", "Publish a message",
                                          [line](AskedNode& node) { return Publish(node, *line); });
  publish->add_option("TOPIC", line->publish.topic, "Its topic")->required();
  AddMessageOptions(publish, &line->publish, "PAYLOAD,-m,--message");
  commands->SetScope(publish, Scope::kTenant)->alias("pub");
  publish->add_flag("--wait", line->wait,
                    "Print its receipts; exit code 0 if all say `acknowledged`");
  AddOption(publish, "--timeout", "SECONDS", &line->timeout_seconds,
            "Fail after so long (default: 30)")
      ->transform(AsSeconds(1, 86'400))
      ->needs("--wait");
}

void AddConnectorCommands(CLI::App* app, NodeCommands* commands) {
  static constexpr ConnectorOrder kOrders[] = {
      {"pause", "Stop sending; its queue grows", "POST", "/pause", "paused"},
      {"resume", "Go on after a pause", "POST", "/resume", "resumed"},
      {"skip", "Turn the message that it is stuck on into a dead letter", "POST", "/skip",
       "skipping; see its dead letters"},
      {"copy", "Copy a bridge's retained messages again", "POST", "/copy", "copying"}};
  const auto line = std::make_shared<MessageLine>();
  CLI::App* const connectors =
      AddGroup(app, "connectors", "Bridges, webhooks, Kafka and databases");
  commands->Add(connectors, "list", "Show all connectors", &ListConnectors);
  const auto add = [&](const char* name, const char* help, const auto& run) {
    CLI::App* const command = commands->Add(connectors, name, help, run);
    command->add_option("NAME", line->subject, "Of the connector")->required();
    return command;
  };
  add("show", "Show one connector",
      [line](AskedNode& node) { return ShowConnector(node, line->subject); });
  const auto trial = std::make_shared<TrialOptions>();
  CLI::App* const try_it =
      add("try", "Run its SQL on one message and roll back, or show the body of a webhook",
          [line, trial](AskedNode& node) { return TryConnector(node, line->subject, *trial); });
  commands->SetScope(try_it, Scope::kTenant);
  AddOption(try_it, "--topic", "TOPIC", &trial->message.topic, "Of the message")->required();
  AddMessageOptions(try_it, &trial->message);
  AddOption(try_it, kClientFlag, "ID", &trial->client_id, "Client id of its publisher");
  AddOption(try_it, kUserFlag, "NAME", &trial->user_name, "User name of its publisher");
  for (const ConnectorOrder& order : kOrders)
    add(order.command, order.help,
        [line, order](AskedNode& node) { return OrderConnector(node, line->subject, order); });
  AddWaitingVerbs(add, line);
  AddDeadLetterVerbs(add, line);
  AddDefinitionVerbs(connectors, commands, "connectors", {"delete"});
}

void AddRuleCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const rules = AddGroup(app, "rules", "Rules and checks in SQL; `apply` creates them");
  commands->Add(rules, "list", "Show all rules; `definitions list` has the checks", ListRules);
  const auto line = std::make_shared<MessageLine>();
  const auto add = [&](const char* name, const char* help, const auto& run) {
    CLI::App* const verb = commands->Add(rules, name, help, [line, run](AskedNode& node) {
      return FindRule(node, line->subject) ? run(node) : node.code;
    });
    verb->add_option("NAME", line->subject, "Its name")->required();
    return verb;
  };
  add("show", "Show one rule with its SQL",
      [line](AskedNode& node) { return ShowConnector(node, line->subject); });
  AddWaitingVerbs(add, line);
  AddDeadLetterVerbs(add, line);
  AddDefinitionVerbs(rules, commands, "connectors", {"pause", "resume", "delete"}, FindRule);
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
  AddMessageOptions(command, &trial->message);
  AddOption(command, kClientFlag, "ID", &trial->client_id, "Client id of its publisher");
  AddOption(command, kUserFlag, "NAME", &trial->user_name, "User name of its publisher");
  AddOption(command, "--live", "FILTER", &trial->live, "Wait for a message on these topics")
      ->excludes("--message", "--file");
  AddOption(command, "--seconds", "N", &trial->seconds, "How long --live waits (default: 60)")
      ->transform(AsSeconds());
}

}  // namespace skein::ctl
