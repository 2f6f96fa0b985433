#include "storage/rocksdb/read_only_db.h"

#include <stdlib.h>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "rocksdb/comparator.h"
#include "rocksdb/utilities/stackable_db.h"
#include "rocksdb/utilities/write_batch_with_index.h"
#include "rocksdb/version.h"
#include "rocksdb/write_batch.h"
#include "storage/rocksdb/checked_db.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/wal_check.h"

namespace skein::storage {
namespace {

// Repeats a batch into another one.
class Copier : public rocksdb::WriteBatch::Handler {
 public:
  using Families = std::map<uint32_t, rocksdb::ColumnFamilyHandle*>;

  Copier(const Families& families, rocksdb::DB* db, rocksdb::WriteBatchWithIndex* to)
      : families_(families), db_(*db), to_(*to) {}

  rocksdb::Status PutCF(uint32_t id, const rocksdb::Slice& key,
                        const rocksdb::Slice& value) override {
    return to_.Put(families_.at(id), key, value);
  }
  rocksdb::Status DeleteCF(uint32_t id, const rocksdb::Slice& key) override {
    return to_.Delete(families_.at(id), key);
  }
  // The index takes no ranges.
  rocksdb::Status DeleteRangeCF(uint32_t id, const rocksdb::Slice& begin,
                                const rocksdb::Slice& end) override {
    std::vector<std::string> keys;
    const std::unique_ptr<rocksdb::Iterator> each(
        db_.NewIterator(rocksdb::ReadOptions(), families_.at(id)));
    for (each->Seek(begin); each->Valid() && each->key().compare(end) < 0; each->Next())
      keys.push_back(each->key().ToString());
    for (const std::string& key : keys)
      to_.Delete(families_.at(id), key);
    return each->status();
  }

 private:
  const Families& families_;
  rocksdb::DB& db_;
  rocksdb::WriteBatchWithIndex& to_;
};

// RocksDB 7.8 applies iterate_upper_bound to the database, but not to the changes above it.
class BoundedIterator final : public rocksdb::Iterator {
 public:
  // Takes `all`.
  BoundedIterator(rocksdb::Iterator* all, rocksdb::Slice end) : all_(all), end_(end) {}

  bool Valid() const override { return all_->Valid() && key().compare(end_) < 0; }
  void SeekToFirst() override { all_->SeekToFirst(); }
  void SeekToLast() override { SeekForPrev(end_); }
  void Seek(const rocksdb::Slice& target) override { all_->Seek(target); }
  void SeekForPrev(const rocksdb::Slice& target) override {
    all_->SeekForPrev(target);
    while (all_->Valid() && !Valid())
      all_->Prev();
  }
  void Next() override { all_->Next(); }
  void Prev() override { all_->Prev(); }
  rocksdb::Slice key() const override { return all_->key(); }
  rocksdb::Slice value() const override { return all_->value(); }
  rocksdb::Status status() const override { return all_->status(); }

 private:
  const std::unique_ptr<rocksdb::Iterator> all_;
  const rocksdb::Slice end_;
};

// A database that is read as usual, but whose writes stay in memory.
//
// Purpose: tools bring the state of somebody else's store up to the end of its logs without
// changing it. Owner: Database. Thread: confined. Limits: the memory of what is written. Supports
// what PartitionStates needs: Get, MultiGet of one family, iterators, batches without ranges; a
// snapshot is null, as nothing changes under a reader.
class OverlayDb : public rocksdb::StackableDB {
 public:
  OverlayDb(rocksdb::DB* base, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
            std::string scratch);
  ~OverlayDb() override;

  using StackableDB::Get;
  using StackableDB::MultiGet;
#if ROCKSDB_MAJOR >= 9  // all other forms end in these; the store has no timestamps
  rocksdb::Status Get(const rocksdb::ReadOptions& options, rocksdb::ColumnFamilyHandle* family,
                      const rocksdb::Slice& key, rocksdb::PinnableSlice* value,
                      std::string* /*timestamp*/) override {
    return changes_.GetFromBatchAndDB(db_, options, family, key, value);
  }
  void MultiGet(const rocksdb::ReadOptions& options, size_t count,
                rocksdb::ColumnFamilyHandle** families, const rocksdb::Slice* keys,
                rocksdb::PinnableSlice* values, std::string* /*timestamps*/,
                rocksdb::Status* statuses, bool /*sorted*/) override {
    for (size_t i = 0; i < count; ++i)
      statuses[i] = Get(options, families[i], keys[i], &values[i]);
  }
#else
  rocksdb::Status Get(const rocksdb::ReadOptions& options, rocksdb::ColumnFamilyHandle* family,
                      const rocksdb::Slice& key, rocksdb::PinnableSlice* value) override {
    return changes_.GetFromBatchAndDB(db_, options, family, key, value);
  }
  void MultiGet(const rocksdb::ReadOptions& options, rocksdb::ColumnFamilyHandle* family,
                size_t count, const rocksdb::Slice* keys, rocksdb::PinnableSlice* values,
                rocksdb::Status* statuses, bool /*sorted*/) override {
    for (size_t i = 0; i < count; ++i)
      statuses[i] = Get(options, family, keys[i], &values[i]);
  }
#endif
  using StackableDB::NewIterator;
  rocksdb::Iterator* NewIterator(const rocksdb::ReadOptions& options,
                                 rocksdb::ColumnFamilyHandle* family) override;
  rocksdb::Status Write(const rocksdb::WriteOptions& options,
                        rocksdb::WriteBatch* updates) override;
  const rocksdb::Snapshot* GetSnapshot() override {
    return nullptr;
  }
  void ReleaseSnapshot(const rocksdb::Snapshot*) override {}

 private:
  const std::string scratch_;  // a folder that goes with it, or empty
  std::map<uint32_t, rocksdb::ColumnFamilyHandle*> families_;
  rocksdb::WriteBatchWithIndex changes_;
};

OverlayDb::OverlayDb(rocksdb::DB* base, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
                     std::string scratch)
    : StackableDB(base),
      scratch_(std::move(scratch)),
      changes_(rocksdb::BytewiseComparator(), 0, /*overwrite_key=*/true) {
  for (rocksdb::ColumnFamilyHandle* family : families)
    families_[family->GetID()] = family;
}

OverlayDb::~OverlayDb() {
  std::error_code ignored;
  if (!scratch_.empty()) std::filesystem::remove_all(scratch_, ignored);
}

rocksdb::Iterator* OverlayDb::NewIterator(const rocksdb::ReadOptions& options,
                                          rocksdb::ColumnFamilyHandle* family) {
  rocksdb::Iterator* base = db_->NewIterator(options, family);
  rocksdb::Iterator* all = changes_.NewIteratorWithBase(family, base);
  if (options.iterate_upper_bound == nullptr) return all;
  return new BoundedIterator(all, *options.iterate_upper_bound);
}

rocksdb::Status OverlayDb::Write(const rocksdb::WriteOptions& /*options*/,
                                 rocksdb::WriteBatch* updates) {
  Copier copier(families_, this, &changes_);
  return updates->Iterate(&copier);
}

// RocksDB would else write its messages into the store's folder.
class SilentLog : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

}  // namespace

absl::StatusOr<std::unique_ptr<rocksdb::DB>> OpenReadOnlyDb(
    rocksdb::Env* env, const std::string& data_dir,
    std::vector<rocksdb::ColumnFamilyHandle*>* handles) {
  const std::string path = data_dir + "/db";
  rocksdb::DBOptions options;
  options.env = env;
  options.info_log = std::make_shared<SilentLog>();
  options.max_open_files = -1;  // a file that a broker deletes meanwhile can still be read
  std::vector<std::string> names;
  rocksdb::Status status = CheckManifest(options.env->GetFileSystem().get(), path);
  if (status.ok()) status = rocksdb::DB::ListColumnFamilies(options, path, &names);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const char* name : kFamilyNames)
    families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  OpenedDb db = nullptr;
  std::string scratch;
  if (status.ok() && StoreInUse(data_dir)) {
    scratch = (std::filesystem::temp_directory_path() / "skeinmqctl.XXXXXX").string();
    if (mkdtemp(scratch.data()) == nullptr)
      return absl::UnavailableError(absl::StrCat("cannot make a folder like ", scratch));
    status = rocksdb::DB::OpenAsSecondary(options, path, scratch, families, handles, &db);
  } else if (status.ok()) {
    status = rocksdb::DB::OpenForReadOnly(options, path, families, handles, &db);
  }
  if (!status.ok()) {
    std::error_code ignored;
    if (!scratch.empty()) std::filesystem::remove_all(scratch, ignored);
    return absl::DataLossError(
        absl::StrCat("cannot read the database ", path, ": ", status.ToString()));
  }
  return std::make_unique<OverlayDb>(MakeCheckedDb(&db).release(), *handles, std::move(scratch));
}

}  // namespace skein::storage
