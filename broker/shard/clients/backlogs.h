// What a client makes the broker keep, for it or of it.
//
// Purpose: ends connections that make the shard keep something for too long or too much of it: a
// packet that does not become whole; a large CONNECT, while strangers send too many; and, when
// the node runs short of memory, whatever most waits for. Owner and thread: Core, confined to the
// shard. Limits: Limits::packet_timeout_ms, max_handshake_bytes; MemoryWatch says when memory is
// short.
#pragma once

#include <utility>

#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

// Bytes in memory for the client, and of it.
uint64_t BacklogOf(const SessionTable& sessions, const ConnectionTable& connections,
                   const Connection& connection);

class Backlogs : private Uses<Env, ConnectionTable, SessionTable, TimerWheel, Quota> {
 public:
  // A client that has sent less is let in, however much others send before they log in.
  static constexpr uint32_t kSmallConnect = 4u << 10;

  Backlogs(Uses uses, Lifecycle* lifecycle) : Uses(uses), lifecycle_(*lifecycle) {}

  // The first bytes of a packet are kept, the rest has not come yet.
  void AwaitRest(Connection& connection);
  // Its packet has not become whole in time, and it has been ended.
  bool EndLate(Connection& connection);

  // Something came from the client, or was done with it: what is kept before it has logged in is
  // counted, and it is ended if that is too much.
  void CountStranger(Connection& connection) {
    if (connection.session == kNoSession || stranger_bytes_ != 0) [[unlikely]]
      Recount(connection);
  }
  // Bytes that are kept of clients that have not logged in.
  uint64_t stranger_bytes() const { return stranger_bytes_; }
  // The connection is to be freed.
  void Forget(const Connection& connection) {
    if (counted_.Of(connection) != 0) stranger_bytes_ -= std::exchange(counted_[connection], 0);
  }

  // Ends the clients with a backlog of at least so many bytes, if their users give way.
  void End(uint64_t least);

 private:
  void Recount(Connection& connection);

  Lifecycle& lifecycle_;
  uint64_t stranger_bytes_ = 0;
  PerConnection<uint32_t> counted_;  // its part of stranger_bytes_
};

}  // namespace skein::shard::clients
