// Reads a range of a node's retained messages or removals, to compare it with another node's.
//
// Purpose: all nodes read topics in one order, so a range means the same on each. A message's
// fingerprint is the same on each, too. Thread: confined to the shard. Limits: a read examines a
// bounded number of topics.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/shard/kernel/env.h"
#include "broker/shard/topology/retained_store.h"

namespace skein::shard::retained {

// A slice of messages ends at this size, or at ShardOptions::table_slice messages.
inline constexpr size_t kRetainedSliceBytes = size_t{256} << 10;

uint64_t FingerprintOf(const mqtt::Message& message);

class RangeReader {
 public:
  RangeReader(const Env* env, const RetainedRange& range);

  // Appends the next messages of the range, which may be none.
  RetainedReader::Result Read(std::vector<mqtt::MessagePtr>* out);

 private:
  const Env& env_;
  const RetainedBuckets buckets_;
  const std::string last_key_;  // empty: the range has no end
  const std::unique_ptr<RetainedReader> reader_;
};

}  // namespace skein::shard::retained
