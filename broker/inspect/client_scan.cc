#include "broker/inspect/client_scan.h"

#include <algorithm>
#include <iterator>

#include "broker/shard/state.h"

namespace skein::shard {
namespace {

using session::Session;

uint64_t QueuedOf(const Session& session) {
  const session::Outbound* const outbound = session.outbound_if_any();
  return session.stored.messages + (outbound == nullptr ? 0 : outbound->queued());
}

uint64_t QueuedBytesOf(const Session& session) {
  const session::Outbound* const outbound = session.outbound_if_any();
  return session.stored.bytes + (outbound == nullptr ? 0 : outbound->queued_bytes());
}

const Connection* ConnectionOf(const Session& session, const ShardState& state) {
  return session.connected() ? &state.connections[session.connection] : nullptr;
}

}  // namespace

ClientRow RowOf(const Session& session, const ShardState& state) {
  ClientRow row;
  row.client_id = session.client_id();
  row.version = session.version;
  row.owner = state.cluster.OwnerOf(session.key.partition);
  row.user_name = session.user_name();
  row.durable = session.durable();
  row.expiry_seconds = session.expiry_seconds;
  row.subscriptions = session.subscriptions.size();
  row.queued_messages = QueuedOf(session);
  row.queued_bytes = QueuedBytesOf(session);
  if (session.outbound_if_any() != nullptr) row.inflight = session.outbound_if_any()->in_flight();
  if (session.notes_if_any() != nullptr) row.dropped_messages = session.notes_if_any()->dropped;
  const Connection* const connection = ConnectionOf(session, state);
  if (connection == nullptr && !session.last_seen.empty())
    row.last_seen = session.last_seen.Unpack();
  if (connection == nullptr) return row;
  row.connected = true;
  row.node = state.EdgeOf(*connection);
  row.listener = state.ListenerName(*connection);
  row.keep_alive = connection->keep_alive;
  row.connected_at = connection->connected_at;
  row.address = state.ports.peer(*connection).name;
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
    found_all_ = walk_.Step(state.sessions, kSlice, list_.more, [&](const Session& session) {
      if (Wanted(session, state)) Add(session);
      return size_t{0};
    });
    return found_all_ && found_.empty();
  }
  for (size_t i = 0; i < kRowsASlice && !found_.empty(); ++i) {
    const Session* const session = state.sessions.Find(found_.begin()->second);
    if (session != nullptr) list_.rows.push_back(RowOf(*session, state));
    found_.erase(found_.begin());
  }
  return found_.empty();
}

bool ClientScan::Wanted(const Session& session, const ShardState& state) const {
  if (query_.connected && *query_.connected != session.connected()) return false;
  if (!session.client_id().starts_with(query_.prefix)) return false;
  if (session.of_connector() && query_.prefix.empty() && !query_.longest_queue_first) return false;
  if (!query_.after.empty() && session.client_id() <= query_.after) return false;
  if (query_.longest_queue_first && QueuedOf(session) == 0) return false;
  if (query_.user_name && *query_.user_name != session.user_name()) return false;
  if (!query_.listener && !query_.node) return true;
  const Connection* const connection = ConnectionOf(session, state);
  if (connection == nullptr) return false;
  if (query_.node && *query_.node != state.EdgeOf(*connection)) return false;
  return !query_.listener || *query_.listener == state.ListenerName(*connection);
}

void ClientScan::Add(const Session& session) {
  const uint64_t order = query_.longest_queue_first ? UINT64_MAX - QueuedOf(session) : 0;
  if (list_.more) {
    const Key& last = std::prev(found_.end())->first;
    if (std::tie(last.first, last.second) <= std::tie(order, session.client_id())) return;
  }
  found_.emplace(Key(order, session.client_id()), SessionRef{session.slot(), session.token()});
  if (found_.size() <= query_.limit) return;
  found_.erase(std::prev(found_.end()));
  list_.more = true;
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

}  // namespace skein::shard
