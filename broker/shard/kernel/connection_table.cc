#include "broker/shard/kernel/connection_table.h"

#include <utility>

#include "broker/base/check.h"

namespace skein::shard {

Connection& ConnectionTable::Open() {
  ConnectionSlot slot;
  if (free_.empty()) {
    slot = static_cast<ConnectionSlot>(table_.size());
    table_.emplace_back(slot);
  } else {
    slot = free_.back();
    free_.pop_back();
  }
  Connection& connection = table_[slot];
  connection.state = Connection::State::kAwaitConnect;
  return connection;
}

void ConnectionTable::Free(Connection& connection) {
  SKEIN_CHECK(connection.out.empty());
  SKEIN_CHECK(!connection.timer.scheduled());
  const ConnectionSlot slot = connection.slot;
  const uint32_t generation = connection.generation + 1;
  std::destroy_at(&connection);
  std::construct_at(&connection, slot);
  connection.generation = generation;
  free_.push_back(slot);
}

Connection* ConnectionTable::Find(ConnectionSlot slot, uint32_t generation) {
  if (slot >= table_.size()) return nullptr;
  Connection& connection = table_[slot];
  if (connection.generation != generation || connection.state == Connection::State::kFree)
    return nullptr;
  return &connection;
}

void ConnectionTable::Move(Connection& connection, ShardAddress target, std::string unread,
                           std::unique_ptr<auth::Decision> login) {
  connection.state = Connection::State::kMoved;
  connection.read_paused = true;
  wheel_.Cancel(&connection.timer);
  departures.push_back({connection.slot, target, std::move(unread), std::move(login)});
}

std::string_view ConnectionTable::ListenerName(const Connection& connection) const {
  const std::string_view at_edge = connection.edge ? peer(connection).edge_listener : "";
  return at_edge.empty() ? env_.options.listeners[connection.listener].name : at_edge;
}

}  // namespace skein::shard
