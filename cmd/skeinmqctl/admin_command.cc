#include "cmd/skeinmqctl/admin_command.h"

#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

#include "broker/admin/operations/clients.h"
#include "broker/shard/kernel/incident_log.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/terminal_text.h"
#include "cmd/skeinmqctl/waiting_messages.h"

namespace skein::ctl {
namespace {

struct ClientLine {
  ListOptions list;
  std::string subject;  // a client, a user or a prefix
  WaitingOptions waiting;
  bool connected = false;
  bool offline = false;
  bool by_queue = false;
  bool follow = false;
};

using Json = nlohmann::json;
using OrderedJson = nlohmann::ordered_json;

constexpr size_t kMostRowsAPage = 1'000;

const std::vector<JsonColumn> kClientColumns = {{"CLIENT", "client_id"},
                                                {"NODE", "node"},
                                                {"OWNER", "owner"},
                                                {"CONNECTED", "connected"},
                                                {"VERSION", "protocol_version"},
                                                {"USER", "username"},
                                                {"ADDRESS", "address"},
                                                {"SUBSCRIPTIONS", "subscriptions"},
                                                {"QUEUED", "queued_messages"},
                                                {"INFLIGHT", "inflight"},
                                                {"LAST-SEEN", "last_seen.at"},
                                                {"LEFT", "last_seen.reason"},
                                                {"IN", "messages_in"},
                                                {"OUT", "messages_out"}};
// What explains most comes first: terminals are narrow.
const std::vector<JsonColumn> kEventColumns = {
    {"TIME", "time"}, {"EVENT", "kind"},        {"CLIENT", "client_id"}, {"REASON", "reason"},
    {"NODE", "node"}, {"LISTENER", "listener"}, {"ADDRESS", "address"},  {"USER", "username"}};

// Columns and fields know no objects: the members of "last_seen" become "last_seen.at" and so on.
Json WithFlatLastSeen(Json row) {
  if (!row.is_object() || !row.contains("last_seen")) return row;
  const Json seen = row["last_seen"];
  row.erase("last_seen");
  if (!seen.is_object()) return row;
  for (const auto& [name, value] : seen.items())
    row["last_seen." + name] = value;
  return row;
}

void KeepRows(const RowFilter& keep, OrderedJson* rows) {
  std::erase_if(rows->get_ref<OrderedJson::array_t&>(),
                [&](const OrderedJson& row) { return !keep(Json(row)); });
}

int PrintList(AskedNode& node, const OrderedJson& json, const char* list,
              const std::vector<JsonColumn>& columns) {
  if (node.json) {
    node.out << JsonLine(json);
    return kExitOk;
  }
  Json rows(json[list]);
  for (Json& row : rows)
    row = node.tenant.Shown(WithFlatLastSeen(std::move(row)));
  PrintTable(columns, rows, node.out);
  TellSilent(json, node.err);
  if (json.contains("next") && json["next"].is_string())
    node.err << "skeinmqctl: there are more (--limit, --all)\n";
  return kExitOk;
}

// Page after page, as many rows as are wanted, as one answer.
std::optional<OrderedJson> AskPages(AskedNode& node, const char* path, const char* list,
                                    const ListOptions& wanted) {
  std::optional<OrderedJson> all;
  OrderedJson next;
  do {
    const size_t have = all ? (*all)[list].size() : 0;
    const size_t page = wanted.all ? kMostRowsAPage : std::min(wanted.rows - have, kMostRowsAPage);
    HttpRequest request{"GET", path, wanted.query};
    request.query.emplace_back("limit", std::to_string(page));
    if (next.is_string()) request.query.emplace_back("cursor", next.get<std::string>());
    std::optional<OrderedJson> part = node.AskJson(request);
    if (!part) return std::nullopt;
    if (!part->contains(list) || !(*part)[list].is_array()) {
      node.NotUnderstood();
      return std::nullopt;
    }
    if (wanted.keep) KeepRows(wanted.keep, &(*part)[list]);
    if (!all) {
      all = std::move(part);
    } else {
      for (OrderedJson& row : (*part)[list])
        (*all)[list].push_back(std::move(row));
      (*all)["next"] = part->contains("next") ? (*part)["next"] : OrderedJson();
    }
    next = all->contains("next") ? (*all)["next"] : OrderedJson();
  } while (next.is_string() && (wanted.all || (*all)[list].size() < wanted.rows));
  return all;
}

// Gives the names in the query their tenant.
ListOptions WithWholeNames(const SelectedTenant& tenant, ListOptions list) {
  for (auto& [name, value] : list.query) {
    if (name == "client_id") value = tenant.ClientId(value);
    if (name == "username") value = tenant.UserName(value);
    if (name == "filter") value = tenant.Topic(value);
  }
  return list;
}

// For the routes that have the parameter `tenant`.
ListOptions InTenant(const SelectedTenant& tenant, ListOptions list) {
  if (tenant) list.query.emplace_back("tenant", *tenant.name);
  return WithWholeNames(tenant, std::move(list));
}

// Returns the id of a client, or of "$queue/NAME" or "$queue/NAME/dead". Nothing: the node's `code`
// is set.
std::optional<std::string> FindQueueHolder(AskedNode& node, const std::string& id) {
  const std::string root = "$queue/";
  if (!id.starts_with(root)) return node.tenant.ClientId(id);
  const size_t end = std::min(id.find('/', root.size()), id.size());
  const auto name = FindQueue(node, id.substr(root.size(), end - root.size()));
  return name ? std::optional(root + *name + id.substr(end)) : std::nullopt;
}

std::string PathOf(const std::string& client_id, const char* rest = "") {
  return "/api/v1/clients/" + EscapeSegment(client_id) + rest;
}

int ListProblems(AskedNode& node, const ListOptions& list) {
  return node.Show({"GET", "/api/v1/problems", InTenant(node.tenant, list).query},
                   [&](const Json& answer) {
                     if (!answer.contains("clients")) return false;
                     std::vector<TextRow> rows = {{"CLIENT", "KIND", "COUNT", "PROBLEM"}};
                     for (const Json& client : node.tenant.Shown(answer["clients"])) {
                       if (!client.contains("problems")) return false;
                       for (const Json& problem : client["problems"]) {
                         rows.push_back({TextOf(client, "client_id"), TextOf(problem, "kind"),
                                         TextOf(problem, "count"), TextOf(problem, "text")});
                       }
                     }
                     PrintRows(rows, node.out);
                     TellSilent(answer, node.err);
                     if (TextOf(answer, "truncated") == "yes")
                       node.err << "skeinmqctl: there are more (--limit, --kind, --search)\n";
                     return true;
                   });
}

void PrintCommands(const Json& client, std::ostream& out) {
  const Json* const commands = ListOf(client, "commands");
  if (commands == nullptr || commands->empty()) return;
  out << "\n";
  PrintTable({{"COMMAND", "id"},
              {"ENDED", "time"},
              {"OUTCOME", "outcome"},
              {"REASON", "reason"},
              {"TOPIC", "topic"}},
             *commands, out);
}

int ShowClient(AskedNode& node, const std::string& client_id) {
  const auto answer = AskServer(node.server, {"GET", PathOf(client_id)});
  if (!answer.ok()) return node.Fail(answer.status());
  const Json client = node.tenant.Shown(Json::parse(answer->body, nullptr, false));
  if (answer->status != 200) {
    PrintProblems(client, node.err);  // of a client without a session
    PrintCommands(client, node.err);
    return node.Refuse(*answer);
  }
  if (!client.is_object()) return node.NotUnderstood();
  if (node.json) {
    node.out << EscapeControlsInJson(answer->body);
    return kExitOk;
  }
  if (PrintProblems(client, node.out)) node.out << "\n";
  PrintFields(WithFlatLastSeen(client), node.out);
  if (client.contains("subscription_list") && !client["subscription_list"].empty()) {
    node.out << "\n";
    PrintTable({{"QOS", "qos"}, {"SHARE", "share"}, {"FILTER", "filter"}},
               client["subscription_list"], node.out);
  }
  PrintCommands(client, node.out);
  TellSilent(client, node.err);
  return kExitOk;
}

int KickClient(AskedNode& node, const std::string& client_id) {
  return node.Do<ops::DisconnectClient>({{client_id}}, "disconnected");
}

int DeleteClient(AskedNode& node, const std::string& client_id) {
  return Do(node, {"DELETE", PathOf(client_id, "/session")}, "session deleted");
}

int DeleteClientsOf(AskedNode& node, const std::string& user_name) {
  constexpr int kGoneMeanwhile = 404;
  if (user_name.empty()) return node.Fail("--username: the name is empty", kExitUsage);
  ListOptions all;
  all.all = true;
  all.query.emplace_back("username", node.tenant.UserName(user_name));
  if (node.tenant) all.query.emplace_back("prefix", node.tenant.IdPrefix());
  const auto json = AskPages(node, "/api/v1/clients", "clients", all);
  if (!json) return node.code;
  uint64_t deleted = 0;
  for (const OrderedJson& client : (*json)["clients"]) {
    const auto answer =
        AskServer(node.server, {"DELETE", PathOf(client.value("client_id", ""), "/session")});
    if (!answer.ok()) return node.Fail(answer.status());
    if (answer->status == kGoneMeanwhile) continue;
    if (answer->status / 100 != 2) return node.Refuse(*answer);
    ++deleted;
  }
  node.Print(JsonLine({{"deleted", deleted}}), std::to_string(deleted) + " deleted");
  TellSilent(*json, node.err);
  return json->value("silent_nodes", OrderedJson()).empty() ? kExitOk : kExitProblem;
}

// The subject of a command that has failed may be no client.
void HintAtOtherQueue(AskedNode& node, const std::string& name) {
  if (node.tenant) return;
  if (node.Peek("/api/v1/queues/" + EscapeSegment(name)))
    node.Note("for the work queue of that name, see `skeinmqctl queues waiting " + name + "`");
  if (node.Peek("/api/v1/connectors/" + EscapeSegment(name)))
    node.Note("for the rule or connector of that name, see `skeinmqctl connectors waiting " + name +
              "`");
}

int ShowQueue(AskedNode& node, const ClientLine& line) {
  const std::optional<std::string> holder = FindQueueHolder(node, line.subject);
  if (!holder) return node.code;
  const int code = ShowWaiting(node, *holder, line.waiting);
  if (code == kExitRefused) HintAtOtherQueue(node, line.subject);
  return code;
}

// follow: goes on until the process is ended.
int ShowEvents(AskedNode& node, const ListOptions& list, bool follow) {
  std::string after;
  do {
    HttpRequest request{"GET", "/api/v1/events", InTenant(node.tenant, list).query};
    request.query.emplace_back("limit", std::to_string(std::min(list.rows, kMostRowsAPage)));
    if (!after.empty()) request.query.emplace_back("after", after);
    const auto json = node.AskJson(request);
    if (!json) return node.code;
    if (!json->contains("events") || !json->contains("last") || !(*json)["last"].is_string())
      return node.NotUnderstood();
    if (node.json && follow) {
      for (const OrderedJson& event : (*json)["events"])
        node.out << JsonLine(event);
    } else if (node.json) {
      node.out << JsonLine(*json);
    } else if (after.empty() || !(*json)["events"].empty()) {
      PrintTable(kEventColumns, node.tenant.Shown(Json((*json)["events"])), node.out);
      if (after.empty()) PrintProblems(*json, node.out);
    }
    node.out.flush();
    if (!follow) TellSilent(*json, node.err);
    after = (*json)["last"].get<std::string>();
    if (follow) std::this_thread::sleep_for(std::chrono::seconds(1));
  } while (follow && node.out.good());
  return kExitOk;
}

template <size_t N>
CLI::IsMember IsOneOf(const std::array<std::string_view, N>& names) {
  return CLI::IsMember(std::vector<std::string>(names.begin(), names.end()));
}

void AddClientLists(CLI::App* clients, NodeCommands* commands) {
  constexpr const char* kSearchHelp = "A part of the client id or user name, or an address";
  const auto line = std::make_shared<ClientLine>();
  CLI::App* const list =
      commands->Add(clients, "list", "Show clients, by client id", [line](AskedNode& node) {
        if (line->connected) line->list.query.emplace_back("connected", "true");
        if (line->offline) line->list.query.emplace_back("connected", "false");
        if (line->by_queue) line->list.query.emplace_back("order", "queued");
        const std::string prefix = node.tenant.ClientId(line->subject);
        line->list.query.emplace_back("prefix", prefix.empty() ? node.tenant.IdPrefix() : prefix);
        return ShowList(node, "/api/v1/clients", "clients", WithWholeNames(node.tenant, line->list),
                        kClientColumns);
      });
  line->list.AddQuery(list, "--search", "search", "TEXT", kSearchHelp);
  line->list.AddQuery(list, "--address", "address", "ADDRESS",
                      "Only this IP address or CIDR range");
  AddOption(list, "--prefix", "TEXT", &line->subject, "Only client ids that begin with it");
  line->list.AddQuery(list, kUserFlag, "username", "NAME", "Only this user's");
  line->list.AddQuery(list, "--listener", "listener", "NAME", "Only clients of this listener");
  line->list.AddQuery(list, "--node", "node", "ID", "Only clients connected to this node");
  auto* const connected = list->add_flag("--connected", line->connected, "Only connected clients");
  list->add_flag("--offline", line->offline, "Only offline clients")->excludes(connected);
  auto* const slow = list->add_flag("--slow", line->by_queue, "Longest queues first");
  line->list
      .AddQuery(list, "--sort", "order", "ORDER",
                "queued, traffic, messages_in or messages_out: largest first")
      ->excludes(slow);
  line->list.AddRows(list);
  CLI::App* const problems =
      commands->Add(clients, "problems", "Show the clients that have a problem, and what it is",
                    [line](AskedNode& node) { return ListProblems(node, line->list); });
  line->list
      .AddQuery(problems, "--kind", "kind", "KIND", "Only clients with a problem of this kind")
      ->check(IsOneOf(shard::kProblemNames));
  line->list.AddQuery(problems, "--search", "search", "TEXT", kSearchHelp);
  line->list.AddQuery(problems, "--limit", "limit", "N", "Show at most N clients (default: 100)")
      ->check(CLI::Range(1, 1'000));
}

void AddWaitingMessageCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<ClientLine>();
  CLI::App* const queue =
      commands->Add(app, "queue", "Show the first messages that wait for a client",
                    [line](AskedNode& node) { return ShowQueue(node, *line); });
  commands->SetScope(queue, Scope::kTenant);
  queue->add_option("CLIENT", line->subject, "Its client id")->required();
  line->waiting.AddToList(queue);
  CLI::App* const withdraw = commands->Add(
      app, "withdraw", "Remove a waiting message, job or dead letter from a queue",
      [line](AskedNode& node) {
        const auto holder = FindQueueHolder(node, line->subject);
        const int code = holder ? WithdrawWaiting(node, *holder, line->waiting) : node.code;
        if (code == kExitRefused) HintAtOtherQueue(node, line->subject);
        return code;
      });
  commands->SetScope(withdraw, Scope::kTenant);
  withdraw->add_option("CLIENT", line->subject, "Its client id")->required();
  line->waiting.AddToWithdrawal(withdraw);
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

void AddEventsCommand(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<ClientLine>();
  CLI::App* const events =
      commands->Add(app, "events", "Show connects, disconnects, refused logins, denials and drops",
                    [line](AskedNode& node) { return ShowEvents(node, line->list, line->follow); });
  AllowVerb(commands->SetScope(events, Scope::kTenant), "list");
  line->list.AddQuery(events, "--kind", "kind", "KIND", "Only events of this kind")
      ->check(IsOneOf(shard::kEventNames));
  line->list.AddQuery(events, kClientFlag, "client_id", "ID", "Only this client's");
  line->list.AddQuery(events, kUserFlag, "username", "NAME", "Only this user's");
  AddOption(events, "--limit", "N", &line->list.rows, "The newest so many (default: 100)")
      ->check(CLI::Range(1, 1'000));
  events->add_flag("--follow", line->follow, "Then show new ones as they come");
}

}  // namespace

void ListOptions::AddRows(CLI::App* command) {
  auto* const limit =
      AddOption(command, "--limit", "N", &rows, "Show at most N rows (default: 100)")
          ->check(CLI::Range(1, 10'000'000));
  command->add_flag("--all", all, "Show all rows")->excludes(limit);
}
CLI::Option* ListOptions::AddQuery(CLI::App* command, const char* flag, const char* name,
                                   const char* type, const char* help) {
  const auto set = [this, name](const std::string& text) { query.emplace_back(name, text); };
  return command->add_option_function<std::string>(flag, set, help)->type_name(type);
}

void TellSilent(const Json& json, std::ostream& err) {
  if (!json.contains("silent_nodes") || !json["silent_nodes"].is_array()) return;
  for (const Json& node : json["silent_nodes"])
    err << "skeinmqctl: node " << (node.is_string() ? node.get<std::string>() : node.dump())
        << " does not answer: its part is missing here\n";
}

int ShowList(AskedNode& node, const char* path, const char* list, const ListOptions& wanted,
             const std::vector<JsonColumn>& columns) {
  const auto json = AskPages(node, path, list, wanted);
  if (!json) return node.code;
  return PrintList(node, *json, list, columns);
}

int ShowRows(AskedNode& node, const char* path, const char* list, const RowFilter& keep,
             const std::vector<JsonColumn>& columns) {
  auto json = node.AskJson({"GET", path});
  if (!json) return node.code;
  if (!(*json)[list].is_array()) return node.NotUnderstood();
  KeepRows(keep, &(*json)[list]);
  return PrintList(node, *json, list, columns);
}

int Do(AskedNode& node, const HttpRequest& request, const std::string& done) {
  const auto json = node.AskJson(request);
  return json ? node.Print(JsonLine(*json), done) : node.code;
}

void AddClientCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<ClientLine>();
  CLI::App* const clients = AddGroup(app, "clients", "Clients of the whole cluster");
  commands->SetScope(clients, Scope::kTenant);
  AddClientLists(clients, commands);
  const auto add = [&](const char* name, const char* help,
                       int (*command)(AskedNode&, const std::string&)) {
    commands
        ->Add(clients, name, help,
              [line, command](AskedNode& node) {
                return command(node, node.tenant.ClientId(line->subject));
              })
        ->add_option("CLIENT", line->subject, "Its client id")
        ->required();
  };
  add("show", "Show one client, its problems and its subscriptions", &ShowClient);
  add("kick", "Disconnect a client; it may reconnect", &KickClient);
  add("delete", "End a client's session, with subscriptions and queue", &DeleteClient);
  commands
      ->Add(clients, "delete-all", "End all sessions of a user, with subscriptions and queues",
            [line](AskedNode& node) { return DeleteClientsOf(node, line->subject); })
      ->add_option(kUserFlag, line->subject, "The user")
      ->type_name("NAME")
      ->required();
  AddQueueCommands(app, commands);
  AddWaitingMessageCommands(app, commands);
  AddSubscriptionsCommand(app, commands);
  AddEventsCommand(app, commands);
}

}  // namespace skein::ctl
