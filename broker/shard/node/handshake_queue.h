// The connections that have input, but have not logged in yet.
//
// Purpose: a TLS handshake costs as much as a thousand messages. So a turn serves the connected
// clients first, and then gives the waiting handshakes a slice of time, the oldest first. The slice
// is as long as the rest of the last turn, so a storm also ends beside a heavy load. Thread:
// confined to the shard. Limits: each listener's max_handshakes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "broker/net/clock.h"
#include "broker/shard/clients/client_io.h"

namespace skein::shard {

class HandshakeQueue {
 public:
  static constexpr int64_t kLeastSliceMicros = 5'000;

  HandshakeQueue(clients::ClientIo* io, const net::Clock* clock) : io_(*io), clock_(*clock) {}

  // id: from the EventTag of a readable socket.
  void Add(uint64_t id) { waiting_.push_back(id); }
  bool empty() const { return waiting_.empty(); }
  // Once a turn. last_turn_micros: how long the turn before has taken.
  void RunSlice(int64_t last_turn_micros);

 private:
  clients::ClientIo& io_;
  const net::Clock& clock_;
  std::deque<uint64_t> waiting_;
  size_t postponed_ = 0;  // the first of them, whose sockets are not watched for input
  int64_t last_slice_micros_ = 0;
};

}  // namespace skein::shard
