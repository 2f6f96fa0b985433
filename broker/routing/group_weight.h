// What the route of a shared group says about the members at one destination.
//
// Purpose: the one encoding of that route's weight. Usually it is 2 for each connected member, 1 if
// all are offline, or the mark of full queues (fullness.h). A group that keeps its order also says
// where its backlog is, so that newer messages are queued behind the backlog. Such a weight has the
// fullness in its lowest four bits. The highest bit marks a weight with flags: an even one has only
// `stored`. Thread: pure. Limits: in an odd weight each count is capped at 255; with flags, holders
// and receivers at 63.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "broker/routing/fullness.h"

namespace skein::routing {

struct GroupWeight {
  static constexpr uint32_t kHasFlags = uint32_t{1} << 31;

  uint32_t connected = 0;
  uint32_t holders = 0;                 // members with a backlog that has to move, or is moving
  uint32_t receivers = 0;               // members that went offline while a backlog was moving
  bool moving = false;                  // a holder's backlog is moving
  bool pausing = false;                 // new messages have to wait until that move ends
  Fullness fullness = Fullness::kNone;  // of the declared queue, else of the member with most room
  // The flags. A worker is a member with QoS 1 or 2.
  bool stored = false;    // a worker is durable, so the whole group's jobs stay on disk
  bool declared = false;  // the group's declared queue is here
  bool lagging = false;   // workers are connected, and all of them lag
  bool watching = false;  // members are connected, and none of them is a worker
  bool deserted = false;  // stored, and no worker has been connected here for qos0_after

  bool has_backlog() const { return holders + receivers > 0; }
  bool has_connected_worker() const { return connected > 0 && !watching; }
  bool has_only_qos0() const { return connected > 0 && watching; }

  // Returns the route's weight. The destination must have at least one member.
  uint32_t Encode() const {
    if (stored || declared || lagging || watching) return EncodeWithFlags();
    if (!has_backlog())
      return fullness == Fullness::kNone && connected > 0 ? 2 * connected : WeightOf(fullness);
    return WeightOf(fullness) | (moving ? kMoving : 0) | (pausing ? kPausing : 0) |
           std::min(holders, kMost) << kHoldersAt | std::min(receivers, kMost) << kReceiversAt |
           std::min(connected, kMost) << kConnectedAt;
  }

  static GroupWeight Decode(uint32_t weight) {
    if (weight % 2 == 0)
      return {.connected = weight % kHasFlags / 2, .stored = weight >= kHasFlags};
    if (weight >= kHasFlags) return DecodeWithFlags(weight);
    const Fullness fullness = FullnessOf(weight);
    // Only the queue of a connected client throttles.
    if (weight < kMoving) return {fullness == Fullness::kNearly, 0, 0, false, false, fullness};
    return {weight >> kConnectedAt & kMost, weight >> kHoldersAt & kMost,
            weight >> kReceiversAt & kMost, (weight & kMoving) != 0,
            (weight & kPausing) != 0,       fullness};
  }

 private:
  uint32_t EncodeWithFlags() const {
    const bool usual = !declared && !lagging && !watching && !has_backlog();
    if (usual && fullness == Fullness::kNone && connected > 0) return kHasFlags | 2 * connected;
    return kHasFlags | WeightOf(fullness) | (moving ? kMoving : 0) | (pausing ? kPausing : 0) |
           (stored ? kStored : 0) | (declared ? kDeclared : 0) |
           (lagging || deserted ? kLagging : 0) | (watching ? kWatching : 0) |
           std::min(holders, kMostWithFlags) << kHoldersAt |
           std::min(receivers, kMostWithFlags) << kReceiversAt |
           std::min(connected, kMost) << kConnectedAt;
  }

  static GroupWeight DecodeWithFlags(uint32_t weight) {
    GroupWeight decoded{.connected = weight >> kConnectedAt & kMost,
                        .holders = weight >> kHoldersAt & kMostWithFlags,
                        .receivers = weight >> kReceiversAt & kMostWithFlags,
                        .moving = (weight & kMoving) != 0,
                        .pausing = (weight & kPausing) != 0,
                        .fullness = FullnessOf(weight),
                        .stored = (weight & kStored) != 0,
                        .declared = (weight & kDeclared) != 0,
                        .lagging = (weight & kLagging) != 0,
                        .watching = (weight & kWatching) != 0};
    // Only a connected worker can lag, so the two flags share a bit.
    if (!decoded.has_connected_worker()) std::swap(decoded.lagging, decoded.deserted);
    return decoded;
  }

  static constexpr uint32_t kMoving = 1 << 4;
  static constexpr uint32_t kPausing = 1 << 5;
  static constexpr int kHoldersAt = 6;
  static constexpr int kReceiversAt = 14;
  static constexpr int kConnectedAt = 22;
  static constexpr uint32_t kMost = 255;
  // The flags take the highest two bits of holders and of receivers.
  static constexpr uint32_t kMostWithFlags = 63;
  static constexpr uint32_t kStored = 1 << 12;
  static constexpr uint32_t kDeclared = 1 << 13;
  static constexpr uint32_t kLagging = 1 << 20;
  static constexpr uint32_t kWatching = 1 << 21;
};

// What the weights of all destinations say about a group.
struct GroupTraits {
  bool stored = false;
  bool declared = false;
  bool backlog = false;
  bool awaits_worker = false;  // a destination with a durable worker is not deserted
  uint32_t workers = 0;        // connected members at the destinations that have a connected worker

  template <class Shares>
  static GroupTraits Of(const Shares& shares) {
    GroupTraits traits;
    for (const auto& share : shares)
      traits.Add(GroupWeight::Decode(share.weight));
    return traits;
  }
  void Add(const GroupWeight& weight) {
    stored |= weight.stored;
    declared |= weight.declared;
    backlog |= weight.has_backlog();
    awaits_worker |= weight.stored && !weight.deserted;
    workers += weight.watching ? 0 : weight.connected;
  }

  bool has_worker() const { return stored || workers > 0; }
  bool deserted() const { return stored && workers == 0 && !declared && !awaits_worker; }
  // Returns true if a job that has to wait may do so at this destination.
  bool WaitsAt(const GroupWeight& weight) const {
    if (backlog) return weight.has_backlog();
    if (declared) return weight.declared;
    return !stored || weight.stored || !weight.watching;
  }
};

}  // namespace skein::routing
