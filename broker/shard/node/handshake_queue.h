// The connections that have input, but have not logged in yet.
//
// Purpose: a TLS handshake costs as much as a thousand messages. So a turn serves the connected
// clients first, and then gives the waiting handshakes a slice of time. Listeners take turns, each
// with its oldest. The slice is as long as the rest of the last turn, so a storm also ends beside a
// heavy load. Thread: confined to the shard. Limits: each listener's max_handshakes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "broker/net/clock.h"
#include "broker/shard/clients/client_io.h"

namespace skein::shard {

class HandshakeQueue {
 public:
  static constexpr int64_t kLeastSliceMicros = 5'000;

  HandshakeQueue(clients::ClientIo* io, const net::Clock* clock) : io_(*io), clock_(*clock) {}

  // id: from the EventTag of a socket that has input, or has hung up.
  void Add(uint64_t id, uint16_t listener);
  bool empty() const { return waiting_ == 0; }
  // Once a turn. last_turn_micros: how long the turn before has taken.
  void RunSlice(int64_t last_turn_micros);

 private:
  struct Lane {
    std::deque<uint64_t> ids;
    size_t postponed = 0;  // the first of them, whose sockets are not watched for input
  };

  void ContinueNext();

  clients::ClientIo& io_;
  const net::Clock& clock_;
  std::vector<Lane> lanes_;  // by listener
  size_t next_lane_ = 0;
  size_t waiting_ = 0;
  int64_t last_slice_micros_ = 0;
};

}  // namespace skein::shard
