// What the route of a shared group says about the members at one destination.
//
// Purpose: the one encoding of that route's weight. Usually it is 2 for each connected member, 1 if
// all are offline, or the mark of full queues (fullness.h). A group that keeps its order also says
// where its backlog is, so that newer messages are queued behind the backlog. Such a weight has the
// fullness in its lowest four bits, and is used from cluster version 2 on. Thread: pure. Limits: in
// a weight with a backlog, each count is capped at 255.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/routing/fullness.h"

namespace skein::routing {

struct GroupWeight {
  uint32_t connected = 0;
  uint32_t holders = 0;                 // members with a backlog that has to move, or is moving
  uint32_t receivers = 0;               // members that went offline while a backlog was moving
  bool moving = false;                  // a holder's backlog is moving
  bool pausing = false;                 // new messages have to wait until that move ends
  Fullness fullness = Fullness::kNone;  // of the member with the most room

  bool has_backlog() const { return holders + receivers > 0; }

  // Returns the route's weight. The destination must have at least one member.
  uint32_t Encode() const {
    if (!has_backlog())
      return fullness == Fullness::kNone && connected > 0 ? 2 * connected : WeightOf(fullness);
    return WeightOf(fullness) | (moving ? kMoving : 0) | (pausing ? kPausing : 0) |
           std::min(holders, kMost) << kHoldersAt | std::min(receivers, kMost) << kReceiversAt |
           std::min(connected, kMost) << kConnectedAt;
  }

  static GroupWeight Decode(uint32_t weight) {
    if (weight % 2 == 0) return {weight / 2};
    const Fullness fullness = FullnessOf(weight);
    // Only the queue of a connected client throttles.
    if (weight < kMoving) return {fullness == Fullness::kNearly, 0, 0, false, false, fullness};
    return {weight >> kConnectedAt & kMost, weight >> kHoldersAt & kMost,
            weight >> kReceiversAt & kMost, (weight & kMoving) != 0,
            (weight & kPausing) != 0,       fullness};
  }

 private:
  static constexpr uint32_t kMoving = 1 << 4;
  static constexpr uint32_t kPausing = 1 << 5;
  static constexpr int kHoldersAt = 6;
  static constexpr int kReceiversAt = 14;
  static constexpr int kConnectedAt = 22;
  static constexpr uint32_t kMost = 255;
};

}  // namespace skein::routing
