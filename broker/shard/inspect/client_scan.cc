#include "broker/shard/inspect/client_scan.h"

#include <algorithm>
#include <iterator>

#include "broker/shard/groups/queue_advice.h"
#include "broker/shard/kernel/state.h"

namespace skein::shard::inspect {
namespace {

using session::Session;

uint64_t QueuedBytesOf(const Session& session) {
  const session::Outbound* const outbound = session.outbound_if_any();
  return session.stored.bytes + (outbound == nullptr ? 0 : outbound->queued_bytes());
}

const Connection* ConnectionOf(const Session& session, const ShardState& state) {
  return session.connected() ? &state.connections[session.connection] : nullptr;
}

bool HasAddress(const ClientSearch& search, const Session& session, const ShardState& state,
                size_t* cost) {
  constexpr size_t kSystemCallCost = 4;
  if (!search.may_be_address()) return false;
  const Connection* const connection = ConnectionOf(session, state);
  if (connection == nullptr) return search.MatchesAddress(session.last_seen.address());
  if (session.principal != nullptr && !search.MayMatchHost(session.principal->address))
    return false;
  *cost += kSystemCallCost;
  return search.MatchesAddress(state.connections.peer(*connection).name);
}

}  // namespace

uint64_t RankIn(ClientOrder order, uint64_t queued_messages, const Traffic& traffic) {
  switch (order) {
    case ClientOrder::kClientId:
      return 0;
    case ClientOrder::kQueued:
      return UINT64_MAX - queued_messages;
    case ClientOrder::kTraffic:
      return UINT64_MAX - traffic.messages_in - traffic.messages_out;
    case ClientOrder::kMessagesIn:
      return UINT64_MAX - traffic.messages_in;
    case ClientOrder::kMessagesOut:
      return UINT64_MAX - traffic.messages_out;
  }
  return 0;
}

TimeMs OfflineSince(const Session& session) {
  if (session.connected() || !session.of_client()) return kNever;
  const TimeMs since = session.last_seen.disconnected_at();
  return since == 0 ? kNever : since;
}

ClientRow RowOf(const Session& session, const ShardState& state) {
  ClientRow row;
  row.client_id = session.client_id();
  row.version = session.version;
  row.owner = state.cluster.OwnerOf(session.key.partition);
  row.user_name = session.user_name();
  row.durable = session.durable();
  row.expiry_seconds = session.expiry_seconds;
  row.subscriptions = session.subscriptions.size() + session.readers().size();
  row.queued_messages = session.listed_messages();
  row.queue_qos0 = session.queues_qos0();
  row.queued_bytes = QueuedBytesOf(session);
  row.queued_since = session.queued_since();
  if (session.of_queue() && !session.subscriptions.empty()) {
    row.worker_filter = state.subscriptions.text(session.subscriptions.begin()->first);
    row.tenant_worker_filter = groups::FilterInTenant(state.env, row.worker_filter);
  }
  if (session.outbound_if_any() != nullptr) row.inflight = session.outbound_if_any()->in_flight();
  if (session.notes_if_any() != nullptr) row.dropped_messages = session.notes_if_any()->dropped;
  const Connection* const connection = ConnectionOf(session, state);
  if (connection == nullptr && !session.last_seen.empty())
    row.last_seen = session.last_seen.Unpack();
  if (connection == nullptr) return row;
  row.connected = true;
  row.node = state.connections.EdgeOf(*connection);
  row.listener = state.connections.ListenerName(*connection);
  row.keep_alive = connection->keep_alive;
  row.connected_at = connection->connected_at;
  const Peer peer = state.connections.peer(*connection);
  row.address = peer.name;
  row.traffic = connection->traffic;
  row.last_packet_at = std::max(connection->last_activity, connection->connected_at);
  if (connection->allowed_publish != nullptr) row.last_topic = connection->allowed_publish->topic;
  if (!peer.routed_topic.empty()) row.last_topic = peer.routed_topic;
  return row;
}

bool SessionWalk::Step(const SessionTable& table, size_t slice, const bool& full,
                       absl::FunctionRef<size_t(const Session&)> visit) {
  size_t cost = 0;
  if (in_order_ && !next_.has_value()) {
    table.Order(kOrderedASlice);
    ordered_here_ += kOrderedASlice;
    if (table.ordered_slots() < table.slots() && ordered_here_ < table.slots() / kPagesToOrder)
      return false;
    next_ = from_;
    slot_ = table.ordered_slots();
  }
  if (in_order_ && table.ordered_slots() < slot_) {  // the order was dropped meanwhile
    slot_ = 0;
  } else if (in_order_) {
    auto each = table.ordered().lower_bound(std::string_view(*next_));
    for (; each != table.ordered().end() && !full && cost < slice; ++each)
      cost += 1 + visit(**each);
    if (each != table.ordered().end() && !full) {
      next_ = (*each)->client_id();
      return false;
    }
  }
  in_order_ = false;
  for (; cost < slice && slot_ < table.slots(); ++slot_) {
    const Session* const session = table.At(static_cast<SessionSlot>(slot_));
    cost += 1 + (session == nullptr ? 0 : visit(*session));
  }
  return slot_ >= table.slots();
}

bool ClientScan::Step(const ShardState& state) {
  if (!found_all_) {
    found_all_ = walk_.Step(state.sessions, kSlice, list_.more,
                            [&](const Session& session) { return Visit(session, state); });
    return found_all_ && found_.empty();
  }
  for (size_t i = 0; i < kRowsASlice && !found_.empty(); ++i) {
    const Session* const session = state.sessions.Find(found_.begin()->second);
    if (session != nullptr) list_.rows.push_back(RowOf(*session, state));
    found_.erase(found_.begin());
  }
  return found_.empty();
}

bool ClientQuery::Wants(const Session& session, const ShardState& state) const {
  if (connected && *connected != session.connected()) return false;
  if (offline_for && OfflineSince(session) > state.env.ExpiryNow() - *offline_for) return false;
  if (!session.client_id().starts_with(prefix) || session.of_stream) return false;
  if (!session.of_client() && prefix.empty() && order != ClientOrder::kQueued) return false;
  // The list of "$queue/" is the list of the declared queues.
  if (session.of_dead_letters() && !prefix.empty() && prefix != session.client_id()) return false;
  if (!after.empty() && session.client_id() <= after) return false;
  if (user_name && *user_name != session.user_name()) return false;
  if (!listener && !node) return true;
  const Connection* const connection = ConnectionOf(session, state);
  if (connection == nullptr) {
    if (!by_last_connection || session.last_seen.empty()) return false;
    const session::LastSeen seen = session.last_seen.Unpack();
    return (!node || *node == seen.node) && (!listener || *listener == seen.listener);
  }
  if (node && *node != state.connections.EdgeOf(*connection)) return false;
  return !listener || *listener == state.connections.ListenerName(*connection);
}

bool ClientQuery::Finds(const Session& session, const ShardState& state, size_t* cost) const {
  if (address && !HasAddress(*address, session, state, cost)) return false;
  return !search || search->MatchesName(session.client_id()) ||
         search->MatchesName(session.user_name()) || HasAddress(*search, session, state, cost);
}

size_t ClientScan::Visit(const Session& session, const ShardState& state) {
  size_t cost = 0;
  if (!query_.Wants(session, state)) return cost;
  uint64_t rank = 0;
  if (query_.order != ClientOrder::kClientId) {
    const Connection* const connection = ConnectionOf(session, state);
    rank = RankIn(query_.order, session.waiting_messages(),
                  connection == nullptr ? Traffic() : connection->traffic);
    if (rank == UINT64_MAX) return cost;
  }
  if (list_.more) {
    const Key& last = std::prev(found_.end())->first;
    if (std::tie(last.first, last.second) <= std::tie(rank, session.client_id())) return cost;
  }
  if (!query_.Finds(session, state, &cost)) return cost;
  found_.emplace(Key(rank, session.client_id()), SessionRef{session.slot(), session.token()});
  if (found_.size() > query_.limit) {
    found_.erase(std::prev(found_.end()));
    list_.more = true;
  }
  return cost;
}

bool SubscriptionScan::Step(const ShardState& state) {
  if (query_.client_id) {
    const Session* const session = state.sessions.Find(*query_.client_id);
    if (session != nullptr) Look(*session, state);
    return true;
  }
  return walk_.Step(state.sessions, kSlice, more_,
                    [&](const Session& session) { return Look(session, state); });
}

size_t SubscriptionScan::Look(const Session& session, const ShardState& state) {
  if (session.client_id() < query_.after.first) return 0;
  const routing::SubscriptionTable& table = state.subscriptions;
  if (query_.filter) {
    const auto found = session.subscriptions.find(table.Find(*query_.filter));
    if (found != session.subscriptions.end())
      Add(session, *query_.filter, table.options(found->second));
    return 1;
  }
  for (const auto& [filter, handle] : session.subscriptions)
    Add(session, table.text(filter), table.options(handle));
  for (const session::StreamReader& reader : session.readers())
    Add(session, reader.key, reader.options);
  return session.subscriptions.size();
}

void SubscriptionScan::Add(const Session& session, std::string_view filter,
                           const routing::SubscriptionOptions& options) {
  const auto key = std::pair<std::string_view, std::string_view>(session.client_id(), filter);
  if (key <= std::pair<std::string_view, std::string_view>(query_.after)) return;
  if (more_ && std::pair<std::string_view, std::string_view>(found_.rbegin()->first) <= key) return;
  found_.emplace(Key(key.first, key.second), options);
  if (found_.size() <= query_.limit) return;
  found_.erase(std::prev(found_.end()));
  more_ = true;
}

SubscriptionList SubscriptionScan::Take() {
  SubscriptionList list;
  list.more = more_;
  for (const auto& [key, options] : found_)
    list.rows.push_back({key.first, key.second, options});
  return list;
}

}  // namespace skein::shard::inspect
