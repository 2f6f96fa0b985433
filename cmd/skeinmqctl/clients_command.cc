// `skeinmqctl clients`, `subscriptions` and `events`.
//
// Purpose: an answer covers the whole cluster. Errors: one line on `err`; kExitRefused when the
// node says no. Nodes that are silent are told on `err`, and are no error.
#include "cmd/skeinmqctl/clients_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <climits>
#include <memory>
#include <ostream>
#include <thread>

#include "absl/strings/str_cat.h"
#include "broker/admin/operations/clients.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/message_lists.h"
#include "cmd/skeinmqctl/question.h"
#include "cmd/skeinmqctl/seconds.h"

namespace skein::ctl {
namespace {

constexpr char kClientSearchHelp[] = "A part of the client id or user name, or an address";

template <size_t N>
CLI::IsMember IsOneOfKinds(const std::array<std::string_view, N>& names) {
  return CLI::IsMember(std::vector<std::string>(names.begin(), names.end()));
}

// The filters that `list` and `delete` share. Returns --offline-for, and then the others.
std::array<CLI::Option*, 5> AddClientFilters(CLI::App* command, auto* query) {
  return {
      AddOption(command, "--offline-for", "DURATION", &query->offline_for_seconds,
                "Only clients that have been offline for this long, such as 30d")
          ->transform(AsSeconds(1, INT_MAX)),
      AddOption(command, "--search", "TEXT", &query->search, kClientSearchHelp),
      AddOption(command, "--address", "ADDRESS", &query->address,
                "Only this IP address or CIDR range"),
      AddOption(command, "--prefix", "TEXT", &query->prefix, "Only client ids that begin with it"),
      AddOption(command, kUserFlag, "NAME", &query->username, "Only this user's")};
}

struct ClientListLine {
  ops::ListClients::Parameters query;
  RowLimit limit;
};

int ListClients(AskedNode& node, ops::ListClients::Parameters query, RowLimit limit) {
  using Row = ops::Client;
  query.prefix = query.prefix.empty() ? node.tenant.IdPrefix() : node.tenant.ClientId(query.prefix);
  if (query.username) query.username = node.tenant.UserName(*query.username);
  const auto of_last_seen = [](auto field) {
    return [field](const Row& row) {
      return row.last_seen ? ops::ToAny(*row.last_seen.*field) : ops::Any();
    };
  };
  return ShowPages<ops::ListClients>(node, query, &ops::Clients::clients, limit,
                                     {{"CLIENT", &Row::client_id},
                                      {"NODE", &Row::node},
                                      {"OWNER", &Row::owner},
                                      {"CONNECTED", &Row::connected},
                                      {"VERSION", &Row::protocol_version},
                                      {"USER", &Row::username},
                                      {"ADDRESS", &Row::address},
                                      {"SUBSCRIPTIONS", &Row::subscriptions},
                                      {"QUEUED", &Row::queued_messages},
                                      {"INFLIGHT", &Row::inflight},
                                      {"LAST-SEEN", of_last_seen(&ops::LastSeen::at)},
                                      {"LEFT", of_last_seen(&ops::LastSeen::reason)},
                                      {"IN", &Row::messages_in},
                                      {"OUT", &Row::messages_out}});
}

void AddClientListCommand(CLI::App* clients, NodeCommands* commands) {
  const auto line = std::make_shared<ClientListLine>();
  ops::ListClients::Parameters* const query = &line->query;
  CLI::App* const list = commands->Add(
      clients, "list", "Show clients, by client id",
      [line](AskedNode& node) { return ListClients(node, line->query, line->limit); });
  commands->SetScope(list, Scope::kTenant);
  AddClientFilters(list, query);
  AddOption(list, "--listener", "NAME", &query->listener, "Only clients of this listener");
  AddOption(list, "--node", "ID", &query->node, "Only clients connected to this node");
  auto* const connected = list->add_flag_callback(
      "--connected", [query] { query->connected = true; }, "Only connected clients");
  auto* const offline = list->add_flag_callback(
      "--offline", [query] { query->connected = false; }, "Only offline clients");
  offline->excludes(connected);
  auto* const slow = list->add_flag_callback(
      "--slow", [query] { query->order = "queued"; }, "Longest queues first");
  AddOption(list, "--sort", "ORDER", &query->order,
            "queued, traffic, messages_in or messages_out: largest first")
      ->excludes(slow);
  line->limit.AddTo(list);
}

int ListProblems(AskedNode& node, ops::ListProblems::Parameters query) {
  query.tenant = node.tenant.name;
  return node.Show<ops::ListProblems>({query}, [&](const ops::Problems& answer) {
    std::vector<TextRow> rows = {{"CLIENT", "KIND", "COUNT", "PROBLEM"}};
    for (const ops::ClientProblems& client : node.tenant.InOwnNames(answer.clients)) {
      for (const ops::Problem& each : client.problems) {
        rows.push_back(
            {CellOf(client.client_id), CellOf(each.kind), CellOf(each.count), CellOf(each.text)});
      }
    }
    PrintRows(rows, node.out);
    node.TellSilent(answer.silent_nodes);
    if (answer.truncated) Fail("there are more (--limit, --kind, --search)", node.err);
  });
}

void AddProblemsCommand(CLI::App* clients, NodeCommands* commands) {
  const auto query = std::make_shared<ops::ListProblems::Parameters>();
  CLI::App* const command =
      commands->Add(clients, "problems", "Show the clients that have a problem, and what it is",
                    [query](AskedNode& node) { return ListProblems(node, *query); });
  commands->SetScope(command, Scope::kTenant);
  AddOption(command, "--kind", "KIND", &query->kind, "Only clients with a problem of this kind")
      ->check(IsOneOfKinds(shard::kProblemNames));
  AddOption(command, "--search", "TEXT", &query->search, kClientSearchHelp);
  AddOption(command, "--limit", "N", &query->limit, "Show at most N clients (default: 100)")
      ->check(CLI::Range(1, 1'000));
}

void PrintCommandOutcomes(const std::vector<ops::CommandOutcome>& commands, std::ostream& out) {
  using Row = ops::CommandOutcome;
  if (commands.empty()) return;
  out << "\n";
  PrintTable(commands,
             {{"COMMAND", &Row::id},
              {"ENDED", &Row::time},
              {"OUTCOME", &Row::outcome},
              {"REASON", &Row::reason},
              {"TOPIC", &Row::topic}},
             out);
}

void PrintClient(ops::ClientDetail client, std::ostream& out) {
  using Row = ops::Subscription;
  if (PrintClientProblems(client.problems, out)) out << "\n";
  const ops::Nullable<ops::LastSeen> seen = std::exchange(client.last_seen, {});
  std::vector<TextRow> fields = FieldRows(ops::ToAny(client));
  if (seen) {
    for (const TextRow& field : FieldRows(ops::ToAny(*seen)))
      fields.push_back({"last_seen." + field[0], field[1]});
  }
  std::ranges::sort(fields);
  PrintRows(fields, out);
  if (!client.subscription_list.empty()) {
    out << "\n";
    PrintTable(client.subscription_list,
               {{"QOS", &Row::qos}, {"SHARE", &Row::share}, {"FILTER", &Row::filter}}, out);
  }
  PrintCommandOutcomes(client.commands, out);
}

int ShowClient(AskedNode& node, const std::string& client_id) {
  const absl::StatusOr<HttpAnswer> answer = node.Try<ops::GetClient>({{client_id}});
  if (!answer.ok()) return node.Fail(answer.status());
  if (answer->status != 200) {
    const auto miss = node.tenant.InOwnNames(
        ops::Decode<ops::MissingClient>(answer->body).value_or(ops::MissingClient()));
    PrintClientProblems(miss.problems, node.err);
    PrintCommandOutcomes(ops::ValueOrEmpty(miss.commands), node.err);
    return node.Refuse(*answer);
  }
  const auto client = ops::Decode<ops::ClientDetail>(answer->body);
  if (!client.ok()) return node.NotUnderstood(client.status());
  if (node.json) return node.Print(EscapeControlsInJson(answer->body), {});
  PrintClient(node.tenant.InOwnNames(*client), node.out);
  node.TellSilent(client->silent_nodes);
  return kExitOk;
}

int KickClient(AskedNode& node, const std::string& client_id) {
  return node.Do<ops::DisconnectClient>({{client_id}}, "disconnected");
}

std::string SessionsText(const ops::DeletedSessions& counts) {
  return absl::StrCat(CountedAs(counts.sessions, "session"), " with ",
                      CountedAs(counts.messages, "queued message"));
}

// Returns false if the node's `code` is set.
bool ConfirmDeletion(AskedNode& node, ops::DeleteSessions::Parameters query) {
  query.dry_run = true;
  const auto found = node.Ask<ops::DeleteSessions>({query});
  if (!found) return false;
  const bool whole = found->missed_partitions == 0;
  return (whole && found->sessions == 0) ||
         Confirm(node, absl::StrCat("Delete ", whole ? "" : "at least ", SessionsText(*found),
                                    " on ", node.server.url, "?"));
}

int DeleteOfflineClients(AskedNode& node, ops::DeleteSessions::Parameters query, bool yes) {
  query.prefix =
      query.prefix ? node.tenant.ClientId(*query.prefix) : ops::UnlessEmpty(node.tenant.IdPrefix());
  if (query.username) query.username = node.tenant.UserName(*query.username);
  if (!query.dry_run && !yes && IsInteractive() && !ConfirmDeletion(node, query)) return node.code;
  ops::DeletedSessions all;
  do {
    const auto pass = node.Ask<ops::DeleteSessions>({query});
    if (!pass && all.sessions > 0) node.Note(SessionsText(all) + " deleted before that");
    if (!pass) return node.code;
    const ops::DeletedSessions before = std::exchange(all, *pass);
    all.sessions += before.sessions;
    all.messages += before.messages;
    all.bytes += before.bytes;
  } while (all.more);
  node.Print(ops::Encode(all),
             SessionsText(all) + (query.dry_run ? " would be deleted" : " deleted"));
  node.TellSilent(all.silent_nodes);
  if (all.missed_partitions == 0) return kExitOk;
  return node.Fail("the sessions of " + CountedAs(all.missed_partitions, "partition") +
                   " were not searched; try again when all nodes are upgraded and have settled");
}

struct DeleteLine {
  std::string client_id;
  ops::DeleteSessions::Parameters query;
  bool yes = false;
};

void AddDeleteCommand(CLI::App* clients, NodeCommands* commands) {
  const auto line = std::make_shared<DeleteLine>();
  const auto run = [line](AskedNode& node) {
    if (line->query.offline_for_seconds != 0)
      return DeleteOfflineClients(node, line->query, line->yes);
    if (line->client_id.empty())
      return node.Fail("CLIENT or --offline-for is required", kExitUsage);
    return node.Do<ops::DeleteSession>({{node.tenant.ClientId(line->client_id)}},
                                       "session deleted");
  };
  CLI::App* const command = commands->Add(
      clients, "delete",
      "End a client's session, or all that have been offline for long, with their queues", run);
  commands->SetScope(command, Scope::kTenant);
  CLI::Option* const one = command->add_option("CLIENT", line->client_id, "Its client id");
  const auto filters = AddClientFilters(command, &line->query);
  CLI::Option* const offline_for = filters.front()->excludes(one);
  for (CLI::Option* const filter : std::span(filters).subspan(1))
    filter->needs(offline_for);
  command->add_flag("--dry-run", line->query.dry_run, "Only count the sessions and their messages")
      ->needs(offline_for);
  command->add_flag("-y,--yes", line->yes, "Do not ask on a terminal");
}

struct DeletedSessions {
  SKEIN_LOCAL_STRUCT(DeletedSessions, kAnswer);
  SKEIN_FIELD(uint64_t, deleted);
};

int DeleteClientsOf(AskedNode& node, const std::string& user_name) {
  constexpr int kGoneMeanwhile = 404;
  if (user_name.empty()) return node.Fail("--username: the name is empty", kExitUsage);
  const auto list = AskPages<ops::ListClients>(
      node, {{}, node.tenant.IdPrefix(), node.tenant.UserName(user_name)}, &ops::Clients::clients,
      {.all = true});
  if (!list) return node.code;
  DeletedSessions result;
  for (const ops::Client& client : list->clients) {
    const auto answer = node.Try<ops::DeleteSession>({{client.client_id}});
    if (!answer.ok()) return node.Fail(answer.status());
    if (answer->status == kGoneMeanwhile) continue;
    if (answer->status / 100 != 2) return node.Refuse(*answer);
    ++result.deleted;
  }
  node.Print(ops::Encode(result), std::to_string(result.deleted) + " deleted");
  node.TellSilent(list->silent_nodes);
  return list->silent_nodes.empty() ? kExitOk : kExitProblem;
}

struct SubscriptionsLine {
  ops::ListSubscriptions::Parameters query;
  RowLimit limit;
};

int ListSubscriptions(AskedNode& node, const SubscriptionsLine& line) {
  using Row = ops::ClientSubscription;
  ops::ListSubscriptions::Parameters query = line.query;
  query.tenant = node.tenant.name;
  if (query.client_id) query.client_id = node.tenant.ClientId(*query.client_id);
  if (query.filter) query.filter = node.tenant.Topic(*query.filter);
  return ShowPages<ops::ListSubscriptions>(node, query, &ops::Subscriptions::subscriptions,
                                           line.limit,
                                           {{"CLIENT", &Row::client_id},
                                            {"NODE", &Row::node},
                                            {"QOS", &Row::qos},
                                            {"FILTER", &Row::filter}});
}

void AddSubscriptionsCommand(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<SubscriptionsLine>();
  CLI::App* const command =
      commands->Add(app, "subscriptions", "Show subscriptions with their clients",
                    [line](AskedNode& node) { return ListSubscriptions(node, *line); });
  AllowVerb(commands->SetScope(command, Scope::kTenant), "list");
  AddOption(command, "--filter", "FILTER", &line->query.filter, "Only this very filter");
  AddOption(command, kClientFlag, "ID", &line->query.client_id, "Only this client's");
  line->limit.AddTo(command);
}

// What explains most comes first: terminals are narrow.
void PrintClientEvents(const std::vector<ops::Event>& events, std::ostream& out) {
  using Row = ops::Event;
  PrintTable(events,
             {{"TIME", &Row::time},
              {"EVENT", &Row::kind},
              {"CLIENT", &Row::client_id},
              {"REASON", &Row::reason},
              {"NODE", &Row::node},
              {"LISTENER", &Row::listener},
              {"ADDRESS", &Row::address},
              {"USER", &Row::username}},
             out);
}

struct EventsLine {
  ops::ListEvents::Parameters query;
  bool follow = false;  // it goes on until the process is ended
};

int ShowEvents(AskedNode& node, const EventsLine& line) {
  ops::ListEvents::Parameters query = line.query;
  query.tenant = node.tenant.name;
  if (query.client_id) query.client_id = node.tenant.ClientId(*query.client_id);
  if (query.username) query.username = node.tenant.UserName(*query.username);
  do {
    const auto answer = node.Ask<ops::ListEvents>({query});
    if (!answer) return node.code;
    if (node.json && line.follow) {
      for (const ops::Event& event : answer->events)
        node.out << EscapeControlsInJson(ops::Encode(event));
    } else if (node.json) {
      node.out << answer->http.body;
    } else if (query.after.empty() || !answer->events.empty()) {
      PrintClientEvents(node.tenant.InOwnNames(answer->events), node.out);
      if (query.after.empty()) PrintClientProblems(answer->problems, node.out);
    }
    node.out.flush();
    if (!line.follow) node.TellSilent(answer->silent_nodes);
    query.after = answer->last;
    if (line.follow) std::this_thread::sleep_for(std::chrono::seconds(1));
  } while (line.follow && node.out.good());
  return kExitOk;
}

void AddEventsCommand(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<EventsLine>();
  CLI::App* const events =
      commands->Add(app, "events", "Show connects, disconnects, refused logins, denials and drops",
                    [line](AskedNode& node) { return ShowEvents(node, *line); });
  AllowVerb(commands->SetScope(events, Scope::kTenant), "list");
  AddOption(events, "--kind", "KIND", &line->query.kind, "Only events of this kind")
      ->check(IsOneOfKinds(shard::kEventNames));
  AddOption(events, kClientFlag, "ID", &line->query.client_id, "Only this client's");
  AddOption(events, kUserFlag, "NAME", &line->query.username, "Only this user's");
  AddOption(events, "--limit", "N", &line->query.limit, "The newest so many (default: 100)")
      ->check(CLI::Range(1, 1'000));
  events->add_flag("--follow", line->follow, "Then show new ones as they come");
}

}  // namespace

bool PrintClientProblems(const std::optional<std::vector<ops::Problem>>& problems,
                         std::ostream& out) {
  for (const ops::Problem& problem : ops::ValueOrEmpty(problems))
    out << "problem    " << CellOf(problem.text) << " [" << CellOf(problem.at) << "]\n";
  return problems && !problems->empty();
}

void AddClientCommands(CLI::App* app, NodeCommands* commands) {
  const auto name = std::make_shared<std::string>();  // of a client or a user
  CLI::App* const clients = AddGroup(app, "clients", "Clients of the whole cluster");
  AddClientListCommand(clients, commands);
  AddProblemsCommand(clients, commands);
  const auto add = [&](const char* verb, const char* help,
                       int (*command)(AskedNode&, const std::string&)) {
    const auto run = [=](AskedNode& node) { return command(node, node.tenant.ClientId(*name)); };
    commands->SetScope(commands->Add(clients, verb, help, run), Scope::kTenant)
        ->add_option("CLIENT", *name, "Its client id")
        ->required();
  };
  add("show", "Show one client, its problems and its subscriptions", &ShowClient);
  add("kick", "Disconnect a client; it may reconnect", &KickClient);
  AddDeleteCommand(clients, commands);
  CLI::App* const delete_all = commands->Add(
      clients, "delete-all", "End all sessions of a user, with subscriptions and queues",
      [name](AskedNode& node) { return DeleteClientsOf(node, *name); });
  commands->SetScope(delete_all, Scope::kTenant);
  AddOption(delete_all, kUserFlag, "NAME", name.get(), "The user")->required();
  AddQueueCommands(app, commands);
  AddSubscriptionsCommand(app, commands);
  AddEventsCommand(app, commands);
}

}  // namespace skein::ctl
