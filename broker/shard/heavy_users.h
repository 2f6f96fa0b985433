// The users who hold most of one resource of the node.
//
// Purpose: at the resource's bound these give way, and the others go on (docs/adr/0040). Where no
// user holds much, all give way alike. Owner and thread: Quota, confined to the shard.
// Limits: it is as old as the last weighing.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/base/types.h"
#include "broker/topology/holdings.h"

namespace skein::shard {

class HeavyUsers {
 public:
  // Everybody is spared for so long at most, while the users are being weighed.
  static constexpr TimeMs kWeighingMs = 2'000;
  // Memory that a user has given up takes a moment to return to the system.
  static constexpr TimeMs kLingerMs = 5'000;

  // The resource has just become short: what was known is too old.
  void AwaitWeighing(TimeMs now);
  bool awaits_weighing() const { return spared_until_ != 0; }
  // tally: of the whole node. bound: the node's.
  void Set(const Tally& tally, uint64_t bound, TimeMs now);

  // Some user need not give way.
  bool SparesAnybody(TimeMs now) const { return !heavy_.empty() || now < spared_until_; }
  bool Spares(std::string_view user, TimeMs now) const;

 private:
  std::vector<UserKey> heavy_;
  TimeMs heavy_at_ = 0;
  TimeMs spared_until_ = 0;
};

}  // namespace skein::shard
