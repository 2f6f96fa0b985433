// `skeinmqctl connectors` and `rules`. A rule is a connector of the type `republish`.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/message_options.h"
#include "cmd/skeinmqctl/rule_trials.h"
#include "cmd/skeinmqctl/stored_commands.h"

namespace skein::ctl {
namespace {

using ops::Connector;

void PrintConnectors(AskedNode& node, const ops::Connectors& answer) {
  const auto state = [](const Connector& row) {
    return row.untried.value_or(false) ? "running (untried)" : ops::TextOf(row.state);
  };
  const auto error = [](const Connector& row) {
    return row.state == ops::ConnectorState::kRunning ? row.warning.value_or(std::nullopt)
                                                      : row.last_error;
  };
  Columns<Connector> columns = {{"NAME", &Connector::name},
                                {"TYPE", &Connector::type},
                                {"NODE", &Connector::node},
                                {"STATE", state},
                                {"SENT", &Connector::sent},
                                {"RECEIVED", &Connector::received},
                                {"QUEUED", &Connector::queued_messages},
                                {"DEAD", &Connector::dead_letters},
                                {"ERROR", error}};
  if (std::ranges::count(answer.connectors, "postgres", &Connector::type) > 0)
    columns.insert(columns.begin() + 5, {"ROWS", &Connector::rows});
  PrintTable(answer.connectors, columns, node.out);
  for (const Connector& row : answer.connectors) {
    if (!row.last_notice) continue;
    node.out << "notice of " << CellOf(row.name) << " at " << CellOf(row.last_notice_at) << ": "
             << CellOf(row.last_notice) << "\n";
  }
  TellUndeclared(node, "connectors");
  node.TellSilent(answer.silent_nodes);
}

int ListConnectors(AskedNode& node) {
  return node.Show<ops::ListConnectors>({}, std::bind_front(PrintConnectors, std::ref(node)));
}

// Takes a statement of several lines out of its field, and returns it as a block.
std::string TakeLongStatement(const char* title, std::optional<ops::Nullable<std::string>>* field) {
  const std::string sql = field->value_or(std::nullopt).value_or("");
  if (sql.find('\n') == sql.npos) return "";
  *field = ops::OrNull("(below)");
  std::string block = absl::StrCat("\n", title, ":\n");
  for (const absl::string_view line : absl::StrSplit(sql, '\n', absl::SkipEmpty()))
    absl::StrAppend(&block, "  ", line, "\n");
  return block;
}

int ShowConnector(AskedNode& node, const std::string& name) {
  return node.Show<ops::GetConnector>({{name}}, [&](Connector connector) {
    const std::string statements =
        TakeLongStatement("sql", &connector.sql) + TakeLongStatement("select", &connector.select);
    PrintFieldsOf(connector, node.out);
    node.out << EscapeControlsInLines(statements);
  });
}

// kExitProblem: the target would not take the message.
int TryConnector(AskedNode& node, const std::string& name, const TrialOptions& options) {
  ops::TrialMessage body;
  if (!options.message.Fill(node, &body)) return node.code;
  options.FillPublisher(node, &body);
  const auto trial = node.Ask<ops::TryConnector>({{name}, body});
  if (!trial) return node.code;
  if (node.json) {
    node.out << trial->http.body;
  } else if (trial->result != "sent") {
    node.out << (trial->result == "dead" ? "it would be a dead letter"
                                         : "the connector would be " + CellOf(trial->result))
             << ": " << CellOf(trial->error) << "\n";
  } else if (trial->body) {
    for (const absl::string_view line : absl::StrSplit(*trial->body, '\n', absl::SkipEmpty()))
      node.out << EscapeControls(std::string(line)) << "\n";
  } else {
    node.out << "rows: " << CellOf(trial->rows) << " (rolled back)\n";
  }
  for (const std::string& warning : trial->warnings)
    node.Warn(EscapeControls(warning));
  return trial->result == "sent" ? kExitOk : kExitProblem;
}

// Returns a command that sends Op, and prints the line `done`.
template <class Op>
auto OrderCommand(const char* done) {
  return [done](AskedNode& node, const std::string& name) { return node.Do<Op>({{name}}, done); };
}

bool IsRule(const Connector& connector) {
  return connector.type == "republish";
}

int ListRules(AskedNode& node) {
  std::optional<ops::Connectors> answer = node.Ask<ops::ListConnectors>();
  if (!answer) return node.code;
  std::erase_if(answer->connectors, std::not_fn(IsRule));
  const int code = PrintList(node, *answer, &ops::Connectors::connectors,
                             {{"NAME", &Connector::name},
                              {"NODE", &Connector::node},
                              {"STATE", &Connector::state},
                              {"SENT", &Connector::sent},
                              {"FILTERED", &Connector::filtered},
                              {"QUEUED", &Connector::queued_messages},
                              {"DEAD", &Connector::dead_letters},
                              {"FROM", &Connector::topics}});
  TellUndeclared(node, "connectors");
  return code;
}

// Nothing: the node's `code` is set.
std::optional<std::string> FindRule(AskedNode& node, const std::string& name) {
  const auto connector = node.Ask<ops::GetConnector>({{name}});
  if (!connector) return std::nullopt;
  if (IsRule(*connector)) return name;
  node.Fail("'" + name + "' is no rule; see `skeinmqctl connectors`", kExitRefused);
  return std::nullopt;
}

}  // namespace

void AddConnectorCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const group = AddGroup(app, "connectors", "Bridges, webhooks, Kafka and databases");
  commands->Add(group, "list", "Show all connectors", ListConnectors);
  const auto name = std::make_shared<std::string>();
  const auto add = [&](const char* verb, const char* help, auto run) {
    CLI::App* const command =
        commands->Add(group, verb, help, [name, run](AskedNode& node) { return run(node, *name); });
    command->add_option("NAME", *name, "Of the connector")->required();
    return command;
  };
  add("show", "Show one connector", ShowConnector);
  const auto trial = std::make_shared<TrialOptions>();
  CLI::App* const try_it =
      add("try", "Run its SQL on one message and roll back, or show the body of a webhook",
          [trial](AskedNode& node, const auto& each) { return TryConnector(node, each, *trial); });
  commands->SetScope(try_it, Scope::kTenant);
  AddOption(try_it, "--topic", "TOPIC", &trial->message.topic, "Of the message")->required();
  trial->AddTo(try_it);
  add("pause", "Stop sending; its queue grows", OrderCommand<ops::PauseConnector>("paused"));
  add("resume", "Go on after a pause", OrderCommand<ops::ResumeConnector>("resumed"));
  add("skip", "Turn the message that it is stuck on into a dead letter",
      OrderCommand<ops::SkipMessage>("skipping; see its dead letters"));
  add("copy", "Copy a bridge's retained messages again",
      OrderCommand<ops::CopyRetained>("copying"));
  AddStoredMessageVerbs(group, commands, nullptr);
  AddDefinitionVerbs(group, commands, "connectors", {"delete"});
}

void AddRuleCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const rules = AddGroup(app, "rules", "Rules and checks in SQL; `apply` creates them");
  commands->Add(rules, "list", "Show all rules; `definitions list` has the checks", ListRules);
  const auto name = std::make_shared<std::string>();
  const auto show = [name](AskedNode& node) {
    return FindRule(node, *name) ? ShowConnector(node, *name) : node.code;
  };
  commands->Add(rules, "show", "Show one rule with its SQL", show)
      ->add_option("NAME", *name, "Its name")
      ->required();
  AddStoredMessageVerbs(rules, commands, FindRule);
  AddDefinitionVerbs(rules, commands, "connectors", {"pause", "resume", "delete"}, FindRule);
  AddRuleTrialCommand(rules, commands);
}

}  // namespace skein::ctl
