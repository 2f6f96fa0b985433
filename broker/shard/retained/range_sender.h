// Sends a peer the retained messages or removals of a range that the peer lacks.
//
// Purpose: answers one page of the peer's Comparison. Thread: confined to the first shard. Limits:
// after each slice it pauses until the peer asks for the next, so other mail never waits behind
// more.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>

#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/retained_range.h"

namespace skein::shard::retained {

class RangeSender : private Uses<Env, ClusterMap, Postbox> {
 public:
  RangeSender(Uses uses, ShardAddress to, const RetainedQuestion& page)
      : Uses(uses),
        to_(to),
        repair_(page.repair),
        reader_(&env_, page.range),
        unmatched_(page.fingerprints.begin(), page.fingerprints.end()) {}

  // Returns kPending while it waits for the disk or the peer.
  RetainedReader::Result Run();
  void BeginSlice() { messages_ = bytes_ = 0; }

 private:
  bool IsPaused() const;

  const ShardAddress to_;
  const bool repair_;
  RangeReader reader_;
  std::set<uint64_t> unmatched_;  // the peer's fingerprints that no message here has had so far
  size_t messages_ = 0;           // both of this slice
  size_t bytes_ = 0;
};

}  // namespace skein::shard::retained
