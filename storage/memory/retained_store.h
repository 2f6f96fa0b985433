// Retained messages in memory: the twin of the port that needs no disk.
//
// Purpose: broker/shard/topology/retained_store.h over a std::map in the key order of
// broker/routing/retained_scan.h. Nothing survives the process.
// Thread: all methods on any thread; one mutex, held for at most kMaxSteps steps of a read.
// Limits: as the port says; Limits give them. A message counts with Message::cost().
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/log/stamped_retained_store.h"

namespace skein::storage {

class MemoryRetainedStore : public StampedRetainedStore {
 public:
  // Topics one Read() examines.
  static constexpr size_t kMaxSteps = 512;

  explicit MemoryRetainedStore(const Limits& limits);

  // Never wakes: no read is ever pending.
  std::unique_ptr<shard::RetainedReader> Open(std::string_view topic_filter,
                                              std::function<void()> wake) override;
  bool Sweep(TimeMs now, size_t max_steps) override;
  std::vector<shard::RetainedWrite> TakeLastWrites() override;

 private:
  class Reader;
  using Messages = std::map<std::string, mqtt::MessagePtr, std::less<>>;

  std::optional<RetainedStamp> FindStamp(const std::string& key) const override
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  RetainedCharge ChargeOf(const std::string& key) const override
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  PutResult Store(const std::string& key, const mqtt::MessagePtr& message,
                  RetainedRoom::Source source, mqtt::MessagePtr* replaced) override
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  PutResult Remove(const std::string& key, std::optional<TimeMs> tombstone,
                   mqtt::MessagePtr* replaced) override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Makes the entry hold `message`, or drops the entry when it is null; returns what it held.
  mqtt::MessagePtr Replace(Messages::iterator entry, mqtt::MessagePtr message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Messages messages_ ABSL_GUARDED_BY(mutex_);
  // Those with an expiry, by when they expire; the views are keys of messages_.
  std::set<std::pair<TimeMs, std::string_view>> expiries_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::storage
