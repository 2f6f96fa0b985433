// How far a shard has come with owning a partition.
//
// Purpose: names the phases, says in which of them the shard may write to the partition's log, and
// aborts on a change that the life cycle does not have. Thread: confined to the shard.
//
//   kRemote -> kLoading -> kServing -> kEnding -> kSealed -> kOffered
//
// A hand-over that fails returns from kSealed or kOffered to kServing. Any phase ends in kRemote
// when the partition's row names another owner.
#pragma once

#include <cstdint>

#include "broker/base/check.h"

namespace skein::shard {

class PartitionPhase {
 public:
  enum Value : uint8_t {
    kUnmanaged,  // the cluster has no coordinator, or another shard of this node has the partition
    kRemote,     // another node owns it, or this node's log is not complete yet
    kLoading,    // its sessions are being read from the store
    kServing,
    kEnding,   // a hand-over waits for connections and deliveries to end
    kSealed,   // nothing more is written; the next owner's copy catches up
    kOffered,  // the coordinator was asked to name the next owner
  };

  bool Is(Value value) const { return value_ == value; }
  bool MayWrite() const { return value_ != kRemote && value_ < kSealed; }

  void Enter(Value next) {
    SKEIN_CHECK(MayEnter(next)) << "partition phase " << int{value_} << " to " << int{next};
    value_ = next;
  }

 private:
  bool MayEnter(Value next) const {
    switch (next) {
      case kUnmanaged:
        return false;
      case kRemote:
        return true;
      case kLoading:
        return value_ == kRemote;
      case kServing:
        return value_ == kLoading || value_ == kSealed || value_ == kOffered;
      case kEnding:
        return value_ == kServing;
      case kSealed:
        return value_ == kEnding;
      case kOffered:
        return value_ == kSealed;
    }
    return false;
  }

  Value value_ = kUnmanaged;
};

}  // namespace skein::shard
