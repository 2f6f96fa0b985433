#include "storage/rocksdb/backup.h"

#include <sys/stat.h>

#include <chrono>
#include <filesystem>
#include <memory>
#include <utility>

#include <rocksdb/utilities/checkpoint.h>

#include "absl/strings/str_cat.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/base/write_file.h"
#include "storage/rocksdb/data_dir.h"
#include "storage/rocksdb/database.h"

namespace skein::storage {
namespace {

namespace fs = std::filesystem;

// The database first: a folder without FORMAT is no data directory, so half a backup is none.
struct Beside {
  const char* name;
  const char* there;
};
// A copy is another data directory than the original: it lacks what comes later.
constexpr Beside kBeside[] = {{"cluster", "cluster.backup"}, {"FORMAT", "FORMAT"}};

absl::Status CheckAbsent(const std::string& path) {
  std::error_code error;
  if (!fs::exists(path, error)) return absl::OkStatus();
  return absl::AlreadyExistsError(absl::StrCat(path, " is there already; take another name"));
}

void RemoveCopy(const std::string& path) {
  std::error_code ignored;
  fs::remove_all(path, ignored);
}

absl::Status CheckPlace(const std::string& path, const std::string& data_dir) {
  RETURN_IF_ERROR(CheckAbsent(path));
  std::error_code error;
  fs::create_directories(path, error);
  if (error)
    return absl::UnavailableError(absl::StrCat("cannot make ", path, ": ", error.message()));
  struct stat here {};
  struct stat there {};
  if (stat(data_dir.c_str(), &here) != 0 || stat(path.c_str(), &there) != 0)
    return absl::UnavailableError(absl::StrCat("cannot look at ", path));
  if (here.st_dev == there.st_dev) return absl::OkStatus();
  fs::remove(path, error);
  return absl::FailedPreconditionError(
      "backup.directory is not on the file system of data_dir; make the backup there and copy it");
}

uint64_t BytesOf(const std::string& path) {
  uint64_t bytes = 0;
  std::error_code error;
  for (const auto& entry : fs::recursive_directory_iterator(path, error)) {
    if (entry.is_regular_file(error)) bytes += entry.file_size(error);
  }
  return bytes;
}

// flush_from_bytes: a write-ahead log that is smaller is copied instead.
rocksdb::Status LinkDatabase(Database* database, const std::string& path,
                             uint64_t flush_from_bytes) {
  rocksdb::Checkpoint* made = nullptr;
  const rocksdb::Status status = rocksdb::Checkpoint::Create(database->db(), &made);
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
  return status.ok() ? checkpoint->CreateCheckpoint(path + "/db", flush_from_bytes) : status;
}

}  // namespace

absl::Status BackupDesk::Prepare(uint64_t id, const std::string& path) {
  absl::Status status = CheckAbsent(path);
  const std::lock_guard lock(mutex_);
  if (asked()) status = absl::UnavailableError("another backup is being made");
  if (!status.ok()) {
    LogFailure(path, status);
    return status;
  }
  state_ = State::kPrepared;
  id_ = id;
  copy_ = {path};
  made_ = false;
  failure_ = absl::OkStatus();
  return status;
}

absl::Status BackupDesk::Pause(uint64_t id) {
  std::unique_lock lock(mutex_);
  if (!Is(id, State::kPrepared)) return WhyNot(id);
  state_ = State::kPausing;
  asked_.store(true);
  wake_();
  if (!changed_.wait_for(lock, kWait, [&] { return !Is(id, State::kPausing); }))
    GiveUp(absl::UnavailableError("the disk is too slow to end its commit; try again"));
  return Is(id, State::kPaused) ? absl::OkStatus() : WhyNot(id);
}

absl::Status BackupDesk::Resume(uint64_t id) {
  const std::lock_guard lock(mutex_);
  if (!Is(id, State::kPaused)) return WhyNot(id);
  state_ = State::kResumed;
  changed_.notify_all();
  return absl::OkStatus();
}

absl::StatusOr<BackupStore::Copy> BackupDesk::Finish(uint64_t id) {
  std::unique_lock lock(mutex_);
  if (!changed_.wait_for(lock, kWait, [&] { return !Is(id, State::kResumed); }))
    return absl::UnavailableError("the backup takes long; the node's log says when it is done");
  if (id != done_id_) return WhyNot(id);
  return done_;
}

void BackupDesk::Abort(uint64_t id) {
  const absl::Status why = absl::UnavailableError("another node has failed to make its backup");
  std::unique_lock lock(mutex_);
  if (id == id_) GiveUp(why);  // the committer removes a copy that it has not completed
  if (id != done_id_) return;
  done_id_.reset();
  const std::string path = done_.path;
  lock.unlock();
  LogFailure(path, why);
  RemoveCopy(path);
}

void BackupDesk::Serve(const std::function<void()>& flush) {
  std::unique_lock lock(mutex_);
  if (state_ != State::kPausing) return;
  state_ = State::kPaused;
  pause_ends_ = std::chrono::steady_clock::now() + std::chrono::milliseconds(kBackupPauseMs);
  changed_.notify_all();
  const std::string path = copy_.path;
  lock.unlock();
  flush();
  const absl::StatusOr<uint64_t> bytes = Make(path);
  lock.lock();
  made_ = bytes.ok();
  if (!made_) return GiveUp(bytes.status());
  copy_.bytes = *bytes;
}

void BackupDesk::AwaitResume() {
  std::unique_lock lock(mutex_);
  if (!changed_.wait_until(lock, pause_ends_, [this] { return state_ != State::kPaused; }))
    GiveUp(
        absl::UnavailableError("the other nodes did not pause their commits in time; try again"));
  if (state_ == State::kResumed) {
    state_ = State::kOver;
    done_id_ = id_;
    done_ = copy_;
    if (logger_ != nullptr)
      logger_->Log(LogLevel::kInfo, "backup.done", {{"path", done_.path}, {"bytes", done_.bytes}});
  } else if (made_) {
    const std::string path = copy_.path;
    lock.unlock();
    RemoveCopy(path);
    lock.lock();
  }
  asked_.store(false);
  changed_.notify_all();
}

void BackupDesk::GiveUp(const absl::Status& why) {
  if (std::exchange(state_, State::kOver) == State::kOver) return;
  failure_ = why;
  LogFailure(copy_.path, why);
  changed_.notify_all();
}

absl::Status BackupDesk::WhyNot(uint64_t id) const {
  if (Is(id, State::kOver) && !failure_.ok()) return failure_;
  return absl::UnavailableError("another backup has begun, or the node has restarted; try again");
}

void BackupDesk::LogFailure(const std::string& path, const absl::Status& why) const {
  if (logger_ != nullptr)
    logger_->Log(LogLevel::kError, "backup.failed", {{"path", path}, {"error", why}});
}

absl::StatusOr<std::string> BackupDesk::SetAside() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const std::string path = absl::StrCat(
      data_dir_, "/set-aside-", std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  ASSIGN_OR_RETURN(const std::string format, ReadFile(data_dir_ + "/FORMAT"));
  RETURN_IF_ERROR(MakeFolders(path, 0700));
  const rocksdb::Status status = LinkDatabase(&database_, path, /*flush_from_bytes=*/0);
  if (!status.ok()) return absl::UnavailableError(absl::StrCat(path, ": ", status.ToString()));
  RETURN_IF_ERROR(WriteFile(path + "/FORMAT", 0600, format));
  return path;
}

absl::StatusOr<uint64_t> BackupDesk::Make(const std::string& path) {
  RETURN_IF_ERROR(CheckNoOutboxPages(data_dir_));
  RETURN_IF_ERROR(CheckPlace(path, data_dir_));
  const absl::StatusOr<std::string> state = ReadFile(data_dir_ + "/cluster");
  // All is flushed: what is left of the write-ahead log is copied as it is.
  rocksdb::Status status = LinkDatabase(&database_, path, UINT64_MAX);
  std::error_code error;
  for (const auto& [name, there] : kBeside) {
    const fs::path from = fs::path(data_dir_) / name;
    if (status.ok() && !error && fs::exists(from, error))
      fs::copy_file(from, fs::path(path) / there, error);
  }
  // It might name this node as the owner of what the checkpoint has only half of.
  if (status.ok() && state != ReadFile(data_dir_ + "/cluster"))
    status = rocksdb::Status::TryAgain("partitions are moving");
  if (status.ok() && !error) return BytesOf(path);
  RemoveCopy(path);
  return absl::UnavailableError(
      absl::StrCat("the backup failed: ", error ? error.message() : status.ToString()));
}

}  // namespace skein::storage
