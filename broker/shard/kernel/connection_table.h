// The connections of one shard, by slot.
//
// Purpose: stable objects behind small reusable numbers, so that timers and epoll tags hold four
// bytes instead of pointers that could dangle. Thread: confined to the shard. Limits:
// Limits::max_connections; the callers ask before they open one.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/shard/kernel/caller_transport.h"
#include "broker/shard/kernel/drain_pace.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/kernel/sockets.h"
#include "broker/shard/kernel/uses.h"
#include "broker/shard/kernel/waiting_callers.h"

namespace skein::shard {

// The other end of a connection, as its transport knows it.
struct Peer {
  std::string name;     // "192.0.2.7:51234", for log lines
  std::string address;  // "192.0.2.7"
  // From a verified client certificate; null: there is none. Lives as long as the connection.
  const auth::ClientCertificate* certificate = nullptr;
  // A relayed client's listener at its edge. Lives as long as the connection.
  std::string_view edge_listener = {};
  std::string_view routed_topic = {};  // of its last PUBLISH, if the edge has reported that
  uint64_t relay = 0;                  // its id at the edge
  std::string_view psk_identity = {};  // empty: none, or relayed. Lives as long as the connection.
};

// The transport of each connection with Connection::edge, and what that edge has said about it.
struct RelayedTransport : net::Transport {
  uint64_t relay_id = 0;
  std::string edge_listener;
  std::string routed_topic;    // of the last PUBLISH that the edge has reported
  uint64_t routed_number = 0;  // among the connection's messages
};

// A weak reference to a connection; see ConnectionTable::Find().
struct SlotAndGeneration {
  ConnectionSlot slot = 0;
  uint32_t generation = 0;
};

class ConnectionTable : private Uses<Env, TimerWheel> {
 public:
  // A connection that leaves for another shard, with all bytes from its CONNECT on. If that shard
  // is a peer's, the network connection stays here and its bytes are relayed.
  struct Departure {
    ConnectionSlot slot;
    ShardAddress target;
    std::string unread;
    std::unique_ptr<auth::Decision> login;
  };

  explicit ConnectionTable(Uses uses) : Uses(uses) {}

  Connection& Open();
  void Free(Connection& connection);  // needs an empty output and a cancelled timer

  Connection& operator[](ConnectionSlot slot) { return *table_[slot]; }
  const Connection& operator[](ConnectionSlot slot) const { return *table_[slot]; }
  // Null if the slot was reused or freed since.
  Connection* Find(ConnectionSlot slot, uint32_t generation);
  size_t size() const { return table_.size() - free_.size(); }
  size_t slots() const { return table_.size(); }

  // The connection has bytes to write, or its state or its wish to read has changed.
  void MarkDirty(Connection& connection) {
    if (connection.dirty) return;
    connection.dirty = true;
    dirty.push_back(connection.slot);
  }
  // Nothing more is read from the connection on this shard.
  void Move(Connection& connection, ShardAddress target, std::string unread,
            std::unique_ptr<auth::Decision> login);

  NodeNumber EdgeOf(const Connection& connection) const {
    return connection.edge ? connection.edge.node() : env_.options.node;
  }
  // Returns the name of the listener that the client connected to, for operators. For a relayed
  // client, Connection::listener is the local counterpart, which may have another name.
  std::string_view ListenerName(const Connection& connection) const;

  // Null for plain TCP.
  net::Transport* TransportOf(const Connection& connection) const {
    return connection.slot < transports_.size() ? transports_[connection.slot].get() : nullptr;
  }
  // Needs Connection::http.
  CallerTransport& CallerOf(const Connection& connection) const {
    return static_cast<CallerTransport&>(*transports_[connection.slot]);
  }
  // Returns the transport that the connection has had.
  std::unique_ptr<net::Transport> SetTransport(const Connection& connection,
                                               std::unique_ptr<net::Transport> transport);
  // No later slot has a transport.
  size_t transport_slots() const { return transports_.size(); }
  // Of an open connection.
  Peer peer(const Connection& connection) const;
  // Appends to Connection::partial what the socket of a paused connection holds.
  void ReadLastInput(Connection& connection) const;

  mqtt::ChunkPool chunks;  // for Connection::out
  // Clients empties these two at the end of the turn.
  std::vector<ConnectionSlot> dirty;
  std::vector<Departure> departures;
  // Subscribers for which kBehind messages have been queued. Clients writes to them and reads their
  // acknowledgements before the shard goes on with publishers. Else a subscriber would get one
  // window a turn, while each of many publishers can send a window.
  static constexpr uint8_t kBehind = 64;
  std::vector<SlotAndGeneration> behind;
  // ForcedCloses empties these two: transient sessions that exceed Limits::max_session_memory, and
  // connections whose end waits until Connection::linger_until is durable.
  std::vector<SlotAndGeneration> overflowed;
  std::vector<SlotAndGeneration> closing;
  void NoteOverflow(ConnectionSlot slot) {
    Connection& connection = (*this)[slot];
    if (!std::exchange(connection.overflowed, true))
      overflowed.push_back({slot, connection.generation});
  }
  bool draining = false;  // the node is sending its clients away
  DrainPace drain_pace{env_.PartOf(env_.options.drain_rate)};
  WaitingCallers waiting_callers{&env_.steps};

 private:
  clients::ClientSocket SocketOf(const Connection& connection) const {
    return {*env_.ports.sockets, connection.fd, TransportOf(connection)};
  }

  std::vector<std::unique_ptr<Connection>> table_;  // stable addresses
  std::vector<ConnectionSlot> free_;
  std::vector<std::unique_ptr<net::Transport>> transports_;  // by slot
  // A CONNECT asks for its client's address several times, and each would be a system call.
  mutable SlotAndGeneration addressed_{UINT32_MAX, 0};
  mutable net::PeerAddress address_;
};

}  // namespace skein::shard
