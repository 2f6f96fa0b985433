// One partition, as seen by the shard that can own it.
//
// Purpose: holds the state of this shard's ownership, and aborts on a transition that the life
// cycle lacks. The partition owns the modules' in-memory data for it (PerPartition), and destroys
// that data when it leaves. Thread: confined to the shard.
//
//   kRemote -> kLoading -> kServing -> kEnding -> kSealed -> kOffered -> kDropping -> kRemote
//
// A hand-over that fails returns from kSealed or kOffered to kServing. Any state leads to kDropping
// when the partition's row names another owner. Without a coordinator a partition stays kServing.
// ClusterMap::Enter() changes the state, and nothing else says whether this shard serves it.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/base/check.h"
#include "broker/shard/topology/partition_set.h"

namespace skein::shard {

class Partition {
 public:
  enum State : uint8_t {
    kUnmanaged,  // another shard has it; or no coordinator moves it, and it is not loaded here
    kLoading,    // its sessions are being read from the store
    kServing,
    kEnding,    // a hand-over waits for connections and deliveries to end
    kSealed,    // nothing more is written; the next owner's copy catches up
    kOffered,   // the coordinator was asked to name the next owner
    kDropping,  // it has another owner, and its connections and sessions here are ending
    kRemote,    // another node owns it, or this node's log is not complete yet
    kBorrowed,  // another shard of this node serves it, and writes this shard's jobs to it
  };

  bool Is(State state) const { return state_ == state; }
  bool MayWrite() const { return state_ < kSealed; }

  void Enter(State next) {
    SKEIN_CHECK(MayEnter(next)) << "partition state " << int{state_} << " to " << int{next};
    state_ = next;
    if (next == kRemote || next == kUnmanaged) data_.clear();
  }

 private:
  template <class T>
  friend class PerPartition;

  struct Data {
    virtual ~Data() = default;
  };

  bool MayEnter(State next) const {
    if (next == kServing) return state_ == kLoading || state_ == kSealed || state_ == kOffered;
    if (next == kRemote) return state_ == kDropping || state_ == kUnmanaged;
    if (next == kBorrowed) return state_ == kUnmanaged;
    if (next == kUnmanaged) return state_ == kBorrowed;
    if (next == kLoading) return state_ == kRemote || state_ == kUnmanaged;
    return next == kDropping || next == state_ + 1;
  }

  State state_ = kUnmanaged;
  std::vector<std::unique_ptr<Data>> data_;  // one place for each PerPartition
};

class Partitions {
 public:
  explicit Partitions(size_t count) : all_(count) {}

  Partition& operator[](session::PartitionId id) { return all_[id]; }
  const Partition& operator[](session::PartitionId id) const { return all_[id]; }
  // Returns a place in each partition's data that no other module has.
  size_t AddPlace() { return places_++; }

 private:
  std::vector<Partition> all_;
  size_t places_ = 0;
};

// A module's T for each partition: a map whose values the partitions own.
template <class T>
class PerPartition {
 public:
  explicit PerPartition(Partitions& partitions)
      : partitions_(partitions), place_(partitions.AddPlace()) {}
  PerPartition(const PerPartition&) = delete;
  ~PerPartition() {
    ids_.ForEach([this](session::PartitionId id) { Erase(id); });
  }

  // Makes the value if the partition has none.
  T& operator[](session::PartitionId id) {
    if (!ids_.Has(id)) {
      auto& data = partitions_[id].data_;
      if (data.size() <= place_) data.resize(place_ + 1);
      data[place_] = std::make_unique<Value>(&ids_, id);
    }
    return *Find(id);
  }
  // Returns null if the partition has no value.
  T* Find(session::PartitionId id) const {
    return ids_.Has(id) ? &static_cast<Value&>(*partitions_[id].data_[place_]).value : nullptr;
  }
  void Erase(session::PartitionId id) {
    if (ids_.Has(id)) partitions_[id].data_[place_].reset();
  }
  bool empty() const { return ids_.empty(); }
  const PartitionSet& ids() const { return ids_; }
  // Calls visit(id, value) in ascending order. `visit` may add and erase values.
  template <class Visit>
  void ForEach(Visit visit) const {
    PartitionSet(ids_).ForEach([&](session::PartitionId id) {
      if (T* const value = Find(id)) visit(id, *value);
    });
  }

 private:
  struct Value final : Partition::Data {
    Value(PartitionSet* set, session::PartitionId partition) : ids(*set), id(partition) {
      ids.Add(id);
    }
    ~Value() override { ids.Remove(id); }

    PartitionSet& ids;
    const session::PartitionId id;
    T value{};
  };

  Partitions& partitions_;
  const size_t place_;
  PartitionSet ids_;
};

}  // namespace skein::shard
