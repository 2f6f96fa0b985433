// The large payloads on a node's disk, each once.
//
// Purpose: writes a payload in the commit of the first frame that names it, and deletes it in the
// first checkpoint at which nothing holds it. No count is stored: queue entries (PayloadUses),
// frames that are not applied yet and snapshots under way each have a replication::PayloadHold, and
// the holds are rebuilt at startup. So a payload that a crash or a truncated frame has left over is
// deleted at the next checkpoint. Owner: PartitionStates. Thread: Put() and DeleteUnheld() on the
// committer's thread, the rest on any. Life: Load(), the holds of all logs, then the first
// DeleteUnheld(). Limits: about 150 bytes of memory a payload. Errors: a failing read aborts the
// process.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "broker/base/mutex.h"
#include "broker/shard/replication/payloads.h"

namespace rocksdb {
class Snapshot;
class WriteBatch;
}  // namespace rocksdb

namespace skein::storage {

class Database;

class PayloadStore {
 public:
  explicit PayloadStore(Database* database) : database_(*database) {}

  absl::Status Load();

  // Keeps the payload from being deleted. The payload need not be stored yet.
  replication::PayloadHold Hold(const PayloadId& id);
  // Holds all payloads that a frame names. `frame` is the frame's value in the log.
  replication::PayloadHolds HoldAllOf(std::string_view frame);
  // See replication::Payloads::HoldAll().
  std::shared_ptr<const void> HoldReleased(session::PartitionId partition);
  // Releases a queue's hold. The hold lasts on while a result of HoldReleased(partition) is alive.
  void Release(session::PartitionId partition, replication::PayloadHold hold);

  // Appends the payload to a batch with a write-ahead log, unless it is stored. Returns the bytes
  // that it has appended.
  uint64_t Put(const replication::PayloadHold& hold, const LargePayloadPtr& payload,
               rocksdb::WriteBatch* batch);

  // Returns null if the payload is not stored. snapshot: null for the present state.
  LargePayloadPtr Read(const PayloadId& id, const rocksdb::Snapshot* snapshot) const;

  // Logs that a queued message is left out of a page, since a repair has dropped its payload.
  void ReportLost(const session::SessionKey& key, uint64_t sequence) const;

  bool AnyUnheld() const;
  // Appends the deletes of all payloads without a hold. `batch` must also have the rows of all
  // applied frames.
  void DeleteUnheld(rocksdb::WriteBatch* batch);
  // Returns true once when enough was deleted to make a compaction worthwhile.
  bool TakeCompactionDue();

 private:
  struct Entry {
    replication::PayloadHold hold;  // a new one is made only under the mutex
    uint64_t number = 0;            // the key of the payload's bytes; 0: not stored
  };

  Database& database_;
  mutable Mutex mutex_;
  absl::flat_hash_map<PayloadId, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<session::PartitionId, std::weak_ptr<replication::PayloadHolds>> released_
      ABSL_GUARDED_BY(mutex_);
  // Ascending numbers keep the bytes in the order of their arrival, which spares compactions.
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t stored_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t deleted_bytes_ ABSL_GUARDED_BY(mutex_) = 0;  // since the last compaction
};

// After a repair, before Load(): a payload whose bytes were dropped no longer counts as stored.
absl::Status ForgetLostPayloads(Database* database);

// The content of a key of StateKind::kPayload and its value. ParsePayloadPlace() returns nullopt if
// either is damaged.
struct PlacedPayload {
  PayloadId id;
  uint64_t number = 0;
};
std::optional<PlacedPayload> ParsePayloadPlace(std::string_view key, std::string_view value);

}  // namespace skein::storage
