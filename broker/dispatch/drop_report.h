// No message that a bound costs a session goes quietly.
//
// Purpose: counts it for the node and on the session, and names the client and the bound in a
// warning and an event. Thread: confined to the shard. Limits: one warning a session in
// kWarnEveryMs, and those of ClientLog for the shard, in a budget of their own.
#pragma once

#include <string_view>

#include "broker/shard/state.h"

namespace skein::shard {

class DropReport {
 public:
  static constexpr TimeMs kWarnEveryMs = 10'000;

  explicit DropReport(ShardState* state) : state_(*state) {}

  // The session has lost a message to that bound. The first also tells traces which one.
  void Dropped(session::Session& session, session::Room bound, const mqtt::Message& message);
  void Dropped(session::Session& session, session::Room bound);
  // A transient session ends with all that waits for it: Limits::max_session_memory.
  void Overflowed(session::Session& session);
  // Publishers are refused from now on, since the session's queue is at a bound.
  void Refusing(session::Session& session);

 private:
  void Lost(session::Session& session, LimitHit limit, uint64_t messages);
  bool MayWarn(session::Session& session);

  ShardState& state_;
};

}  // namespace skein::shard
