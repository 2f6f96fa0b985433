// The newest retained writes among those that a store reads, in whatever order.
//
// Purpose: see RetainedStore::TakeLastWrites(). Thread: its owner's. Limits:
// RetainedStore::kLastWritesBytes; beyond them the oldest write is forgotten.
#pragma once

#include <cstddef>
#include <vector>

#include "broker/mqtt/message.h"
#include "broker/shard/topology/retained_store.h"

namespace skein::storage {

class LastWrites {
 public:
  // A message without a payload is a removal.
  void Add(const mqtt::Message& message);
  // Returns the oldest first, and keeps none.
  std::vector<shard::RetainedWrite> Take();

 private:
  std::vector<shard::RetainedWrite> heap_;  // the oldest is at the front
  size_t bytes_ = 0;
};

}  // namespace skein::storage
