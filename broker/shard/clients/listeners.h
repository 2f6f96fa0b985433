// The listeners of a node, their admission checks, and their connection counts.
//
// Purpose: the state that shards share when a client connects. A connection counts at its listener
// until CountClosed(), and among the handshakes until it has logged in. It may move to another
// shard meanwhile. Owner: Broker. Thread: Add() and set_filter() before the shards run, all
// else on any. Limits: Limits::max_connections, ListenerInfo::max_connections and max_handshakes.
// The first two have a reserve (ConnectedUsers). Displaced handshakes exceed the last until their
// shards close them.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "broker/base/stats.h"
#include "broker/base/types.h"
#include "broker/net/file_limit.h"
#include "broker/net/listener.h"
#include "broker/net/transport.h"
#include "broker/shard/clients/open_handshakes.h"
#include "broker/shard/topology/connected_users.h"
#include "broker/shard/topology/options.h"

namespace skein::shard::clients {

// A connection from which nothing has been read yet.
struct Accepted {
  uint16_t listener = 0;
  net::PeerAddress peer = {};
  int fd = -1;
  net::FileShare share = net::FileShare::kClients;
};

// Why a connection is refused.
struct Refusal {
  const char* why = nullptr;  // static storage; null: not refused
  ShedReason reason = ShedReason::kOverloaded;

  explicit operator bool() const { return why != nullptr; }
};

// Accepts or refuses each new connection before anything is read from it. Called on any shard.
class ConnectionFilter {
 public:
  virtual ~ConnectionFilter() = default;
  virtual Refusal Refuse(uint16_t listener, const net::PeerAddress& peer, TimeMs now) = 0;
  // Returns true if a connected client's certificate is revoked. Called after a reload.
  virtual bool Revoked(uint16_t listener, const net::Transport& client) = 0;
};

// Creates the transport of a new connection, or null for plain TCP. Called on any shard.
using MakeTransport = std::function<std::unique_ptr<net::Transport>(int fd)>;

class Listeners {
 public:
  // make_transport: may be empty.
  void Add(MakeTransport make_transport) { entries_.emplace_back(std::move(make_transport)); }
  // A null filter refuses nobody.
  void set_filter(ConnectionFilter* filter) { filter_ = filter; }

  size_t size() const { return entries_.size(); }
  std::unique_ptr<net::Transport> TransportFor(uint16_t listener, int fd) const {
    const MakeTransport& make = entries_[listener].make_transport;
    return make ? make(fd) : nullptr;
  }

  // Counts a new connection and its handshake, unless it is refused. At a limit, displaces an old
  // handshake. That admits this connection at max_handshakes, and the next one at other limits.
  Refusal Admit(const Accepted& accepted, const ShardOptions& options, TimeMs now);
  // Call before the descriptor is closed.
  void CountClosed(int fd, uint16_t listener);
  // Counts only the handshake, for a client that is connected to another node. Returns false if the
  // listener has too many handshakes.
  bool BeginHandshake(uint16_t listener, uint32_t max_handshakes, TimeMs now);
  void EndHandshake(uint16_t listener) {
    entries_[listener].handshakes.fetch_sub(1, std::memory_order_relaxed);
  }
  OpenHandshakes& open_handshakes() { return open_handshakes_; }
  ConnectedUsers& users() { return users_; }
  uint32_t connections() const { return connections_.load(std::memory_order_relaxed); }
  uint32_t connections(size_t listener) const {
    return entries_[listener].connections.load(std::memory_order_relaxed);
  }

  // Checks the certificate against the listener's present rules. client: null for plain TCP.
  bool Revokes(uint16_t listener, const net::Transport* client) const {
    return client != nullptr && filter_ != nullptr && filter_->Revoked(listener, *client);
  }

 private:
  struct Entry {
    explicit Entry(MakeTransport make) : make_transport(std::move(make)) {}

    const MakeTransport make_transport;
    std::atomic<uint32_t> connections{0};
    std::atomic<uint32_t> handshakes{0};  // connections without an accepted CONNECT yet
  };

  // Counts the connection at the node and at its listener, also if it is refused.
  Refusal CountConnection(const Accepted& accepted, const ShardOptions& options);

  std::deque<Entry> entries_;
  OpenHandshakes open_handshakes_;
  ConnectedUsers users_;
  ConnectionFilter* filter_ = nullptr;
  std::atomic<uint32_t> connections_{0};
};

}  // namespace skein::shard::clients
