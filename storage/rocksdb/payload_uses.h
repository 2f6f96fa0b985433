// Which queued messages have which large payload.
//
// Purpose: holds a payload for each such message. Each use has a key in the state family, so that a
// start, a snapshot and a loaded session find the uses without reading any queue. The key is put
// with the queue entry, and deleted by the checkpoint whose row no longer lists the message. Owner:
// PartitionStates. Thread: any, under the lock of PartitionStates. Limits: about 40 bytes of memory
// a use.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/session_row.h"

namespace skein::storage::v1 {
class PayloadId;
}

namespace skein::storage {

// Parses the value that is stored under a use's key. Returns nullopt if it is damaged.
std::optional<PayloadId> ParsePayloadUse(std::string_view value);

class PayloadUses {
 public:
  PayloadUses(Database* database, PayloadStore* store, uint32_t partitions)
      : database_(*database), store_(*store), uses_(partitions) {}

  absl::Status Load(session::PartitionId partition);
  // Drops the partition's uses from memory, before its keys are replaced.
  void Forget(session::PartitionId partition);

  // Idempotent: a replay after a crash may add a use that is stored already.
  void Add(const session::SessionKey& key, uint64_t sequence, const v1::PayloadId& payload,
           rocksdb::WriteBatch* batch);
  // Releases the payloads of the messages from `first` to `last` that the queue no longer has.
  void Release(const session::SessionKey& key, const QueueOutline& queue, uint64_t first,
               uint64_t last) {
    if (!uses_[key.partition].empty()) ReleaseSome(key, queue, first, last);
  }

  // Appends the deletes of the keys of all released uses.
  void Write(rocksdb::WriteBatch* batch);

 private:
  void ReleaseSome(const session::SessionKey& key, const QueueOutline& queue, uint64_t first,
                   uint64_t last);

  Database& database_;
  PayloadStore& store_;
  std::vector<absl::btree_map<PayloadUse, replication::PayloadHold>> uses_;  // by partition
  std::vector<std::pair<session::PartitionId, PayloadUse>> released_;  // since the last Write()
};

}  // namespace skein::storage
