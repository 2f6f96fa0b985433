// Reads pages of queues from one snapshot of the database.
//
// Purpose: the messages of a queue in ascending order, with the bodies they share, at a cost that
// depends on the page and not on the queue. The pages share an iterator, since making one costs
// more than reading a short queue. Thread: confined. Life: short, since it keeps the snapshot.
#pragma once

#include <memory>

#include <rocksdb/iterator.h>
#include <rocksdb/snapshot.h>

#include "absl/status/status.h"
#include "broker/session/store.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/session_row.h"

namespace skein::storage {

class Database;
class PayloadStore;

class QueueSnapshot {
 public:
  QueueSnapshot(Database* database, const PayloadStore* payloads);
  QueueSnapshot(const QueueSnapshot&) = delete;
  QueueSnapshot& operator=(const QueueSnapshot&) = delete;
  ~QueueSnapshot() = default;

  const rocksdb::Snapshot* snapshot() { return snapshot_.snapshot(); }

  // `queue` says what is queued and what was sent, as of the snapshot or a little earlier. Fills
  // entries, next and end of *page.
  absl::Status ReadPage(const QueueOutline& queue, const session::QueueRead& request,
                        session::QueuePage* page);

 private:
  class PageReader;

  // The caller has to seek. The iterator ends before `end`.
  rocksdb::Iterator* IteratorUpTo(const Key& end);

  Database* const database_;
  const PayloadStore& payloads_;
  rocksdb::ManagedSnapshot snapshot_;
  Key end_{};
  rocksdb::Slice bound_;  // of end_; RocksDB reads it anew at each seek
  std::unique_ptr<rocksdb::Iterator> iterator_;
};

}  // namespace skein::storage
