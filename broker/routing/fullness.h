// That the queues behind a route refuse messages, as a part of the route.
//
// Purpose: a publisher's shard can then refuse a message before anybody has it. The mark is an odd
// weight from 3 on, which no other route has. A node that does not know of marks stores and
// compares the weight like any other, and learns of a refusal from the answer. Thread: pure.
#pragma once

#include <cstddef>
#include <cstdint>

namespace skein::routing {

// The values go over the wire.
enum class Fullness : uint8_t {
  kNone,
  kNearly,  // publishers are throttled
  kQueue,   // they are refused: the queue is at its bound, and its rule says so
  kNode,    // they are refused: the node's queues are at their quota
  kDisk,    // they are refused: the disk is nearly full
};
inline constexpr size_t kFullnessCount = 5;

constexpr bool Refuses(Fullness fullness) {
  return fullness > Fullness::kNearly;
}

// Of kNone it is 1, the weight of a plain route.
constexpr uint32_t WeightOf(Fullness fullness) {
  return (2 * static_cast<uint32_t>(fullness)) + 1;
}

constexpr Fullness FullnessOf(uint32_t weight) {
  const uint32_t mark = weight % 16;  // the rest: see GroupWeight
  const bool marked = mark % 2 == 1 && mark / 2 < kFullnessCount;
  return marked ? static_cast<Fullness>(mark / 2) : Fullness::kNone;
}

}  // namespace skein::routing
