// The keys of the last retained writes.
//
// Purpose: after a node's failure, its durable subscribers may lack these values (docs/adr/0067).
// Thread: that of its store's mutex. Limits: RetainedStore::kRecentMs and kMostBytes; beyond them
// the oldest write is forgotten.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <string>
#include <utility>

#include "broker/shard/topology/retained_store.h"

namespace skein::storage {

class RecentWrites {
 public:
  static constexpr size_t kMostBytes = size_t{8} << 20;

  struct Write {
    TimeMs at = 0;
    Qos qos = Qos::kAtMostOnce;
    std::string key;

    size_t bytes() const { return sizeof(Write) + key.size(); }
    bool IsLongBefore(const Write& other) const {
      return at + shard::RetainedStore::kRecentMs < other.at;
    }
  };

  // The old values that a comparison brings push out no recent write.
  void Add(Write write) {
    if (!writes_.empty() && write.IsLongBefore(writes_.back())) return;
    bytes_ += write.bytes();
    writes_.push_back(std::move(write));
    for (; bytes_ > kMostBytes || writes_.front().IsLongBefore(writes_.back());
         writes_.pop_front()) {
      bytes_ -= writes_.front().bytes();
      forgotten_until_ = std::max(forgotten_until_, writes_.front().at);
    }
  }

  // In the order in which they were added.
  const std::deque<Write>& writes() const { return writes_; }
  // The time of the newest write that is not among them any more.
  TimeMs forgotten_until() const { return forgotten_until_; }

 private:
  std::deque<Write> writes_;
  size_t bytes_ = 0;
  TimeMs forgotten_until_ = 0;
};

}  // namespace skein::storage
