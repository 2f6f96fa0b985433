// The last retained writes of a node.
//
// Purpose: after another node's failure, its durable subscribers may lack these values
// (docs/adr/0067). Thread: any. Limits: kKeptMs and kMostBytes; beyond them the oldest write is
// forgotten.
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

namespace skein::shard {

class RecentWrites {
 public:
  static constexpr TimeMs kKeptMs = 15'000;
  static constexpr size_t kMostBytes = size_t{8} << 20;

  // How a value has reached the node.
  struct Source {
    uint64_t dedup_id = 0;  // of its publish, if that has one
    // Its publisher's node, if that holds it for a partition which is not served.
    NodeNumber held_by = kNoNode;
    bool published = true;  // false: it is retained without being delivered
  };
  struct Write {
    TimeMs at = 0;
    Source source = {};
    uint32_t client_hash = 0;
    Qos qos = Qos::kAtMostOnce;
    bool contested = false;  // another client has written the topic, too. Set by Since().
  };
  struct Topics {
    std::map<std::string, Write> last;
    bool whole = true;  // false: kMostBytes has pushed out such a write
  };

  // Also for a message that a newer one has kept out of the store.
  void Add(const mqtt::Message& message, Source source);
  // Returns the last write of each topic that was set or removed since that time.
  Topics Since(TimeMs since) const;

 private:
  struct Entry {
    std::string topic;
    Write write;

    size_t bytes() const { return sizeof(Entry) + topic.size(); }
  };

  mutable Mutex mutex_;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(mutex_);  // in the order in which they were added
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs forgotten_until_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace skein::shard
