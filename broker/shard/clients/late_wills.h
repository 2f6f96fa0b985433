// The claims whose wills are late, and wait for news of their clients' next connections.
//
// Purpose: such a will leaves after its time, and after a complete roll call (docs/adr/0025). The
// will itself stays with its ClaimEntry. Thread: confined to the shard. Limits: one for each entry.
#pragma once

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/partition.h"

namespace skein::shard::clients {

class LateWills {
 public:
  static constexpr TimeMs kWaitMs = 250;

  struct Will {
    session::PartitionId partition = 0;
    std::string client_id;
    ClaimId id = 0;
    TimeMs until = 0;
  };

  explicit LateWills(Partitions* partitions) : wills_(*partitions) {}

  void Add(Will will) {
    next_at_ = std::min(next_at_, will.until);
    std::deque<Will>& wills = wills_[will.partition];
    wills.push_back(std::move(will));
  }
  bool Has(session::PartitionId partition) const { return wills_.ids().Has(partition); }
  void Erase(session::PartitionId partition) { wills_.Erase(partition); }
  TimeMs next_at() const { return next_at_; }

  template <class AllCalled>
  std::vector<Will> TakeDue(TimeMs now, AllCalled all_called) {
    std::vector<Will> due;
    next_at_ = kNever;
    wills_.ForEach([&](session::PartitionId partition, std::deque<Will>& wills) {
      const bool called = all_called(partition);
      for (; called && !wills.empty() && wills.front().until <= now; wills.pop_front())
        due.push_back(std::move(wills.front()));
      if (wills.empty()) return wills_.Erase(partition);
      next_at_ = std::min(next_at_, called ? wills.front().until : now + kWaitMs);
    });
    return due;
  }

 private:
  PerPartition<std::deque<Will>> wills_;
  TimeMs next_at_ = kNever;
};

}  // namespace skein::shard::clients
