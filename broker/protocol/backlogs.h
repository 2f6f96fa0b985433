// What a client makes the broker keep, for it or of it.
//
// Purpose: ends connections that make the shard keep something for too long or too much of it: a
// packet that does not become whole; a large CONNECT, while strangers send too many; and, when
// the node runs short of memory, whatever most waits for. Owner and thread: Core, confined to the
// shard. Limits: Limits::packet_timeout_ms, max_handshake_bytes; MemoryWatch says when memory is
// short.
#pragma once

#include "broker/protocol/lifecycle.h"
#include "broker/shard/state.h"

namespace skein::shard {

// Bytes in memory for the client, and of it.
uint64_t BacklogOf(const ShardState& state, const Connection& connection);

class Backlogs {
 public:
  // A client that has sent less is let in, however much others send before they log in.
  static constexpr uint32_t kSmallConnect = 4u << 10;

  Backlogs(ShardState* state, Lifecycle* lifecycle) : state_(*state), lifecycle_(*lifecycle) {}

  // The first bytes of a packet are kept, the rest has not come yet.
  void AwaitRest(Connection& connection);
  // Its packet has not become whole in time, and it has been ended.
  bool EndLate(Connection& connection);

  // Something came from the client, or was done with it: what is kept before it has logged in is
  // counted, and it is ended if that is too much.
  void CountStranger(Connection& connection) {
    if (connection.session == kNoSession || connection.stranger_bytes != 0) [[unlikely]]
      Recount(connection);
  }
  // The connection is to be freed.
  void Forget(Connection& connection) {
    state_.stranger_bytes -= connection.stranger_bytes;
    connection.stranger_bytes = 0;
  }

  // Ends the clients with a backlog of at least so many bytes, if their users give way.
  void End(uint64_t least);

 private:
  void Recount(Connection& connection);

  ShardState& state_;
  Lifecycle& lifecycle_;
};

}  // namespace skein::shard
