// Retained messages on disk.
//
// Purpose: broker/shard/topology/retained_store.h over the family "retained". The keys that have a
// message are also in memory, in the order of broker/routing/retained_scan.h. A wildcard filter is
// answered by seeks among those, so a read never meets a removal or a deleted row.
//
// Who writes. Put() changes memory only: the index, which says what exists, and the overlay, which
// holds what the database does not have yet. The shard then appends the change to its batch, and
// the committer takes what the overlay holds by then into the write: Collect(), the write with WAL,
// Written(). Nobody else writes the family, so what is on disk follows the order of the Put()s.
//
// Who reads. A reader is served from the overlay and the block cache on its own thread; when that
// is not enough a thread of the store reads on and wakes the asker. What was read may be replaced
// before it is handed on: the index says so, as each entry carries the number of its last change.
//
// Owner: cmd/. Thread: Put(), Open(), Sweep(), stats() on any; Collect(), CollectExpired(),
// Written() on the committer's. Life: the database outlives this object, this object its readers.
// Limits: Limits::max_retained_*; 56 to 112 bytes of memory a topic, its entry in PackedKeys, and
// the topic once more if its message expires; the overlay holds what is not committed yet. Errors:
// damaged data or a failing read ends the process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/routing/retained_scan.h"
#include "storage/log/last_writes.h"
#include "storage/log/stamped_retained_store.h"
#include "storage/rocksdb/divided_map.h"
#include "storage/rocksdb/packed_keys.h"

namespace rocksdb {
class WriteBatch;
}

namespace skein::storage {

class Database;
class RetainedPrefetcher;

class RocksRetainedStore : public StampedRetainedStore {
 public:
  // Expired messages one Collect() deletes besides its own.
  static constexpr size_t kExpiredAtOnce = 64;

  // Reads the family once to build the index. An error: a value is damaged.
  static absl::StatusOr<std::unique_ptr<RocksRetainedStore>> Create(Database* database,
                                                                    const Limits& limits);
  ~RocksRetainedStore() override;

  std::unique_ptr<shard::RetainedReader> Open(std::string_view topic_filter,
                                              std::function<void()> wake) override;
  bool Sweep(TimeMs now, size_t max_steps) override;
  std::vector<shard::RetainedWrite> TakeLastWrites() override;

  // Appends what is retained under the topic now, unless the database has it.
  void Collect(std::string_view topic, rocksdb::WriteBatch* batch);
  // Appends deletes of up to `max` expired messages.
  void CollectExpired(size_t max, rocksdb::WriteBatch* batch);
  // All that was collected so far has been written.
  void Written();

  // --- for its readers

  // The next keys that have a message and match a scan.
  struct Matches {
    uint64_t version = 0;  // of the newest change that is seen
    // Ascending. A null message: it is in the database.
    std::vector<std::pair<std::string, mqtt::MessagePtr>> entries;
    std::optional<std::string> next;  // the first key that was not examined
    size_t examined = 0;
  };
  // Stops at the bounds of a RetainedChunk.
  Matches MatchesFrom(std::string_view key, const routing::RetainedScan& scan) const;

  enum class Currency : uint8_t {
    kCurrent,
    kReplaced,  // and not in memory any more, unless *message was set
    kGone,
  };
  // Is this still what is retained, if it was when `version` was the newest change?
  Currency Check(uint64_t version, mqtt::MessagePtr* message) const;

  // Something is retained under exactly this topic.
  bool Exists(std::string_view topic) const;

 private:
  struct Entry {
    RetainedCharge charge;
    uint32_t tie = 0;  // with `time` its RetainedStamp
    TimeMs time = 0;
    uint64_t version = 0;  // of the last change
    TimeMs expires_at = kNever;
  };
  struct Change {
    mqtt::MessagePtr message;  // null: removed
    uint64_t version = 0;
    uint64_t collected = 0;  // the version that was put into a batch
  };
  using Overlay = std::map<std::string, Change, std::less<>>;

  RocksRetainedStore(Database* database, const Limits& limits);

  absl::Status Load();
  std::optional<RetainedStamp> FindStamp(const std::string& key) const override
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  RetainedCharge ChargeOf(const std::string& key) const override
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  PutResult Store(const std::string& key, const mqtt::MessagePtr& message,
                  RetainedRoom::Source source, mqtt::MessagePtr* replaced) override
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  PutResult Remove(const std::string& key, std::optional<TimeMs> tombstone,
                   mqtt::MessagePtr* replaced) override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SetTombstone(std::string_view key, TimeMs stamp) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  uint64_t Hash(std::string_view key) const;
  void Insert(std::string_view key, uint64_t hash, const mqtt::Message& message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Forget(std::string_view key, const Entry& entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool CollectChange(std::string_view key, rocksdb::WriteBatch* batch)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CollectSomeExpired(size_t max, rocksdb::WriteBatch* batch)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Database* const database_;
  const uint64_t seed_;  // so that nobody can make topics collide in the index

  DividedMap<Entry> index_ ABSL_GUARDED_BY(mutex_);  // by hash of the key
  PackedKeys keys_ ABSL_GUARDED_BY(mutex_);          // those of index_
  Overlay overlay_ ABSL_GUARDED_BY(mutex_);
  // Keys of those with an expiry, by when they expire.
  std::set<std::pair<TimeMs, std::string>> expiries_ ABSL_GUARDED_BY(mutex_);
  // Keys of expired messages that are to be deleted from the database.
  std::vector<std::string> expired_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::pair<std::string, uint64_t>> collected_ ABSL_GUARDED_BY(mutex_);
  uint64_t version_ ABSL_GUARDED_BY(mutex_) = 0;
  LastWrites loaded_ ABSL_GUARDED_BY(mutex_);

  std::unique_ptr<RetainedPrefetcher> prefetcher_;
};

}  // namespace skein::storage
