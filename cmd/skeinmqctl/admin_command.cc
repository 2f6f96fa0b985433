#include "cmd/skeinmqctl/admin_command.h"

#include <unistd.h>

#include <chrono>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"
#include "cmd/skeinmqctl/trace_tables.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;
using OrderedJson = nlohmann::ordered_json;

constexpr size_t kMostRowsAPage = 1'000;

const std::vector<Column> kClientColumns = {{"CLIENT", "client_id"},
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
const std::vector<Column> kSubscriptionColumns = {
    {"CLIENT", "client_id"}, {"NODE", "node"}, {"QOS", "qos"}, {"FILTER", "filter"}};
const std::vector<Column> kRetainedColumns = {
    {"STORED", "stored_at"}, {"QOS", "qos"}, {"BYTES", "payload_bytes"}, {"TOPIC", "topic"}};
// What explains most comes first: terminals are narrow.
const std::vector<Column> kEventColumns = {
    {"TIME", "time"}, {"EVENT", "kind"},        {"CLIENT", "client_id"}, {"REASON", "reason"},
    {"NODE", "node"}, {"LISTENER", "listener"}, {"ADDRESS", "address"},  {"USER", "username"}};
const std::vector<Column> kBanColumns = {
    {"CLIENT", "client_id"}, {"USER", "user_name"}, {"ADDRESS", "address"}, {"UNTIL", "until"},
    {"SOURCE", "source"},    {"NODE", "node"},      {"NOTE", "note"}};

void TellSilent(const Json& json, std::ostream& err) {
  if (!json.contains("silent_nodes") || !json["silent_nodes"].is_array()) return;
  for (const Json& node : json["silent_nodes"])
    err << "skeinmqctl: node " << (node.is_string() ? node.get<std::string>() : node.dump())
        << " does not answer: its part is missing here\n";
}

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

// Page after page, as many rows as are wanted, as one answer.
std::optional<OrderedJson> AskPages(AskedNode& node, const char* path, const char* list,
                                    const ListOptions& wanted) {
  std::optional<OrderedJson> all;
  OrderedJson next;
  do {
    const size_t have = all ? (*all)[list].size() : 0;
    const size_t page = wanted.all ? kMostRowsAPage : std::min(wanted.rows - have, kMostRowsAPage);
    HttpRequest request{"GET", path, wanted.query, {}};
    request.query.emplace_back("limit", std::to_string(page));
    if (next.is_string()) request.query.emplace_back("cursor", next.get<std::string>());
    std::optional<OrderedJson> part = node.AskJson(request);
    if (!part) return std::nullopt;
    if (!part->contains(list) || !(*part)[list].is_array()) {
      node.NotUnderstood();
      return std::nullopt;
    }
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

int ShowList(AskedNode& node, const char* path, const char* list, const ListOptions& wanted,
             const std::vector<Column>& columns) {
  const auto json = AskPages(node, path, list, wanted);
  if (!json) return node.code;
  if (node.json) {
    node.out << JsonLine(*json);
    return kExitOk;
  }
  Json rows((*json)[list]);
  for (Json& row : rows)
    row = WithFlatLastSeen(std::move(row));
  PrintTable(columns, rows, node.out);
  TellSilent(*json, node.err);
  if (json->contains("next") && (*json)["next"].is_string())
    node.err << "skeinmqctl: there are more (--limit, --all)\n";
  return kExitOk;
}

// What has no more to say than that it is done.
int Do(AskedNode& node, const HttpRequest& request, const std::string& done) {
  const auto json = node.AskJson(request);
  if (!json) return node.code;
  node.out << (node.json ? JsonLine(*json) : done + "\n");
  return kExitOk;
}

std::string PathOf(const std::string& client_id, const char* rest = "") {
  return "/api/v1/clients/" + EscapeSegment(client_id) + rest;
}

std::string ConnectorPath(const std::string& name, const char* rest = "") {
  return "/api/v1/connectors/" + EscapeSegment(name) + rest;
}

}  // namespace

int ListClients(AskedNode& node, const ListOptions& list) {
  return ShowList(node, "/api/v1/clients", "clients", list, kClientColumns);
}

int ListProblems(AskedNode& node, const ListOptions& list) {
  return node.Show({"GET", "/api/v1/problems", list.query, {}}, [&](const Json& answer) {
    if (!answer.contains("clients")) return false;
    std::vector<TextRow> rows = {{"CLIENT", "KIND", "COUNT", "PROBLEM"}};
    for (const Json& client : answer["clients"]) {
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

int ShowClient(AskedNode& node, const std::string& client_id) {
  const auto answer = HttpClient(node.server).Ask({"GET", PathOf(client_id), {}, {}});
  if (!answer.ok()) return node.Fail(std::string(answer.status().message()));
  const Json client = Json::parse(answer->body, nullptr, false);
  if (answer->status != 200) {
    PrintProblems(client, node.err);  // of a client without a session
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
  TellSilent(client, node.err);
  return kExitOk;
}

int KickClient(AskedNode& node, const std::string& client_id) {
  return Do(node, {"DELETE", PathOf(client_id, "/connection"), {}, {}}, "disconnected");
}

int DeleteClient(AskedNode& node, const std::string& client_id) {
  return Do(node, {"DELETE", PathOf(client_id, "/session"), {}, {}}, "session deleted");
}

int DeleteClientsOf(AskedNode& node, const std::string& user_name) {
  constexpr int kGoneMeanwhile = 404;
  if (user_name.empty()) return node.Fail("--username: the name is empty", kExitUsage);
  ListOptions all;
  all.all = true;
  all.query.emplace_back("username", user_name);
  const auto json = AskPages(node, "/api/v1/clients", "clients", all);
  if (!json) return node.code;
  uint64_t deleted = 0;
  for (const OrderedJson& client : (*json)["clients"]) {
    const auto answer =
        HttpClient(node.server)
            .Ask({"DELETE", PathOf(client.value("client_id", ""), "/session"), {}, {}});
    if (!answer.ok()) return node.Fail(std::string(answer.status().message()));
    if (answer->status == kGoneMeanwhile) continue;
    if (answer->status / 100 != 2) return node.Refuse(*answer);
    ++deleted;
  }
  node.out << (node.json ? JsonLine({{"deleted", deleted}})
                         : std::to_string(deleted) + " deleted\n");
  TellSilent(*json, node.err);
  return json->value("silent_nodes", OrderedJson()).empty() ? kExitOk : kExitProblem;
}

int ShowQueue(AskedNode& node, const std::string& client_id, size_t limit) {
  const HttpRequest request{
      "GET", PathOf(client_id, "/queue"), {{"limit", std::to_string(limit)}}, {}};
  return node.Show(request, [&](const Json& queue) {
    if (!queue.contains("messages")) return false;
    PrintTable({{"RECEIVED", "received_at"},
                {"QOS", "qos"},
                {"PACKET", "packet_id"},
                {"BYTES", "payload_bytes"},
                {"TOPIC", "topic"}},
               queue["messages"], node.out);
    const std::string total = TextOf(queue, "total");
    node.out << total << (total == "1" ? " message\n" : " messages\n");
    return true;
  });
}

int ListUsers(AskedNode& node, const ListOptions& list) {
  return ShowList(node, "/api/v1/users", "users", list,
                  {{"USER", "name"},
                   {"ROLES", "roles"},
                   {"CLIENT", "client_id"},
                   {"PASSWORDS", "passwords"},
                   {"DISABLED", "disabled"},
                   {"SUPERUSER", "superuser"},
                   {"NOTE", "note"}});
}

int ListRoles(AskedNode& node, const ListOptions& list) {
  return ShowList(node, "/api/v1/roles", "roles", list,
                  {{"ROLE", "name"}, {"USERS", "users"}, {"NOTE", "note"}});
}

int ListSubscriptions(AskedNode& node, const ListOptions& list) {
  return ShowList(node, "/api/v1/subscriptions", "subscriptions", list, kSubscriptionColumns);
}

int ListRetained(AskedNode& node, const ListOptions& list) {
  return ShowList(node, "/api/v1/retained", "messages", list, kRetainedColumns);
}

int GetRetained(AskedNode& node, const std::string& topic) {
  const auto json = node.AskJson({"GET", "/api/v1/retained", {{"filter", topic}}, {}});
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
  uint64_t deleted = 0;
  for (bool more = true; more;) {
    const auto json = node.AskJson({"DELETE", "/api/v1/retained", {{"filter", filter}}, {}});
    if (!json) return node.code;
    deleted += json->value("deleted", uint64_t{0});
    more = json->value("more", false);
  }
  if (node.json) {
    node.out << JsonLine({{"deleted", deleted}});
  } else {
    node.out << deleted << " removed\n";
  }
  return kExitOk;
}

int ShowEvents(AskedNode& node, const ListOptions& list, bool follow) {
  std::string after;
  do {
    HttpRequest request{"GET", "/api/v1/events", list.query, {}};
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
      PrintTable(kEventColumns, Json((*json)["events"]), node.out);
      if (after.empty()) PrintProblems(*json, node.out);
    }
    node.out.flush();
    if (!follow) TellSilent(*json, node.err);
    after = (*json)["last"].get<std::string>();
    if (follow) std::this_thread::sleep_for(std::chrono::seconds(1));
  } while (follow && node.out.good());
  return kExitOk;
}

int ListBans(AskedNode& node) {
  return node.Show({"GET", "/api/v1/bans", {}, {}}, [&](const Json& answer) {
    if (!answer.contains("bans")) return false;
    PrintTable(kBanColumns, answer["bans"], node.out);
    TellSilent(answer, node.err);
    return true;
  });
}

int AddBan(AskedNode& node, const BanOptions& ban) {
  OrderedJson body;
  if (!ban.client_id.empty()) body["client_id"] = ban.client_id;
  if (!ban.user_name.empty()) body["user_name"] = ban.user_name;
  if (!ban.address.empty()) body["address"] = ban.address;
  if (ban.seconds) body["seconds"] = *ban.seconds;
  if (!ban.until.empty()) body["until"] = ban.until;
  if (!ban.note.empty()) body["note"] = ban.note;
  return Do(node, {"POST", "/api/v1/bans", {}, JsonLine(body)}, "banned");
}

int RemoveBan(AskedNode& node, const BanOptions& ban) {
  HttpRequest request{"DELETE", "/api/v1/bans", {}, {}};
  if (!ban.client_id.empty()) request.query.emplace_back("client_id", ban.client_id);
  if (!ban.user_name.empty()) request.query.emplace_back("user_name", ban.user_name);
  if (!ban.address.empty()) request.query.emplace_back("address", ban.address);
  return Do(node, request, "no longer banned");
}

int ListConnectors(AskedNode& node) {
  return node.Show({"GET", "/api/v1/connectors", {}, {}}, [&](const Json& answer) {
    if (!answer.contains("connectors")) return false;
    std::vector<Column> columns = {{"NAME", "name"},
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
  return node.Show({"GET", ConnectorPath(name), {}, {}}, [&](const Json& connector) {
    PrintFields(connector, node.out);
    return true;
  });
}

int ShowDeadLetters(AskedNode& node, const std::string& name, size_t limit) {
  const HttpRequest request{
      "GET", ConnectorPath(name, "/dead"), {{"limit", std::to_string(limit)}}, {}};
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
  return node.Show({order.method, ConnectorPath(name, order.path), {}, {}}, [&](const Json&
                                                                                    answer) {
    node.out << absl::StrReplaceAll(order.done, {{"$0", TextOf(answer, "dead_letters")}}) << "\n";
    return true;
  });
}

}  // namespace skein::ctl
