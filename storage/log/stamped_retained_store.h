// The rules of a retained store that do not depend on where its messages are.
//
// Purpose: decides by RetainedStamp which write of a topic wins, and holds the removals, the digest
// and the bounds. A subclass keeps the messages, by their encoded keys. Thread: any; one mutex.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/base/mutex.h"
#include "broker/shard/topology/retained_store.h"
#include "storage/log/retained_room.h"
#include "storage/log/retained_stamp.h"
#include "storage/log/retained_sums.h"
#include "storage/log/tombstones.h"

namespace skein::storage {

class StampedRetainedStore : public shard::RetainedStore {
 public:
  PutResult Put(const mqtt::MessagePtr& message) override;
  PutResult PutLatest(mqtt::MessagePtr* message) override;
  PutResult Merge(const mqtt::MessagePtr& message, TimeMs now) override;
  void RememberExpired() override;
  bool Holds(const mqtt::Message& message) const override;
  TimeMs WrittenAt(std::string_view topic) const override;
  TimeMs RemovedBy(std::string_view topic) const override;
  std::unique_ptr<shard::RetainedReader> OpenRemovals() const override;
  shard::RetainedDigest Digest(TimeMs now) override;
  Stats stats() const override;
  void SetLimits(const Limits& limits) override;
  uint64_t BytesOf(std::string_view holder) const override;
  bool WouldExceed(const mqtt::Message& message, uint64_t bytes) const override;

 protected:
  explicit StampedRetainedStore(const Limits& limits) : room_(limits) {}

  // Returns nothing if no message is retained under the key.
  virtual std::optional<RetainedStamp> FindStamp(const std::string& key) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) = 0;
  // Returns a charge of 0 bytes then.
  virtual RetainedCharge ChargeOf(const std::string& key) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) = 0;
  // Both put the previous message into *replaced, so that it is freed after the lock.
  virtual PutResult Store(const std::string& key, const mqtt::MessagePtr& message,
                          RetainedRoom::Source source, mqtt::MessagePtr* replaced)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) = 0;
  virtual PutResult Remove(const std::string& key, std::optional<TimeMs> tombstone,
                           mqtt::MessagePtr* replaced) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) = 0;
  // Of the last write or removal.
  RetainedStamp StampOf(const std::string& key) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  RetainedSums sums_ ABSL_GUARDED_BY(mutex_);  // of messages and removals
  Tombstones tombstones_ ABSL_GUARDED_BY(mutex_){&sums_};
  RetainedRoom room_ ABSL_GUARDED_BY(mutex_);
  bool remembers_expired_ ABSL_GUARDED_BY(mutex_) = false;

 private:
  class RemovalReader;

  PutResult StoreStamped(const std::string& key, const mqtt::MessagePtr& message,
                         RetainedRoom::Source source, mqtt::MessagePtr* replaced)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
};

}  // namespace skein::storage
