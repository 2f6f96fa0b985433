#include "storage/rocksdb/watched_fs.h"

#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/rocksdb/table_format.h"

namespace skein::storage {
namespace {

using rocksdb::FSRandomAccessFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// The status of this thread's ReadErrorScope, or null. It is thread-local because RocksDB passes
// nothing from an iterator down to its files.
thread_local rocksdb::Status* scope_error = nullptr;

IOStatus NoteInScope(IOStatus status) {
  if (!status.ok() && scope_error != nullptr && scope_error->ok()) *scope_error = status;
  return status;
}

class WatchedTable final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  WatchedTable(std::unique_ptr<FSRandomAccessFile> file, std::string path, ReadsUnderWay* reads)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(std::move(path)), reads_(reads) {}

  IOStatus Read(uint64_t offset, size_t size, const IOOptions& options, rocksdb::Slice* result,
                char* scratch, IODebugContext* debug) const override {
    const ReadsUnderWay::Read read(reads_);
    IOStatus status = target()->Read(offset, size, options, result, scratch, debug);
    if (kIteratorsLoseErrors && status.ok()) status = Check(offset, size, result->ToStringView());
    return NoteInScope(std::move(status));
  }

  IOStatus MultiRead(rocksdb::FSReadRequest* requests, size_t count, const IOOptions& options,
                     IODebugContext* debug) override {
    const ReadsUnderWay::Read read(reads_);
    return target()->MultiRead(requests, count, options, debug);
  }

  IOStatus Prefetch(uint64_t offset, size_t size, const IOOptions& options,
                    IODebugContext* debug) override {
    const ReadsUnderWay::Read read(reads_);
    IOStatus status = target()->Prefetch(offset, size, options, debug);
    // Else RocksDB reads ahead by itself, in pieces that are not blocks.
    return kIteratorsLoseErrors && status.IsNotSupported() ? IOStatus::OK() : status;
  }

 private:
  // Outside of a scope a read may have several blocks, and RocksDB reports what it finds in them.
  // Footers are checked everywhere, so that a verification refuses what an iterator would.
  IOStatus Check(uint64_t offset, size_t size, std::string_view bytes) const {
    if (scope_error == nullptr && size != kTableFooterBytes) return IOStatus::OK();
    if (bytes.size() == size && (IsTableBlock(bytes) || IsTableFooter(bytes, offset)))
      return IOStatus::OK();
    return IOStatus::Corruption(
        absl::StrCat("damaged block in ", path_, " offset ", offset, " size ", size));
  }

  const std::string path_;
  ReadsUnderWay* const reads_;
};

class WatchedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  WatchedFileSystem(const std::shared_ptr<FileSystem>& real, ReadsUnderWay* reads)
      : FileSystemWrapper(real), reads_(reads) {}

  const char* Name() const override { return "WatchedFileSystem"; }

  IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                               std::unique_ptr<FSRandomAccessFile>* file,
                               IODebugContext* debug) override {
    const ReadsUnderWay::Read read(reads_);
    IOStatus status = target()->NewRandomAccessFile(path, options, file, debug);
    if (status.ok()) *file = std::make_unique<WatchedTable>(std::move(*file), path, reads_);
    return NoteInScope(std::move(status));
  }

 private:
  ReadsUnderWay* const reads_;
};

}  // namespace

ReadsUnderWay::Read::Read(ReadsUnderWay* reads) : reads_(*reads) {
  const MutexLock lock(reads_.mutex_);
  start_ = reads_.starts_.insert(reads_.starts_.end(), std::chrono::steady_clock::now());
}

ReadsUnderWay::Read::~Read() {
  const MutexLock lock(reads_.mutex_);
  reads_.starts_.erase(start_);
}

TimeMs ReadsUnderWay::oldest_ms() const {
  const MutexLock lock(mutex_);
  if (starts_.empty()) return 0;
  const auto age = std::chrono::steady_clock::now() - starts_.front();
  return std::chrono::duration_cast<std::chrono::milliseconds>(age).count();
}

ReadErrorScope::ReadErrorScope(rocksdb::Status* error) {
  scope_error = error;
}

ReadErrorScope::~ReadErrorScope() {
  scope_error = nullptr;
}

std::shared_ptr<rocksdb::FileSystem> MakeWatchedFileSystem(
    const std::shared_ptr<rocksdb::FileSystem>& real, ReadsUnderWay* reads) {
  return std::make_shared<WatchedFileSystem>(real, reads);
}

}  // namespace skein::storage
