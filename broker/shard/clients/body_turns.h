// The HTTP callers of a shard whose bodies wait to be parsed.
//
// Purpose: holders take turns, and so do the callers of each. So many or large bodies delay only
// the requests of their own holder. Owner: ClientIo. Thread: confined to the shard. Limits: one
// entry a connection; all callers together get the work of Limits::read_slice_bytes in a turn.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "broker/access/auth/turn_queue.h"
#include "broker/base/user_ledger.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class BodyTurns : private Uses<Env, ConnectionTable, SessionTable> {
 public:
  static constexpr int64_t kSliceBytes = 16 << 10;

  explicit BodyTurns(Uses uses) : Uses(uses) {}

  // Needs a connection with a session. Does nothing if it waits already.
  void Add(const Connection& caller) {
    if (std::exchange(waits_[caller], true)) return;
    waiting_.Push({.tenant = KeyOfUser(sessions_[caller.session].holder())},
                  {caller.slot, caller.generation});
  }
  bool empty() const { return waiting_.empty(); }

  void Run() {
    for (int64_t left = std::max<int64_t>(env_.limits.read_slice_bytes, 1); left > 0 && !empty();) {
      const SlotAndGeneration next = *waiting_.Pop();
      Connection* const caller = connections_.Find(next.slot, next.generation);
      if (caller == nullptr || !caller->open()) continue;
      waits_[*caller] = false;
      int64_t unused = kSliceBytes;
      const CallerFormats formats{env_.options.formats,
                                  env_.tenants.PrefixOf(sessions_[caller->session])};
      connections_.CallerOf(*caller).Parse(formats, &unused) ? Add(*caller)
                                                             : connections_.MarkDirty(*caller);
      left -= kSliceBytes - unused;
    }
  }

 private:
  auth::TurnQueue<SlotAndGeneration> waiting_{SIZE_MAX};
  PerConnection<bool> waits_;
};

}  // namespace skein::shard::clients
