// Whether there is room for a message of a client or an operator.
//
// Purpose: the check before anybody is given the message, while ShardState::tight. It counts the
// refusal. Thread: confined to the shard.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/dispatch/queue_fullness.h"
#include "broker/forwarding/dispatcher.h"
#include "broker/shard/state.h"

namespace skein::shard {

struct RoomVerdict {
  std::optional<DropReason> refused;
  bool nearly_full = false;  // a client should be throttled
};

inline RoomVerdict CheckRoom(ShardState* state, Dispatcher* dispatcher, std::string_view topic,
                             Qos qos, uint64_t cost) {
  FullQueue full{DropReason::kClientMemory, LimitHit::kMaxClientMemory};
  if (state->pressure != Pressure::kNoPublishes) {
    if (qos == Qos::kAtMostOnce) return {};
    const routing::Fullness fullness = dispatcher->FullnessFor(topic, cost);
    if (!routing::Refuses(fullness)) return {std::nullopt, fullness == routing::Fullness::kNearly};
    full = WhyRefused(fullness);
  }
  state->stats.Drop(full.reason);
  state->stats.Hit(full.limit);
  return {full.reason};
}

}  // namespace skein::shard
