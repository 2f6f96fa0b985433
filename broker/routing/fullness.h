// A mark in a route's weight that says how full the queues behind the route are.
//
// Purpose: a publisher's shard can then refuse a message before any subscriber has received it. The
// mark is an odd weight from 3 on, which no other route has. A node that does not know of marks
// stores and compares the weight like any other, and learns of a refusal from the answer. Thread:
// pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace skein::routing {

// The values go over the wire.
enum class Fullness : uint8_t {
  kNone,
  kNearly,  // publishers are throttled
  kQueue,   // publishes are refused: the queue is full
  kNode,    // publishes are refused: the node's queues are at their quota
  kDisk,    // publishes are refused: the disk is nearly full
};
inline constexpr size_t kFullnessCount = 5;

constexpr bool Refuses(Fullness fullness) {
  return fullness > Fullness::kNearly;
}

// The weight of kNone is 1, the weight of a plain route.
constexpr uint32_t WeightOf(Fullness fullness) {
  return (2 * static_cast<uint32_t>(fullness)) + 1;
}

constexpr Fullness FullnessOf(uint32_t weight) {
  const uint32_t mark = weight % 16;  // for the higher bits see GroupWeight
  const bool marked = mark % 2 == 1 && mark / 2 < kFullnessCount;
  return marked ? static_cast<Fullness>(mark / 2) : Fullness::kNone;
}

// Set in the weight of a plain route behind which there are only connectors and rules.
inline constexpr uint32_t kOnlyConnectors = 16;

// Returns true if a client or a queue is behind the route.
constexpr bool LeadsToReceiver(std::string_view filter, uint32_t weight) {
  return filter.starts_with("$share/") || (weight & kOnlyConnectors) == 0;
}

}  // namespace skein::routing
