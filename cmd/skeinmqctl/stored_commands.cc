#include "cmd/skeinmqctl/stored_commands.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <ostream>

#include "broker/session/connector_ids.h"
#include "cmd/skeinmqctl/message_lists.h"

namespace skein::ctl {
namespace {

struct StoredLine {
  void AddListOptions(CLI::App* command) {
    list.AddTo(command);
    AddOption(command, "--after", "ID", &after, "Show the messages behind this one");
  }
  void AddWithdrawalOptions(CLI::App* command) {
    command->add_option("ID", withdrawal.id, "The message's id, as the queue lists it")->required();
    command->add_flag("--force", withdrawal.force,
                      "Also if it was sent into a connection that has ended");
  }

  std::string subject;  // a client or a connector
  MessageListOptions list;
  std::string after;
  ops::WithdrawalQuery withdrawal;
  ops::LetterChoice letter;
};

using StoredVerb = int (*)(AskedNode& node, const std::string& name, const StoredLine& line);

void PrintQueuedMessages(const ops::Queue& queue, std::ostream& out) {
  using Row = ops::QueuedMessage;
  Columns<Row> columns = {{"RECEIVED", &Row::received_at}, {"QOS", &Row::qos},
                          {"PACKET", &Row::packet_id},     {"BYTES", &Row::payload_bytes},
                          {"TOPIC", &Row::topic},          {"ID", &Row::id}};
  if (!queue.messages.empty() && queue.messages[0].due_at)
    columns.insert(columns.begin() + 1, {"DUE", &Row::due_at});
  PrintTable(queue.messages, columns, out);
  out << CountedAs(queue.total, "message") << "\n";
}

int ShowQueueOfSession(AskedNode& node, const std::string& client_id, const StoredLine& line) {
  const ops::ListQueuedMessages::Parameters query{
      {client_id},
      {line.list.QueryIn(node.tenant), ops::kUsualMessages, ops::UnlessEmpty(line.after)}};
  return ShowMessages<ops::ListQueuedMessages>(
      node, query, line.list, ops::kMostQueuedRows,
      [&](const ops::Queue& queue) { PrintQueuedMessages(queue, node.out); });
}

int WithdrawFromSession(AskedNode& node, const std::string& client_id, const StoredLine& line) {
  return node.Do<ops::WithdrawMessage>({{{client_id}, line.withdrawal}}, "withdrawn");
}

template <StoredVerb kVerb>
int OnSessionOfConnector(AskedNode& node, const std::string& name, const StoredLine& line) {
  return kVerb(node, std::string(session::kConnectorIdPrefix) + name, line);
}

int ShowLettersOfConnector(AskedNode& node, const std::string& name, const StoredLine& line) {
  using Row = ops::DeadLetter;
  const auto print = [&](const ops::DeadLetters& letters) {
    PrintTable(letters.messages,
               {{"REFUSED", &Row::refused_at},
                {"WAY", &Row::direction},
                {"BYTES", &Row::payload_bytes},
                {"TOPIC", &Row::topic},
                {"ID", &Row::letter_id},
                {"REASON", &Row::reason}},
               node.out);
    node.out << letters.total << " in all\n";
  };
  return ShowMessages<ops::ListDeadLetters>(node, {{name}, line.list.QueryIn(node.tenant)},
                                            line.list, ops::kMostRows, print);
}

template <class Op>
int OrderLettersOfConnector(AskedNode& node, const std::string& name, const StoredLine& line) {
  const char* const doing = std::is_same_v<Op, ops::ReplayDeadLetters> ? "replaying " : "dropping ";
  const auto order = node.Ask<Op>({{{name}, line.letter}});
  return order ? node.Print(order->http.body, doing + std::to_string(order->dead_letters))
               : node.code;
}

// Returns the id of a client, or of "$queue/NAME" or "$queue/NAME/dead". Nothing: the node's `code`
// is set.
std::optional<std::string> FindQueueHolder(AskedNode& node, const std::string& id,
                                           FindDefinition find_queue) {
  if (!session::IsQueueId(id)) return node.tenant.ClientId(id);
  const std::string root(session::kQueueIdPrefix);
  const size_t end = std::min(id.find('/', root.size()), id.size());
  const auto name = find_queue(node, id.substr(root.size(), end - root.size()));
  return name ? std::optional(root + *name + id.substr(end)) : std::nullopt;
}

// The subject of a command that has failed may be no client.
void HintAtOtherQueue(AskedNode& node, const std::string& name) {
  if (node.tenant) return;
  if (node.Peek<ops::GetQueue>({{name}}))
    node.Note("for the work queue of that name, see `skeinmqctl queues waiting " + name + "`");
  if (node.Peek<ops::GetConnector>({{name}}))
    node.Note("for the rule or connector of that name, see `skeinmqctl connectors waiting " + name +
              "`");
}

}  // namespace

CLI::Option* AddLetterId(CLI::App* command, std::optional<std::string>* id) {
  return AddOption(command, "ID,--id", "ID", id, "Only this dead letter (default: all)");
}

void AddStoredMessageVerbs(CLI::App* group, NodeCommands* commands, FindDefinition find) {
  const auto line = std::make_shared<StoredLine>();
  const auto add = [&](const char* verb, const char* help, StoredVerb run) {
    CLI::App* const command = commands->Add(group, verb, help, [line, find, run](AskedNode& node) {
      const auto name = find == nullptr ? std::optional(line->subject) : find(node, line->subject);
      return name ? run(node, *name, *line) : node.code;
    });
    command->add_option("NAME", line->subject, find == nullptr ? "Of the connector" : "Its name")
        ->required();
    return command;
  };
  line->AddListOptions(add("waiting",
                           "Show the messages in its queue, and when delayed ones are due",
                           OnSessionOfConnector<ShowQueueOfSession>));
  line->AddWithdrawalOptions(add("withdraw", "Remove a waiting message from its queue",
                                 OnSessionOfConnector<WithdrawFromSession>));
  line->list.AddTo(add("dead", "Show its oldest dead letters", ShowLettersOfConnector));
  AddLetterId(add("replay", "Send its dead letters again, or one of them",
                  OrderLettersOfConnector<ops::ReplayDeadLetters>),
              &line->letter.id);
  AddLetterId(add("drop", "Delete its dead letters, or one of them",
                  OrderLettersOfConnector<ops::DeleteDeadLetters>),
              &line->letter.id);
}

void AddSessionQueueCommands(CLI::App* app, NodeCommands* commands, FindDefinition find_queue) {
  const auto line = std::make_shared<StoredLine>();
  const auto add = [&](const char* name, const char* help, StoredVerb run) {
    CLI::App* const command = commands->Add(app, name, help, [=](AskedNode& node) {
      const auto holder = FindQueueHolder(node, line->subject, find_queue);
      const int code = holder ? run(node, *holder, *line) : node.code;
      if (code == kExitRefused) HintAtOtherQueue(node, line->subject);
      return code;
    });
    command->add_option("CLIENT", line->subject, "Its client id")->required();
    return commands->SetScope(command, Scope::kTenant);
  };
  line->AddListOptions(
      add("queue", "Show the first messages that wait for a client", ShowQueueOfSession));
  line->AddWithdrawalOptions(add("withdraw",
                                 "Remove a waiting message, job or dead letter from a queue",
                                 WithdrawFromSession));
}

}  // namespace skein::ctl
