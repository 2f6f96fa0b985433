// The users who hold most of one resource of the node.
//
// Purpose: at the resource's bound the heavy users are limited, and the others are spared
// (docs/adr/0022). If no user holds much, all are limited alike. Owner and thread: Quota, confined
// to the shard. Limits: the list is as old as the last weighing.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/base/types.h"
#include "broker/shard/topology/holdings.h"

namespace skein::shard {

class HeavyUsers {
 public:
  // The longest time for which users are spared while a weighing is awaited.
  static constexpr TimeMs kWeighingMs = 2'000;
  // Memory that a user has given up takes a moment to return to the system.
  static constexpr TimeMs kLingerMs = 5'000;

  // Call when the resource has just become short, because the last weighing is too old.
  void AwaitWeighing(TimeMs now);
  bool awaits_weighing() const { return spared_until_ != 0; }
  // tally: of the whole node. bound: the node's.
  void Set(const Tally& tally, uint64_t bound, TimeMs now);

  bool SparesAnybody(TimeMs now) const { return !heavy_.empty() || now < spared_until_; }
  bool Spares(std::string_view user, TimeMs now) const;

 private:
  std::vector<UserKey> heavy_;
  TimeMs heavy_at_ = 0;
  TimeMs spared_until_ = 0;
};

}  // namespace skein::shard
