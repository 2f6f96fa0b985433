// A part's own data for each connection.
//
// Purpose: keeps a feature's fields out of Connection. A new connection in a slot finds a new
// value. Thread: confined to the shard. Limits: one value for each slot up to the highest one that
// was used, and no memory while the feature is unused.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/shard/kernel/connection.h"

namespace skein::shard {

template <class T>
class PerConnection {
 public:
  // Makes the value if the connection has none.
  T& operator[](const Connection& connection) {
    if (slots_.size() <= connection.slot) slots_.resize(connection.slot + size_t{1});
    Slot& slot = slots_[connection.slot];
    if (slot.generation != connection.generation) slot = {connection.generation};
    return slot.value;
  }
  // Returns T() if the connection has no value.
  const T& Of(const Connection& connection) const {
    const bool has = connection.slot < slots_.size() &&
                     slots_[connection.slot].generation == connection.generation;
    return has ? slots_[connection.slot].value : none_;
  }
  bool unused() const { return slots_.empty(); }

 private:
  struct Slot {
    uint32_t generation = 0;
    T value = {};
  };

  std::vector<Slot> slots_;
  const T none_ = {};
};

}  // namespace skein::shard
