// The outbox of a node of 43dda70, on its way into a cluster with copies.
//
// Purpose: that release kept a node's outbox in the log of a partition, whichever node owned it.
// Now the owner's log of a partition overwrites that log on all other nodes. So the messages wait
// in <data_dir>/inherited-outbox until the node owns a partition (docs/internals/formats.md).
// Thread: any, one at a time; all functions wait for the disk. Limits: a file holds about
// kOutboxPageBytes. Errors: they name the file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/session/store.h"
#include "storage/rocksdb/store.h"

namespace skein::cluster {

inline constexpr uint64_t kOutboxPageBytes = uint64_t{4} << 20;

// Moves the outbox from the store, which no shard uses, into files; it can be repeated after a
// crash. Returns the partitions in which clients have sessions.
absl::StatusOr<std::vector<session::PartitionId>> SetOutboxAside(storage::Store* store,
                                                                 const std::string& data_dir);

// Messages of one queue, in order.
struct OutboxPage {
  std::string file;
  session::PartitionId home = 0;  // the partition in which the queue was kept
  std::string queue;              // the queue's client id, which names the destination
  std::vector<session::StoredDelivery> messages;
};

// The oldest page; none: there are no more, and the folder is gone.
absl::StatusOr<std::optional<OutboxPage>> ReadOutboxPage(const std::string& data_dir);
// Call it only when the page's messages are durable elsewhere.
absl::Status RemoveOutboxPage(const OutboxPage& page);

}  // namespace skein::cluster
