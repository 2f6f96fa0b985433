// Who gives way when memory, sessions or subscriptions of the node run short.
//
// Purpose: beyond each of these bounds a reserve of an eighth is kept for the users that HeavyUsers
// spares. Thread: reads the shard's state.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "broker/shard/state.h"

namespace skein::shard {

// No user may log in.
inline bool MemoryAdmitsNobody(const ShardState& state) {
  if (state.pressure != Pressure::kNoClients) return state.pressure != Pressure::kNone;
  return !state.heavy(Resource::kMemory).SparesAnybody(state.now);
}

// The user may log in and subscribe.
inline bool MemoryAdmits(const ShardState& state, std::string_view user) {
  if (state.pressure != Pressure::kNoClients) return state.pressure == Pressure::kNone;
  return state.heavy(Resource::kMemory).Spares(user, state.now);
}

// The user loses what waits for its clients in memory, where that is much.
inline bool LosesBacklogs(const ShardState& state, std::string_view user) {
  if (state.pressure == Pressure::kNoPublishes) return true;
  return state.pressure != Pressure::kNone &&
         !state.heavy(Resource::kMemory).Spares(user, state.now);
}

// From so many sessions or subscriptions on, a shard has the users weighed. bound: the node's.
inline uint64_t CrowdedAt(const ShardState& state, uint64_t bound) {
  return state.PartOf(bound) - (state.PartOf(bound) / 8) - 1;
}

// The user may have one more session or subscription, of which the shard has `count`.
inline bool MayAddOne(const ShardState& state, Resource resource, uint64_t count, uint64_t bound,
                      std::string_view user) {
  if (count == CrowdedAt(state, bound)) state.budgets.node().Signal();
  const uint64_t part = state.PartOf(bound);
  return count < part || (count < part + std::max<uint64_t>(ReserveOf(part), 1) &&
                          state.heavy(resource).Spares(user, state.now));
}

}  // namespace skein::shard
