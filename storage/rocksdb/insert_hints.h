// Lets RocksDB append to a partition's log without searching its write buffer.
//
// Purpose: RocksDB remembers the last insertion for each prefix that this class names. But
// RocksDB 7.8 applies the same hint to range deletions, which are in another skip list, and then
// loses keys (github.com/facebook/rocksdb/issues/5118). So hints are on only during Write(), and
// only for a batch without a range deletion. Owner: Database. Thread: the database's one writer.
// Limits: one hint for each partition and write buffer.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/write_batch.h>

#include "storage/rocksdb/keys.h"

namespace skein::storage {

class InsertHints final : public rocksdb::SliceTransform {
 public:
  rocksdb::Status Write(rocksdb::DB* db, const rocksdb::WriteOptions& options,
                        rocksdb::WriteBatch* batch) {
    on_ = !batch->HasDeleteRange();
    rocksdb::Status status = db->Write(options, batch);
    on_ = false;
    return status;
  }

  const char* Name() const override { return "skein.InsertHints"; }
  bool InDomain(const rocksdb::Slice& key) const override {
    return on_ && key.size() >= kPartitionSize;
  }
  rocksdb::Slice Transform(const rocksdb::Slice& key) const override {
    return {key.data(), kPartitionSize};
  }

 private:
  bool on_ = false;
};

}  // namespace skein::storage
