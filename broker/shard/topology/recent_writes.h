// The last retained writes of a node.
//
// Purpose: after a node's failure, its durable subscribers may lack these values (docs/adr/0058).
// Thread: any. Limits: kMostBytes; beyond them the oldest write is forgotten.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"
#include "broker/mqtt/message.h"
#include "broker/shard/replication/partition_row.h"
#include "broker/shard/topology/retained_store.h"

namespace skein::shard {

class RecentWrites {
 public:
  // A failure is noticed so soon that it concerns no older write.
  static constexpr TimeMs kRecentMs = 15'000;
  static constexpr size_t kMostBytes = RetainedStore::kLastWritesBytes;
  // A write has its publisher's time, and a failure has this node's.
  static constexpr TimeMs kClockMarginMs = 100;

  // How a value has reached the node.
  struct Source {
    NodeNumber peer = kNoNode;  // the publisher's node, unless it is this one or is unknown
    bool published = true;      // false: it is retained without being delivered
    uint64_t fingerprint = 0;   // of the peer's publish
  };
  struct Write {
    TimeMs at = 0;
    Source source = {};
    Qos qos = Qos::kAtMostOnce;
  };
  struct Topics {
    std::map<std::string, Write> last;
    bool whole = true;  // false: kMostBytes has pushed out such a write
  };

  // All parts of a publish have the same one.
  static uint64_t FingerprintOf(const mqtt::Message& publish);

  // Begins with the writes of the node's earlier processes. Only the first call acts. Returns the
  // time of their newest write.
  TimeMs Restore(RetainedStore* store);
  // Also for a message that a newer one has kept out of the store.
  void Add(const mqtt::Message& message, Source source);
  // For an older write that the node has learnt late. It pushes out no other.
  void AddIfRoom(const mqtt::Message& message, Source source);
  // Returns the last write of each topic that was set or removed since that time.
  Topics Since(TimeMs since) const;
  TimeMs last_at() const;

 private:
  struct Entry {
    std::string topic;
    Write write;

    size_t bytes() const { return sizeof(Entry) + topic.size(); }
  };

  void Append(Entry entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(mutex_);  // in the order in which they were added
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs forgotten_until_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs last_at_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs restored_until_ ABSL_GUARDED_BY(mutex_) = kNever;
};

}  // namespace skein::shard
