// Which messages get an mqtt::Identity, and which one.
//
// Purpose: a message gets it on its publisher's shard, before any copy is made, if a stream keeps
// its topic. Ids from identities and from places in a queue do not compare, so beside streams and
// connectors all clients' topics have identities. Their time is that of the cluster's fastest
// clock, so that later messages have higher ids on whichever node. Thread: confined to the shard.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/shard/kernel/env.h"
#include "broker/shard/topology/shard_address.h"

namespace skein::shard::publish {

inline bool LacksIdentity(const Env& env, const mqtt::Message& message) {
  const bool has_connectors = env.options.connectors && !env.options.connectors->empty();
  const bool gets_an_id = has_connectors && !message.topic().starts_with('$');
  return !message.has_identity() &&
         (gets_an_id || !env.definitions.Of(message.topic()).streams.empty()) &&
         env.ClusterVersion() >= kIdentitiesVersion;
}

// The serial's decimal digits are the microseconds since the time of receipt, the shard, and its
// count. So the serials of one millisecond rise, and differ in the last digits, of which connectors
// make the nanoseconds. For that, each shard begins to count elsewhere.
inline mqtt::Identity NextIdentity(Env& env, TimeMs received_at) {
  constexpr int64_t kMicrosAMs = 1'000;
  constexpr int64_t kMostMicros = 9'000;
  constexpr uint64_t kShards = 100'000;
  constexpr uint64_t kCounts = 10'000'000'000;
  constexpr uint64_t kHeadStart = 7'919;
  const auto micros = static_cast<uint64_t>(
      std::clamp<int64_t>(env.now_micros - (received_at * kMicrosAMs), 0, kMostMicros));
  const uint64_t shard = ShardAddress(env.options.node, env.options.id).index();
  const uint64_t count = (shard * kHeadStart) + env.identities++ + 1;
  const TimeMs lead = env.ports.clock_lead ? env.ports.clock_lead() : 0;
  return {received_at + lead, (((micros * kShards) + shard) * kCounts) + count};
}

}  // namespace skein::shard::publish
