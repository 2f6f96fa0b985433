#include "storage/rocksdb/checked_db.h"

#include <utility>

#include <rocksdb/utilities/stackable_db.h>

#include "storage/rocksdb/watched_fs.h"

namespace skein::storage {
namespace {

class CheckedIterator final : public rocksdb::Iterator {
 public:
  CheckedIterator(rocksdb::DB* db, const rocksdb::ReadOptions& options,
                  rocksdb::ColumnFamilyHandle* family) {
    const ReadErrorScope scope(&error_);
    inner_.reset(db->NewIterator(options, family));
  }

  bool Valid() const override { return valid_; }
  rocksdb::Status status() const override { return error_; }
  rocksdb::Slice key() const override { return inner_->key(); }
  rocksdb::Slice value() const override { return inner_->value(); }
  const rocksdb::WideColumns& columns() const override { return inner_->columns(); }

  void SeekToFirst() override { Move(&Iterator::SeekToFirst); }
  void SeekToLast() override { Move(&Iterator::SeekToLast); }
  void Seek(const rocksdb::Slice& target) override { Move(&Iterator::Seek, target); }
  void SeekForPrev(const rocksdb::Slice& target) override { Move(&Iterator::SeekForPrev, target); }
  void Next() override { Move(&Iterator::Next); }
  void Prev() override { Move(&Iterator::Prev); }

 private:
  template <class Method, class... Target>
  void Move(Method method, const Target&... target) {
    if (!error_.ok()) return;
    const ReadErrorScope scope(&error_);
    (*inner_.*method)(target...);
    valid_ = error_.ok() && inner_->Valid();
    if (!valid_ && error_.ok()) error_ = inner_->status();
  }

  std::unique_ptr<rocksdb::Iterator> inner_;
  rocksdb::Status error_;
  bool valid_ = false;
};

class CheckedDb final : public rocksdb::StackableDB {
 public:
  explicit CheckedDb(std::unique_ptr<rocksdb::DB> db) : StackableDB(db.release()) {}

  using StackableDB::NewIterator;
  rocksdb::Iterator* NewIterator(const rocksdb::ReadOptions& wanted,
                                 rocksdb::ColumnFamilyHandle* family) override {
    rocksdb::ReadOptions options = wanted;
    // Only reads of one block can be checked. The kernel still reads ahead.
    if (kIteratorsLoseErrors) options.readahead_size = 0;
    // A block that is not cached makes no read that could be watched. RocksDB loses that status
    // only where it handles range deletions.
    if (options.read_tier == rocksdb::kBlockCacheTier) options.ignore_range_deletions = true;
    return new CheckedIterator(db_, options, family);
  }
};

}  // namespace

std::unique_ptr<rocksdb::DB> MakeCheckedDb(OpenedDb* opened) {
  return std::make_unique<CheckedDb>(std::unique_ptr<rocksdb::DB>(std::exchange(*opened, nullptr)));
}

}  // namespace skein::storage
