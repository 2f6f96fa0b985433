#include "broker/shard/kernel/connection_table.h"

#include <utility>

#include "broker/base/check.h"

namespace skein::shard {

Connection& ConnectionTable::Open() {
  ConnectionSlot slot;
  if (free_.empty()) {
    slot = static_cast<ConnectionSlot>(table_.size());
    table_.push_back(std::make_unique<Connection>(slot));
  } else {
    slot = free_.back();
    free_.pop_back();
  }
  Connection& connection = *table_[slot];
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
  Connection& connection = *table_[slot];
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

std::unique_ptr<net::Transport> ConnectionTable::SetTransport(
    const Connection& connection, std::unique_ptr<net::Transport> transport) {
  if (transports_.size() <= connection.slot) {
    if (transport == nullptr) return nullptr;
    transports_.resize(connection.slot + size_t{1});
  }
  return std::exchange(transports_[connection.slot], std::move(transport));
}

Peer ConnectionTable::peer(const Connection& connection) const {
  net::Transport* const transport = TransportOf(connection);
  // A PROXY header may have been read since the address was cached.
  const bool told = transport != nullptr && transport->peer() != nullptr;
  if (told || addressed_.slot != connection.slot ||
      addressed_.generation != connection.generation) {
    address_ = SocketOf(connection).Address();
    addressed_ = {connection.slot, connection.generation};
  }
  Peer peer{address_.ToString(), address_.AddressText(), nullptr};
  if (transport != nullptr) peer.certificate = transport->certificate();
  if (transport != nullptr) peer.psk_identity = transport->psk_identity();
  if (!connection.edge || transport == nullptr) return peer;
  const auto& relay = static_cast<const RelayedTransport&>(*transport);
  peer.edge_listener = relay.edge_listener;
  peer.relay = relay.relay_id;
  if (relay.routed_number == connection.traffic.messages_in) peer.routed_topic = relay.routed_topic;
  return peer;
}

void ConnectionTable::ReadLastInput(Connection& connection) const {
  constexpr size_t kChunkBytes = size_t{64} << 10;
  constexpr size_t kMostBytes = size_t{1} << 20;
  std::string chunk(kChunkBytes, '\0');
  for (size_t total = 0; total < kMostBytes;) {
    const net::IoResult got = SocketOf(connection).Read(chunk.data(), chunk.size());
    if (got.status != net::IoStatus::kOk || got.bytes == 0) return;
    connection.partial.append(chunk, 0, got.bytes);
    total += got.bytes;
  }
}

std::string_view ConnectionTable::ListenerName(const Connection& connection) const {
  const std::string_view at_edge = connection.edge ? peer(connection).edge_listener : "";
  return at_edge.empty() ? env_.options.listeners[connection.listener].name : at_edge;
}

}  // namespace skein::shard
