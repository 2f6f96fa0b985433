// Requests about clients, subscriptions and events.
//
// Purpose: GET /api/v1/clients and what is below it, /subscriptions, /events; each for the whole
// cluster. Thread: any of the API's.
#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "broker/access/tenants/names.h"
#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/clients/problem_json.h"
#include "broker/admin/clients/subscription_json.h"
#include "broker/admin/clients/subscriptions.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/render.h"
#include "broker/admin/gather.h"
#include "broker/admin/queues/queue_survey.h"
#include "broker/base/base64.h"
#include "broker/base/status.h"
#include "broker/mqtt/client_codec.h"
#include "broker/routing/topic.h"
#include "broker/shard/queues/connector_holds.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::admin {
namespace {

constexpr size_t kMostPeeked = 100;

const char* VersionOf(uint8_t version) {
  return version == 5 ? "5.0" : version == 4 ? "3.1.1" : "3.1";
}

Json ClientJson(const inspect::ClientRow& row, const ClusterStatus& cluster) {
  Json json;
  json["client_id"] = row.client_id;
  json["node"] = row.connected ? NodeJson(row.node, cluster) : Json();
  json["owner"] = NodeJson(row.owner, cluster);
  json["connected"] = row.connected;
  json["listener"] = OrNull(row.listener);
  json["protocol_version"] = VersionOf(row.version);
  json["username"] = OrNull(row.user_name);
  json["address"] = OrNull(row.address);
  json["connected_at"] = TimeOf(row.connected_at);
  json["durable"] = row.durable;
  json["session_expiry_seconds"] = row.expiry_seconds;
  json["keep_alive_seconds"] = row.keep_alive;
  json["subscriptions"] = row.subscriptions;
  json["queued_messages"] = row.queued_messages;
  json["queued_bytes"] = row.queued_bytes;
  json["queued_since"] = TimeOf(row.queued_since);
  json["queue_qos0"] = row.queue_qos0;
  json["inflight"] = row.inflight;
  json["dropped_messages"] = row.dropped_messages;
  if (!row.worker_filter.empty()) json["worker_filter"] = row.worker_filter;
  if (!row.tenant_worker_filter.empty()) json["tenant_worker_filter"] = row.tenant_worker_filter;
  const auto if_connected = [&](uint64_t count) { return row.connected ? Json(count) : Json(); };
  json["messages_in"] = if_connected(row.traffic.messages_in);
  json["messages_out"] = if_connected(row.traffic.messages_out);
  json["bytes_in"] = if_connected(row.traffic.bytes_in);
  json["bytes_out"] = if_connected(row.traffic.bytes_out);
  json["last_packet_at"] = TimeOf(row.last_packet_at);
  json["last_topic"] = OrNull(row.last_topic);
  json["last_seen"] = row.last_seen ? LastSeenJson(*row.last_seen, row.user_name, cluster) : Json();
  return json;
}

Json SubscriptionRow(const std::string& filter, const routing::SubscriptionOptions& options) {
  Json json = SubscriptionJson(filter, options);
  json["share"] = OrNull(std::string(routing::ParseFilter(filter).share_name));
  return json;
}

Json QueuedJson(const ClientQueue& queue, const session::StoredDelivery& delivery) {
  Json json;
  const bool there = static_cast<bool>(delivery.message);  // PUBREC has come: it is not needed
  const bool has_id = there && queue.key.number != 0 && delivery.sequence != 0;
  json["id"] =
      has_id ? Json(shard::receipts::MessageId(queue.key, delivery.sequence, *delivery.message))
             : Json();
  json["topic"] = there ? Json(delivery.message->topic()) : Json();
  json["qos"] = static_cast<int>(delivery.qos);
  json["retain"] = delivery.retain;
  json["packet_id"] = delivery.packet_id == 0 ? Json() : Json(delivery.packet_id);
  json["payload_bytes"] = there ? Json(delivery.message->payload().size()) : Json();
  json["payload_base64"] =
      there ? Json(Base64(delivery.message->payload().substr(0, kShownPayload))) : Json();
  json["correlation_base64"] =
      there ? OrNull(Base64(mqtt::PropertiesOf(*delivery.message).correlation_data)) : Json();
  json["received_at"] = there ? TimeOf(delivery.message->received_at()) : Json();
  json["due_at"] = there && queue.delay_ms > 0
                       ? TimeOf(shard::queues::DueAt(*delivery.message, queue.delay_ms))
                       : Json();
  json["expires_at"] = there ? TimeOf(delivery.message->expires_at()) : Json();
  return json;
}

bool MoreOf(const Parts& parts) {
  return std::any_of(parts.parts.begin(), parts.parts.end(), [](const Part& part) {
    return part.json->contains("more") && (*part.json)["more"] == true;
  });
}

// The first `limit` rows in the order of `place`, and where to go on.
template <typename Place>
Json Merge(Parts* parts, const char* list, size_t limit, Place place) {
  std::vector<Json> rows = RowsOf(parts, list);
  std::stable_sort(rows.begin(), rows.end(),
                   [&](const Json& a, const Json& b) { return place(a) < place(b); });
  const bool more = rows.size() > limit || MoreOf(*parts);
  rows.resize(std::min(rows.size(), limit));
  Json json;
  json[list] = rows;
  json["next"] = more && !rows.empty() ? Json(CursorOf(place(rows.back()))) : Json();
  json["silent_nodes"] = parts->silent;
  return json;
}

std::string ClientPlace(const Json& row) {
  return StringOf(row, "client_id");
}

absl::StatusOr<inspect::ClientQuery> ClientQueryOf(const Request& request,
                                                   const ClusterStatus& cluster) {
  inspect::ClientQuery query;
  query.prefix = ParameterOf(request, "prefix").value_or("");
  query.user_name = ParameterOf(request, "username");
  if (const auto search = ParameterOf(request, "search")) query.search.emplace(*search);
  if (const auto address = ParameterOf(request, "address")) query.address.emplace(*address);
  if (query.address && !query.address->may_be_address())
    return absl::InvalidArgumentError("address: such as 192.0.2.7, 192.0.2.0/24 or 192.0.");
  query.listener = ParameterOf(request, "listener");
  ASSIGN_OR_RETURN(query.connected, FlagOf(request, "connected"));
  ASSIGN_OR_RETURN(query.limit, LimitOf(request));
  ASSIGN_OR_RETURN(query.after, PlaceOf(request));
  ASSIGN_OR_RETURN(const auto order,
                   ChoiceOf<inspect::ClientOrder>(request, "order", inspect::kClientOrderNames));
  query.order = order.value_or(inspect::ClientOrder::kClientId);
  if (query.order != inspect::ClientOrder::kClientId && !query.after.empty())
    return absl::InvalidArgumentError("cursor: only order=client_id has one");
  if (const auto name = ParameterOf(request, "node")) {
    const auto number = NumberOfNode(*name, cluster);
    if (!number) return absl::NotFoundError(absl::StrCat("node: there is no node '", *name, "'"));
    query.node = *number;
  }
  return query;
}

// Each node remembers the clients that left it, and the one that left last counts.
Json NewestLastSeen(const Parts& parts) {
  Json newest;
  for (const Part& part : parts.parts) {
    const Json seen = part.json->value("last_seen", Json());
    if (StringOf(seen, "disconnected_at") > StringOf(newest, "disconnected_at")) newest = seen;
  }
  return newest;
}

// No node has a session of the client. The error says what is known about it all the same.
Response MissingClient(const Response& mine, const Parts& parts, const Json& diagnosis) {
  const Response miss = parts.silent.empty() ? mine : NotAmongAnswers(parts.silent);
  const Json seen = NewestLastSeen(parts);
  std::string error = ErrorOf(miss);
  if (!seen.is_null()) error += "; " + LastSeenText(seen);
  Json json = {{"error", error},
               {"username", diagnosis["username"]},
               {"problems", diagnosis["problems"]},
               {"commands", diagnosis["commands"]},
               {"silent_nodes", parts.silent}};
  if (!seen.is_null()) json["last_seen"] = seen;
  return Ok(json, miss.status);
}

Reply MyClients(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  ASSIGN_OR_RETURN(const auto query, ClientQueryOf(request, cluster));
  ASSIGN_OR_RETURN(const auto list, api.clients->List(query));
  Json json;
  json["clients"] = Json::array();
  for (const inspect::ClientRow& row : list.rows)
    json["clients"].push_back(ClientJson(row, cluster));
  json["more"] = list.more;
  return Ok(json);
}

Response ListClients(const ApiOptions& api, const Request& request) {
  const Response mine = ResponseOf(MyClients(api, request));
  if (request.from_node || (mine.status != 200 && mine.status < 500)) return mine;
  Parts parts = Gather(request, api.peers, api.node_name(), mine);
  AddRefusals(&parts);
  const auto limit = LimitOf(request);
  const auto named = ChoiceOf<inspect::ClientOrder>(request, "order", inspect::kClientOrderNames);
  if (!limit.ok() || !named.ok()) return mine;
  const inspect::ClientOrder order = named->value_or(inspect::ClientOrder::kClientId);
  if (order == inspect::ClientOrder::kClientId)
    return Ok(Merge(&parts, "clients", *limit, ClientPlace));
  Json json = Merge(&parts, "clients", *limit, [order](const Json& row) {
    const uint64_t rank =
        inspect::RankIn(order, CountOf(row, "queued_messages"),
                        {CountOf(row, "messages_in"), CountOf(row, "messages_out")});
    return absl::StrCat(absl::Hex(rank, absl::kZeroPad16), ClientPlace(row));
  });
  json["next"] = Json();
  return Ok(json);
}

Reply FindClientHere(const ApiOptions& api, const std::string& client_id) {
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  const auto detail = api.clients->Find(client_id);
  if (absl::IsNotFound(detail.status())) {
    Json miss = {{"error", std::string(detail.status().message())}};
    if (const auto departed = api.clients->FindDeparted(client_id); departed.ok())
      miss["last_seen"] = LastSeenJson(departed->last_seen, departed->user_name, cluster);
    return WithEvidence(std::move(miss), {client_id}, *api.clients, 404);
  }
  if (!detail.ok()) return detail.status();
  Json json = ClientJson(detail->row, cluster);
  json["subscription_list"] = Json::array();
  for (const inspect::SubscriptionRow& row : detail->subscriptions.rows)
    json["subscription_list"].push_back(SubscriptionRow(row.filter, row.options));
  return WithEvidence(std::move(json), {client_id}, *api.clients);
}

// Every node is asked, because any of them may have refused or served the client before.
Response FindClient(const ApiOptions& api, const Request& request, const std::string& client_id) {
  const Response mine = ResponseOf(FindClientHere(api, client_id));
  if (request.from_node || (mine.status != 200 && mine.status != 404)) return mine;
  Request told = request;
  if (mine.status == 200) told.patience_ms = kShortPatienceMs;
  Parts parts = Gather(told, api.peers, api.node_name(), mine);
  AddRefusals(&parts);
  const Json diagnosis = TakeDiagnosis(&parts, client_id);
  for (const Part& part : parts.parts) {
    if (part.status != 200) continue;
    (*part.json)["problems"] = diagnosis["problems"];
    (*part.json)["commands"] = diagnosis["commands"];
    (*part.json)["silent_nodes"] = parts.silent;
    return Ok(*part.json);
  }
  return MissingClient(mine, parts, diagnosis);
}

Reply ShowQueue(const ApiOptions& api, const Request& request, const std::string& client_id) {
  ASSIGN_OR_RETURN(const auto limit, LimitOf(request, 20));
  const std::optional<std::string> after_id = ParameterOf(request, "after");
  const uint64_t after = after_id ? shard::receipts::SequenceOf(*after_id) : 0;
  if (after_id && after == 0) return Fail(400, "after: the id of a message, as the queue lists it");
  const auto queue = api.clients->Queue(client_id, std::min(limit, kMostPeeked), after);
  if (!queue.ok()) return FirstOf(request, api.peers, Fail(queue.status()));
  Json json;
  json["messages"] = Json::array();
  for (const session::StoredDelivery& delivery : queue->messages)
    json["messages"].push_back(QueuedJson(*queue, delivery));
  json["total"] = queue->total;
  return Ok(json);
}

Reply WithdrawMessage(const ApiOptions& api, const Request& request, const std::string& client_id) {
  const std::string id = ParameterOf(request, "id").value_or("");
  if (shard::receipts::SequenceOf(id) == 0)
    return Fail(400, "id: the id of a message, as the client's queue lists it");
  ASSIGN_OR_RETURN(const auto force, FlagOf(request, "force"));
  const absl::Status status = api.clients->Withdraw(client_id, id, force.value_or(false));
  return FirstOf(request, api.peers, status.ok() ? Ok({{"withdrawn", true}}) : Fail(status));
}

// Other nodes are asked about the connector's session, which older releases know, too.
template <auto kHandler>
Reply AskConnectorQueue(const ApiOptions& api, const Request& request, const std::string& name) {
  const std::string client_id = std::string(session::kConnectorIdPrefix) + name;
  Request of_session =
      RequestAbout(request, request.method.c_str(), "/api/v1/clients/{}/queue", client_id);
  of_session.query = request.query;
  const Response answer = ResponseOf(kHandler(api, of_session, client_id));
  return answer.status == 404 ? Fail(404, "there is no connector '" + name + "'") : answer;
}

Reply MyEvents(const ApiOptions& api, const Request& request) {
  EventQuery query;
  ASSIGN_OR_RETURN(query.limit, LimitOf(request));
  ASSIGN_OR_RETURN(const auto after, AfterOf(request));
  // A node that was not there before begins at its beginning.
  if (!after.empty()) query.after = after.contains(api.node_name()) ? after.at(api.node_name()) : 0;
  ASSIGN_OR_RETURN(query.kind, ChoiceOf<shard::EventKind>(request, "kind", shard::kEventNames));
  query.client_id = ParameterOf(request, "client_id");
  query.user_name = ParameterOf(request, "username");
  query.tenant = ParameterOf(request, "tenant");
  ASSIGN_OR_RETURN(const auto events, api.clients->EventsOf(query));
  Json json;
  json["events"] = Json::array();
  for (const shard::ClientEvent& event : events.events) {
    Json each;
    each["id"] = event.number;
    each["time"] = TimeOf(event.time);
    each["node"] = api.node_name();
    each["kind"] = shard::kEventNames[static_cast<size_t>(event.kind)];
    each["client_id"] = OrNull(event.client_id);
    each["username"] = OrNull(event.user_name);
    each["listener"] = OrNull(event.listener);
    each["address"] = OrNull(event.address);
    each["reason"] = OrNull(event.reason);
    each["topic"] = OrNull(event.topic);
    each["rule"] = OrNull(event.rule);
    json["events"].push_back(std::move(each));
  }
  json["last"] = events.last;
  return query.client_id ? WithEvidence(json, {*query.client_id}, *api.clients) : Ok(json);
}

Response ListEvents(const ApiOptions& api, const Request& request) {
  const Response mine = ResponseOf(MyEvents(api, request));
  if (request.from_node || (mine.status != 200 && mine.status < 500)) return mine;
  Parts parts = Gather(request, api.peers, api.node_name(), mine);
  AddRefusals(&parts);
  // A silent node goes on where it was.
  std::map<std::string, uint64_t> last = *AfterOf(request);
  const bool newest = last.empty();
  for (const Part& part : parts.parts)
    last[part.node] = CountOf(*part.json, "last");
  std::vector<Json> rows = RowsOf(&parts, "events");
  const auto key = [](const Json& row) {
    return std::tuple(StringOf(row, "time"), StringOf(row, "node"), CountOf(row, "id"));
  };
  std::sort(rows.begin(), rows.end(),
            [&](const Json& a, const Json& b) { return key(a) < key(b); });
  const size_t limit = LimitOf(request).value();
  if (newest && rows.size() > limit)
    rows.erase(rows.begin(), rows.end() - static_cast<ptrdiff_t>(limit));
  Json json;
  json["events"] = rows;
  if (const auto client_id = ParameterOf(request, "client_id"))
    json["problems"] = TakeDiagnosis(&parts, *client_id)["problems"];
  json["last"] = AfterText(last);
  json["silent_nodes"] = parts.silent;
  return Ok(json);
}

Result<ops::Disconnected> DisconnectClient(const ApiOptions& api,
                                           const Call<ops::DisconnectClient>& call) {
  RETURN_IF_ERROR(api.clients->Kick(call.parameters.client_id));
  return ops::Disconnected{true};
}

Response EndSession(const ApiOptions& api, const Request& request, const std::string& client_id) {
  const absl::Status status = api.clients->EndSession(client_id);
  return FirstOf(request, api.peers, status.ok() ? Ok({{"deleted", true}}) : Fail(status));
}

}  // namespace

void AddClientRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/clients", Role::kRead,
              {"prefix", "username", "listener", "connected", "node", "order", "limit", "cursor",
               "search", "address"},
              &api, ListClients);
  router->Add("GET", "/api/v1/clients/{client_id}", Role::kRead, {}, &api, FindClient);
  router->Add("GET", "/api/v1/clients/{client_id}/queue", Role::kRead, {"limit", "after"}, &api,
              ShowQueue);
  router->Add("DELETE", "/api/v1/clients/{client_id}/queue", Role::kOperate, {"id", "force"}, &api,
              WithdrawMessage);
  router->Add("GET", "/api/v1/connectors/{name}/queue", Role::kRead, {"limit", "after"}, &api,
              AskConnectorQueue<ShowQueue>);
  router->Add("DELETE", "/api/v1/connectors/{name}/queue", Role::kOperate, {"id", "force"}, &api,
              AskConnectorQueue<WithdrawMessage>);
  router->Add("DELETE", "/api/v1/clients/{client_id}/session", Role::kAdmin, {}, &api, EndSession);
  router->Add<ops::DisconnectClient>(&api, DisconnectClient);
  AddSubscriptionRoutes(api, router);
  router->Add("GET", "/api/v1/events", Role::kRead,
              {"after", "kind", "client_id", "username", "limit", "tenant"}, &api, ListEvents);
}

}  // namespace skein::admin
