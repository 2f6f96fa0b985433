// A node's retained messages and the removals it remembers, in numbers to compare nodes by.
//
// Purpose: topics are divided into buckets (routing::RetainedBucket()); two nodes that have the
// same in a bucket have the same number there. A message that expires, and a removal that is a day
// old, leave the digest at a full minute before that: at the same as_of on every node, and before
// any of them drops it. Thread: a value.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <string>

#include "broker/base/types.h"
#include "broker/routing/retained_scan.h"

namespace skein::shard {

using RetainedBuckets = std::bitset<routing::kRetainedBuckets>;

struct RetainedDigest {
  static constexpr TimeMs kStepMs = 60'000;

  TimeMs as_of = 0;  // a multiple of kStepMs; digests of another time cannot be compared
  std::array<uint64_t, routing::kRetainedBuckets> buckets{};

  bool empty() const { return DifferenceTo({}).none(); }
  RetainedBuckets DifferenceTo(const RetainedDigest& other) const {
    RetainedBuckets differ;
    for (size_t bucket = 0; bucket < buckets.size(); ++bucket)
      differ[bucket] = buckets[bucket] != other.buckets[bucket];
    return differ;
  }
};

// The messages, or the removals, of some buckets between two topics.
struct RetainedRange {
  bool removals = false;
  RetainedBuckets buckets;
  std::string after = {};  // empty: from the first topic
  std::string until = {};  // inclusive; empty: to the last topic
};

}  // namespace skein::shard
