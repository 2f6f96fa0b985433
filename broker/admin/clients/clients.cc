// Lists, shows and disconnects the clients of the whole cluster. Thread: any of the API's.
#include "broker/admin/clients/clients.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "broker/admin/clients/events.h"
#include "broker/admin/clients/evidence.h"
#include "broker/admin/clients/last_seen.h"
#include "broker/admin/clients/subscriptions.h"
#include "broker/session/streams.h"

namespace skein::admin {
namespace {

ops::Client ClientOf(const inspect::ClientRow& row, const ops::Cluster& cluster) {
  const auto if_connected = [&row]<class T>(T value) { return row.connected ? value : T(); };
  using Count = ops::Nullable<uint64_t>;
  ops::Nullable<ops::LastSeen> last_seen;
  if (row.last_seen) last_seen = LastSeenOf(*row.last_seen, row.user_name, cluster);
  return {.client_id = row.client_id,
          .node = if_connected(NameOfNode(row.node, cluster)),
          .owner = NameOfNode(row.owner, cluster),
          .connected = row.connected,
          .listener = ops::OrNull(row.listener),
          .protocol_version = row.version == 5   ? "5.0"
                              : row.version == 4 ? "3.1.1"
                                                 : "3.1",
          .username = ops::OrNull(row.user_name),
          .address = ops::OrNull(row.address),
          .connected_at = ops::TimeOrNull(row.connected_at),
          .durable = row.durable,
          .session_expiry_seconds = row.expiry_seconds,
          .keep_alive_seconds = row.keep_alive,
          .subscriptions = row.subscriptions,
          .queued_messages = row.queued_messages,
          .queued_bytes = row.queued_bytes,
          .queued_since = ops::TimeOrNull(row.queued_since),
          .queue_qos0 = row.queue_qos0,
          .inflight = row.inflight,
          .dropped_messages = row.dropped_messages,
          .worker_filter = ops::UnlessEmpty(row.worker_filter),
          .tenant_worker_filter = ops::UnlessEmpty(row.tenant_worker_filter),
          .messages_in = if_connected(Count(row.traffic.messages_in)),
          .messages_out = if_connected(Count(row.traffic.messages_out)),
          .bytes_in = if_connected(Count(row.traffic.bytes_in)),
          .bytes_out = if_connected(Count(row.traffic.bytes_out)),
          .last_packet_at = ops::TimeOrNull(row.last_packet_at),
          .last_topic = ops::OrNull(row.last_topic),
          .last_seen = last_seen};
}

inspect::ClientOrder ClientOrderOf(const ops::ListClients::Parameters& asked) {
  return *ParseEnum<inspect::ClientOrder>(asked.order, inspect::kClientOrderNames);
}

absl::StatusOr<inspect::ClientQuery> ClientQueryOf(const ops::ListClients::Parameters& asked,
                                                   const ops::Cluster& cluster) {
  inspect::ClientQuery query{.prefix = asked.prefix,
                             .user_name = asked.username,
                             .listener = asked.listener,
                             .connected = asked.connected,
                             .order = ClientOrderOf(asked),
                             .limit = asked.limit,
                             .by_last_connection = asked.by_last_connection};
  if (asked.offline_for_seconds) query.offline_for = TimeMs{*asked.offline_for_seconds} * 1'000;
  if (asked.search) query.search.emplace(*asked.search);
  if (asked.address && !query.address.emplace(*asked.address).may_be_address())
    return absl::InvalidArgumentError("address: such as 192.0.2.7, 192.0.2.0/24 or 192.0.");
  ASSIGN_OR_RETURN(query.after, PlaceOf(asked.cursor));
  if (query.order != inspect::ClientOrder::kClientId && !query.after.empty())
    return absl::InvalidArgumentError("cursor: only order=client_id has one");
  if (!asked.node) return query;
  query.node = NumberOfNode(*asked.node, cluster);
  if (!query.node) return absl::NotFoundError("node: there is no node '" + *asked.node + "'");
  return query;
}

Result<ops::ListClients::Part> ListOwnClients(const ApiOptions& api,
                                              const Call<ops::ListClients>& call) {
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  ASSIGN_OR_RETURN(const auto query, ClientQueryOf(call.parameters, cluster));
  ASSIGN_OR_RETURN(const auto list, api.clients->List(query));
  ops::ListClients::Part part{.more = list.more};
  for (const inspect::ClientRow& row : list.rows)
    part.clients.push_back(ClientOf(row, cluster));
  return part;
}

std::string RankedPlaceOf(inspect::ClientOrder order, const ops::Client& client) {
  const uint64_t rank =
      inspect::RankIn(order, client.queued_messages,
                      {client.messages_in.value_or(0), client.messages_out.value_or(0)});
  return absl::StrCat(absl::Hex(rank, absl::kZeroPad16), client.client_id);
}

ops::Clients MergeClients(const ApiOptions& /*api*/, const Call<ops::ListClients>& call,
                          PartsFor<ops::ListClients> parts) {
  parts.CountRefusalsAsSilent();
  const bool more = std::ranges::any_of(
      parts.answers, [](const auto& each) { return each.value && each.value->more; });
  ops::Clients page;
  page.clients = parts.TakeRows(&ops::ListClients::Part::clients);
  page.silent_nodes = parts.silent;
  const inspect::ClientOrder order = ClientOrderOf(call.parameters);
  if (order == inspect::ClientOrder::kClientId) {
    page.next = CutPage(&page.clients, call.parameters.limit, more, &ops::Client::client_id);
  } else {
    CutPage(&page.clients, call.parameters.limit, more, std::bind_front(RankedPlaceOf, order));
  }
  return page;
}

Result<ops::GetClient::Part> FindOwnClient(const ApiOptions& api,
                                           const Call<ops::GetClient>& call) {
  const std::string& client_id = call.parameters.client_id;
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  const absl::StatusOr<ClientDetail> detail = api.clients->Find(client_id);
  if (absl::IsNotFound(detail.status())) {
    ops::GetClient::PartWithoutSession miss{{.error = std::string(detail.status().message())}};
    if (const auto departed = api.clients->FindDeparted(client_id); departed.ok())
      miss.last_seen = LastSeenOf(departed->last_seen, departed->user_name, cluster);
    RETURN_IF_ERROR(AddEvidence(*api.clients, {client_id}, &miss));
    return Respond(404, miss);
  }
  if (!detail.ok()) return detail.status();
  ops::GetClient::Part part{{ClientOf(detail->row, cluster)}};
  for (const inspect::SubscriptionRow& row : detail->subscriptions.rows)
    part.subscription_list.push_back(SubscriptionOf(row.filter, row.options));
  RETURN_IF_ERROR(AddEvidence(*api.clients, {client_id}, &part));
  return part;
}

// What the nodes know about one client.
struct ClientFindings {
  explicit ClientFindings(const PartsFor<ops::GetClient>& parts) : evidence(EvidenceIn(parts)) {
    ops::Time left;
    for (const auto& each : parts.answers) {
      if (each.value && !session)
        session = ops::ClientDetail{static_cast<const ops::Client&>(*each.value),
                                    each.value->subscription_list};
      const auto miss = ops::Decode<ops::GetClient::PartWithoutSession>(each.response.body);
      if (!miss.ok()) continue;
      MergeEvidence(*miss, &evidence);
      if (!miss->last_seen || miss->last_seen->disconnected_at.value_or(left) <= left) continue;
      last_seen = miss->last_seen;
      left = *last_seen->disconnected_at;
    }
  }

  inspect::EvidenceByClient evidence;
  std::optional<ops::ClientDetail> session;  // of the first node that has one
  std::optional<ops::LastSeen> last_seen;    // of the node that the client left last
};

// Every node is asked, because any of them may have refused or served the client before.
Result<ops::ClientDetail> FindClient(const ApiOptions& api, const Call<ops::GetClient>& call) {
  const std::string& client_id = call.parameters.client_id;
  const Result<ops::GetClient::Part> mine = FindOwnClient(api, call);
  if (!mine.has_value() && mine.status() != 404) return mine.ToResponse();
  auto parts = GatherParts(api, call, mine, mine.has_value() ? kShortPatienceMs : kUsualPatienceMs);
  parts.CountRefusalsAsSilent();
  ClientFindings found(parts);
  const inspect::Evidence& evidence = found.evidence[client_id];
  const ops::ClientProblems diagnosis = DiagnosisOf(client_id, evidence);
  if (found.session) {
    found.session->problems = diagnosis.problems;
    found.session->commands = CommandsOf(evidence);
    found.session->silent_nodes = parts.silent;
    return *found.session;
  }
  const Response miss = parts.silent.empty() ? mine.ToResponse() : NotAmongAnswers(parts.silent);
  const std::string seen = found.last_seen ? "; " + DescribeLastSeen(*found.last_seen) : "";
  return Respond(miss.status, ops::MissingClient{.error = ErrorOf(miss) + seen,
                                                 .username = diagnosis.username,
                                                 .problems = diagnosis.problems,
                                                 .commands = CommandsOf(evidence),
                                                 .silent_nodes = parts.silent,
                                                 .last_seen = found.last_seen});
}

Result<ops::Disconnected> DisconnectClient(const ApiOptions& api,
                                           const Call<ops::DisconnectClient>& call) {
  RETURN_IF_ERROR(api.clients->Kick(call.parameters.client_id));
  return ops::Disconnected{true};
}

Result<ops::DeletedSession> DeleteSession(const ApiOptions& api,
                                          const Call<ops::DeleteSession>& call) {
  if (call.parameters.client_id.starts_with(session::kStreamIdPrefix))
    return Fail(400, "this is a stream; `skeinmqctl streams delete` removes it");
  RETURN_IF_ERROR(api.clients->EndSession(call.parameters.client_id));
  return ops::DeletedSession{true};
}

void AuditDeletion(const ApiOptions& api, const Call<ops::DeleteSessions>& call,
                   const absl::StatusOr<shard::SessionPurge::Result>& done) {
  const ops::DeleteSessions::Parameters& asked = call.parameters;
  if (asked.dry_run || (done.ok() && done->sessions == 0)) return;
  api.log->Log(LogLevel::kAudit, "sessions.deleted",
               {{"operator", call.request.who},
                {"peer", call.request.peer},
                {"offline_for_seconds", asked.offline_for_seconds},
                {"prefix", asked.prefix.value_or("")},
                {"user", asked.username.value_or("")},
                {"search", asked.search.value_or("")},
                {"address", asked.address.value_or("")},
                {"sessions", done.ok() ? done->sessions : 0},
                {"messages", done.ok() ? done->messages : 0},
                {"outcome", done.ok() ? "applied" : "unknown"}});
}

Result<ops::DeleteSessions::Part> DeleteOwnSessions(const ApiOptions& api,
                                                    const Call<ops::DeleteSessions>& call) {
  const ops::DeleteSessions::Parameters& asked = call.parameters;
  // A script's unset variable must not select every session.
  if (asked.prefix == "" || asked.username == "" || asked.search == "")
    return Fail(400, "prefix, username and search must not be empty");
  ops::ListClients::Parameters filters;
  filters.offline_for_seconds = asked.offline_for_seconds;
  filters.prefix = asked.prefix.value_or("");
  filters.username = asked.username;
  filters.search = asked.search;
  filters.address = asked.address;
  ASSIGN_OR_RETURN(const auto query, ClientQueryOf(filters, {}));
  const auto done = api.clients->EndSessions({query, asked.dry_run});
  AuditDeletion(api, call, done);
  if (!done.ok()) return done.status();
  return ops::DeleteSessions::Part{{done->sessions, done->messages, done->bytes, done->more},
                                   done->covered};
}

Result<ops::DeletedSessions> DeleteSessions(const ApiOptions& api,
                                            const Call<ops::DeleteSessions>& call) {
  ASSIGN_OR_RETURN(const auto partitions, api.node->Table());
  const Result<ops::DeleteSessions::Part> mine = DeleteOwnSessions(api, call);
  if (mine.status() == 400) return mine.ToResponse();
  auto parts = GatherParts(api, call, mine, kLongPatienceMs);
  parts.CountFailuresAsSilent();
  ops::DeletedSessions all;
  std::set<uint32_t> covered;
  for (const auto& each : parts.answers) {
    if (!each.value) continue;
    all.sessions += each.value->sessions;
    all.messages += each.value->messages;
    all.bytes += each.value->bytes;
    all.more |= each.value->more;
    covered.insert(each.value->covered.begin(), each.value->covered.end());
  }
  all.missed_partitions = partitions.size() - covered.size();
  all.silent_nodes = parts.silent;
  return all;
}

}  // namespace

void AddClientRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListClients>(&api, ListOwnClients, MergeClients);
  router->Add<ops::GetClient>(&api, FindOwnClient, FindClient);
  router->Add<ops::DeleteSession>(&api, DeleteSession);
  router->Add<ops::DeleteSessions>(&api, DeleteOwnSessions, DeleteSessions);
  router->Add<ops::DisconnectClient>(&api, DisconnectClient);
  AddSubscriptionRoutes(api, router);
  AddEventRoutes(api, router);
}

}  // namespace skein::admin
