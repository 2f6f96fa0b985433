// Commands about clients, messages, bans and settings, see node_commands.h.
#include <CLI/CLI.hpp>
#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/shard/incident_log.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/backup_command.h"
#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {

namespace {

// What the options of some commands are read into.
struct AdminLine {
  void AddRows(CLI::App* command) {
    auto* const limit =
        command->add_option("--limit", list.rows, "Show at most N rows (default: 100)")
            ->type_name("N")
            ->check(CLI::Range(1, 10'000'000));
    command->add_flag("--all", list.all, "Show all rows")->excludes(limit);
  }
  // A parameter of the request.
  CLI::Option* AddQuery(CLI::App* command, const char* flag, const char* name, const char* type,
                        const char* help) {
    const auto set = [this, name](const std::string& text) { list.query.emplace_back(name, text); };
    return command->add_option_function<std::string>(flag, set, help)->type_name(type);
  }

  ListOptions list;
  PublishOptions publish;
  BanOptions ban;
  std::string subject;  // a client, a topic, a node, a level, a backup
  size_t peeked = 20;
  bool connected = false;
  bool offline = false;
  bool by_queue = false;
  bool changed = false;
  bool follow = false;
  bool once = false;
};

void AddBackup(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<BackupOptions>();
  CLI::App* const backup =
      commands->Add(app, "backup", "Make a backup of each node",
                    [options](AskedNode& node) { return MakeBackup(node, *options); });
  backup->add_option("NAME", options->name, "Of the backup (default: the time)");
  auto* const to =
      backup
          ->add_option(
              "--to", options->to,
              "s3://BUCKET/PREFIX or a folder here (default: each node's backup.directory)")
          ->type_name("PLACE");
  backup
      ->add_option("--keep", options->keep,
                   "Remove all but the newest N that are named by their time")
      ->type_name("N")
      ->needs(to);
}

template <size_t N>
CLI::IsMember IsOneOf(const std::array<std::string_view, N>& names) {
  return CLI::IsMember(std::vector<std::string>(names.begin(), names.end()));
}

void AddClientLists(CLI::App* clients, NodeCommands* commands) {
  constexpr const char* kSearchHelp = "A part of the client id or user name, or an address";
  const auto line = std::make_shared<AdminLine>();
  CLI::App* const list =
      commands->Add(clients, "list", "Show clients, by client id", [line](AskedNode& node) {
        if (line->connected) line->list.query.emplace_back("connected", "true");
        if (line->offline) line->list.query.emplace_back("connected", "false");
        if (line->by_queue) line->list.query.emplace_back("order", "queued");
        return ListClients(node, line->list);
      });
  line->AddQuery(list, "--search", "search", "TEXT", kSearchHelp);
  line->AddQuery(list, "--address", "address", "ADDRESS", "Only this IP address or CIDR range");
  line->AddQuery(list, "--prefix", "prefix", "TEXT", "Only client ids that begin with it");
  line->AddQuery(list, "--username", "username", "NAME", "Only this user's");
  line->AddQuery(list, "--listener", "listener", "NAME", "Only clients of this listener");
  line->AddQuery(list, "--node", "node", "ID", "Only clients connected to this node");
  auto* const connected = list->add_flag("--connected", line->connected, "Only connected clients");
  list->add_flag("--offline", line->offline, "Only offline clients")->excludes(connected);
  auto* const slow = list->add_flag("--slow", line->by_queue, "Longest queues first");
  line->AddQuery(list, "--sort", "order", "ORDER",
                 "queued, traffic, messages_in or messages_out: largest first")
      ->excludes(slow);
  line->AddRows(list);
  CLI::App* const problems =
      commands->Add(clients, "problems", "Show the clients that have a problem, and what it is",
                    [line](AskedNode& node) { return ListProblems(node, line->list); });
  line->AddQuery(problems, "--kind", "kind", "KIND", "Only clients with a problem of this kind")
      ->check(IsOneOf(shard::kProblemNames));
  line->AddQuery(problems, "--search", "search", "TEXT", kSearchHelp);
  line->AddQuery(problems, "--limit", "limit", "N", "Show at most N clients (default: 100)")
      ->check(CLI::Range(1, 1'000));
}

void AddClients(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<AdminLine>();
  CLI::App* const clients = app->add_subcommand("clients", "Clients of the whole cluster");
  clients->require_subcommand(1);
  AddClientLists(clients, commands);
  const auto add = [&](const char* name, const char* help,
                       int (*command)(AskedNode&, const std::string&)) {
    commands
        ->Add(clients, name, help,
              [line, command](AskedNode& node) { return command(node, line->subject); })
        ->add_option("CLIENT", line->subject, "Its client id")
        ->required();
  };
  add("show", "Show one client, its problems and its subscriptions", &ShowClient);
  add("kick", "Disconnect a client; it may reconnect", &KickClient);
  add("delete", "End a client's session, with subscriptions and queue", &DeleteClient);
  commands
      ->Add(clients, "delete-all", "End all sessions of a user, with subscriptions and queues",
            [line](AskedNode& node) { return DeleteClientsOf(node, line->subject); })
      ->add_option("--username", line->subject, "The user")
      ->type_name("NAME")
      ->required();
  CLI::App* const queue = commands->Add(
      app, "queue", "Show the first messages that wait for a client",
      [line](AskedNode& node) { return ShowQueue(node, line->subject, line->peeked); });
  queue->add_option("CLIENT", line->subject, "Its client id")->required();
  queue->add_option("--limit", line->peeked, "Show at most N rows (default: 20)")
      ->type_name("N")
      ->check(CLI::Range(1, 100));
  CLI::App* const subscriptions =
      commands->Add(app, "subscriptions", "Show subscriptions with their clients",
                    [line](AskedNode& node) { return ListSubscriptions(node, line->list); });
  line->AddQuery(subscriptions, "--filter", "filter", "FILTER", "Only this very filter");
  line->AddQuery(subscriptions, "--client", "client_id", "ID", "Only this client's");
  line->AddRows(subscriptions);
  CLI::App* const events =
      commands->Add(app, "events", "Show connects, disconnects, refused logins, denials and drops",
                    [line](AskedNode& node) { return ShowEvents(node, line->list, line->follow); });
  line->AddQuery(events, "--kind", "kind", "KIND", "Only events of this kind")
      ->check(IsOneOf(shard::kEventNames));
  line->AddQuery(events, "--client", "client_id", "ID", "Only this client's");
  line->AddQuery(events, "--user,--username", "username", "NAME", "Only this user's");
  events->add_option("--limit", line->list.rows, "The newest so many (default: 100)")
      ->type_name("N")
      ->check(CLI::Range(1, 1'000));
  events->add_flag("--follow", line->follow, "Then show new ones as they come");
}

void AddMessageOptions(CLI::App* command, PublishOptions* options) {
  auto* const message = command->add_option("--message", options->message, "The payload");
  message->type_name("TEXT");
  command->add_option("--file", options->file, "The payload is in this file; -: standard input")
      ->type_name("FILE")
      ->excludes(message);
  command->add_option("--qos", options->qos, "0, 1 or 2 (default: 1)")
      ->type_name("N")
      ->check(CLI::Range(0, 2));
  command->add_flag("--retain", options->retain, "Retain it");
  command->add_option("--content-type", options->content_type, "Its Content Type")
      ->type_name("TEXT");
  command->add_option("--expiry", options->expiry_seconds, "Its Message Expiry Interval")
      ->type_name("SECONDS");
  command
      ->add_option("--user-property", options->user_properties, "Add a User Property; repeatable")
      ->type_name("NAME=VALUE")
      ->allow_extra_args(false);
}

void AddMessages(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<AdminLine>();
  CLI::App* const retained = app->add_subcommand("retained", "Retained messages");
  retained->require_subcommand(1);
  CLI::App* const list = commands->Add(
      retained, "list", "Show retained messages that match a filter", [line](AskedNode& node) {
        line->list.query.emplace_back("filter", line->subject);
        return ListRetained(node, line->list);
      });
  list->add_option("FILTER", line->subject, "A topic filter")->required();
  line->AddRows(list);
  commands
      ->Add(retained, "get", "Print the payload of a retained message",
            [line](AskedNode& node) { return GetRetained(node, line->subject); })
      ->add_option("TOPIC", line->subject, "Its topic")
      ->required();
  commands
      ->Add(retained, "delete", "Remove retained messages that match a filter, on all nodes",
            [line](AskedNode& node) { return DeleteRetained(node, line->subject); })
      ->add_option("FILTER", line->subject, "A topic filter")
      ->required();
  CLI::App* const publish =
      commands->Add(app, "publish", "Publish a message",
                    [line](AskedNode& node) { return Publish(node, line->publish); });
  publish->add_option("TOPIC", line->publish.topic, "Its topic")->required();
  AddMessageOptions(publish, &line->publish);
}

void AddBans(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<AdminLine>();
  CLI::App* const bans =
      app->add_subcommand("bans", "Clients, users and addresses that may not connect");
  bans->require_subcommand(1);
  commands->Add(bans, "list", "Show all bans", [line](AskedNode& node) { return ListBans(node); });
  CLI::App* const add =
      commands->Add(bans, "add", "Ban a client id, a user or an address on all nodes",
                    [line](AskedNode& node) { return AddBan(node, line->ban); });
  CLI::App* const remove = commands->Add(
      bans, "remove", "Lift a ban", [line](AskedNode& node) { return RemoveBan(node, line->ban); });
  for (CLI::App* const command : {add, remove}) {
    auto* const who = command->add_option_group("target");
    who->add_option("--client-id", line->ban.client_id, "A client id")->type_name("ID");
    who->add_option("--user-name", line->ban.user_name, "A user")->type_name("NAME");
    who->add_option("--address", line->ban.address, "An address or a range")->type_name("ADDRESS");
    who->require_option(1);
  }
  auto* const seconds =
      add->add_option("--seconds", line->ban.seconds, "For so long (default: permanently)");
  seconds->type_name("N");
  add->add_option("--until", line->ban.until, "Until then, as 2027-01-31T12:00:00Z")
      ->type_name("TIME")
      ->excludes(seconds);
  add->add_option("--note", line->ban.note, "The reason, for other operators")->type_name("TEXT");
}

void AddConnectors(CLI::App* app, NodeCommands* commands) {
  static constexpr ConnectorOrder kOrders[] = {
      {"pause", "Stop sending; its queue grows", "POST", "/pause", "paused"},
      {"resume", "Go on after a pause", "POST", "/resume", "resumed"},
      {"skip", "Turn the message that it is stuck on into a dead letter", "POST", "/skip",
       "skipping; see its dead letters"},
      {"copy", "Copy a bridge's retained messages again", "POST", "/copy", "copying"},
      {"replay", "Send its dead letters again", "POST", "/dead/replay", "replaying $0"},
      {"drop", "Delete its dead letters", "DELETE", "/dead", "dropping $0"}};
  const auto line = std::make_shared<AdminLine>();
  CLI::App* const connectors =
      app->add_subcommand("connectors", "Bridges, webhooks, Kafka and databases");
  connectors->require_subcommand(1);
  commands->Add(connectors, "list", "Show all connectors", &ListConnectors);
  const auto add = [&](const char* name, const char* help, const auto& run) {
    CLI::App* const command = commands->Add(connectors, name, help, run);
    command->add_option("NAME", line->subject, "Of the connector")->required();
    return command;
  };
  add("show", "Show one connector",
      [line](AskedNode& node) { return ShowConnector(node, line->subject); });
  add("dead", "Show its oldest dead letters",
      [line](AskedNode& node) { return ShowDeadLetters(node, line->subject, line->peeked); })
      ->add_option("--limit", line->peeked, "Show at most N rows (default: 20)")
      ->type_name("N")
      ->check(CLI::Range(1, 1'000));
  const auto trial = std::make_shared<TrialOptions>();
  CLI::App* const try_it =
      add("try", "Run its SQL on one message and roll back, or show the body of a webhook",
          [line, trial](AskedNode& node) { return TryConnector(node, line->subject, *trial); });
  try_it->add_option("--topic", trial->message.topic, "Of the message")
      ->type_name("TOPIC")
      ->required();
  AddMessageOptions(try_it, &trial->message);
  try_it->add_option("--client", trial->client_id, "Client id of its publisher")->type_name("ID");
  try_it->add_option("--user", trial->user_name, "User name of its publisher")->type_name("NAME");
  for (const ConnectorOrder& order : kOrders)
    add(order.command, order.help,
        [line, order](AskedNode& node) { return OrderConnector(node, line->subject, order); });
}

void AddSettings(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<AdminLine>();
  CLI::App* const config = commands->Add(
      app, "config", "Show the configuration in force, and where each value comes from",
      [line](AskedNode& node) { return ShowConfig(node, line->subject, line->changed); });
  config->add_option("--node", line->subject, "Of this node (default: the one of --server)")
      ->type_name("ID");
  config->add_flag("--changed", line->changed, "Leave out keys that have their default");
  commands->Add(app, "reload", "Read the configuration again, on all nodes",
                [line](AskedNode& node) { return ReloadConfig(node); });
  commands
      ->Add(app, "log-level", "Show the log level of all nodes, or set it until the next reload",
            [line](AskedNode& node) { return LogLevelOf(node, line->subject); })
      ->add_option("LEVEL", line->subject, "trace, debug, info, warn or error")
      ->check(CLI::IsMember({"trace", "debug", "info", "warn", "error"}));
  commands
      ->Add(app, "top", "Show the load of all nodes, updated every second",
            [line](AskedNode& node) { return Top(node, line->once); })
      ->add_flag("--once", line->once, "Print once, without rates");
}

}  // namespace

void AddAdminCommands(CLI::App* app, NodeCommands* commands) {
  AddBackup(app, commands);
  AddClients(app, commands);
  AddMessages(app, commands);
  AddBans(app, commands);
  AddConnectors(app, commands);
  AddSettings(app, commands);
}

}  // namespace skein::ctl
