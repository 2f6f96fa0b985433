#include "storage/rocksdb/backup.h"

#include <sys/stat.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/base/will_login.h"
#include "broker/base/write_file.h"
#include "storage/rocksdb/data_dir.h"
#include "storage/rocksdb/database.h"

namespace skein::storage {
namespace {

namespace fs = std::filesystem;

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

// The history only grows, so it need not be of the image's moment.
absl::Status CopyCredentialHistory(const fs::path& data_dir, const fs::path& copy) {
  std::error_code error;
  if (!fs::exists(data_dir / kCredentialHistoryFile, error)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::string history, ReadFile(data_dir / kCredentialHistoryFile));
  return WriteFile(copy / kCredentialHistoryFile, 0600, history);
}

uint64_t BytesOf(const std::string& path) {
  uint64_t bytes = 0;
  std::error_code error;
  for (const auto& entry : fs::recursive_directory_iterator(path, error)) {
    if (entry.is_regular_file(error)) bytes += entry.file_size(error);
  }
  return bytes;
}

}  // namespace

absl::Status BackupDesk::Prepare(uint64_t id, const std::string& path) {
  absl::Status status = CheckAbsent(path);
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, kWait, [this] { return !writing_; });
  if (asked() || writing_) status = absl::UnavailableError("another backup is being made");
  if (!status.ok()) {
    LogFailure(path, status);
    return status;
  }
  state_ = State::kPrepared;
  id_ = id;
  copy_ = {path};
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
  if (id == id_) GiveUp(why);  // Complete() removes a copy that it is still writing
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
  lock.unlock();
  flush();
  const absl::Status taken = TakeImage();
  lock.lock();
  if (!taken.ok()) GiveUp(taken);
}

absl::Status BackupDesk::TakeImage() {
  RETURN_IF_ERROR(CheckNoOutboxPages(data_dir_));
  cluster_state_ = ReadFile(data_dir_ + "/cluster");
  ASSIGN_OR_RETURN(image_, StoreImage::Take(&database_, data_dir_));
  // It might name this node as the owner of what the image has only half of.
  if (cluster_state_ == ReadFile(data_dir_ + "/cluster")) return absl::OkStatus();
  return absl::UnavailableError("the backup failed: partitions are moving");
}

std::future<void> BackupDesk::AwaitResume() {
  std::unique_lock lock(mutex_);
  if (!changed_.wait_until(lock, pause_ends_, [this] { return state_ != State::kPaused; }))
    GiveUp(
        absl::UnavailableError("the other nodes did not pause their commits in time; try again"));
  writing_ = state_ == State::kResumed;
  if (!writing_) image_.reset();
  asked_.store(false);
  changed_.notify_all();
  if (!writing_) return {};
  return std::async(std::launch::async, &BackupDesk::Complete, this, copy_.path);
}

absl::Status BackupDesk::WriteImage(const std::string& path) const {
  // A copy is another data directory than the original: it lacks what comes later.
  if (const std::string file = path + "/cluster.backup"; cluster_state_.ok()) {
    if (!(std::ofstream(file) << *cluster_state_ << std::flush) || chmod(file.c_str(), 0600) != 0)
      return absl::UnavailableError(file + ": cannot be written; is the disk full?");
  }
  RETURN_IF_ERROR(CopyCredentialHistory(data_dir_, path));
  return image_->Save(path, [] {});
}

void BackupDesk::Complete(const std::string& path) {
  const absl::Status placed = CheckPlace(path, data_dir_);
  const absl::Status written = placed.ok() ? WriteImage(path) : placed;
  image_.reset();
  const uint64_t bytes = BytesOf(path);
  std::unique_lock lock(mutex_);
  if (!written.ok()) GiveUp(written);
  if (state_ == State::kResumed) {
    state_ = State::kOver;
    done_id_ = id_;
    done_ = {path, bytes};
    if (logger_ != nullptr)
      logger_->Log(LogLevel::kInfo, "backup.done", {{"path", done_.path}, {"bytes", done_.bytes}});
  } else if (placed.ok()) {
    lock.unlock();
    RemoveCopy(path);
    lock.lock();
  }
  writing_ = false;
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

absl::StatusOr<std::string> BackupDesk::SetAside(absl::FunctionRef<void()> synced) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const std::string path = absl::StrCat(
      data_dir_, "/set-aside-", std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  ASSIGN_OR_RETURN(const auto image, StoreImage::Take(&database_, data_dir_));
  RETURN_IF_ERROR(MakeFolders(path, 0700));
  synced();
  RETURN_IF_ERROR(image->Save(path, synced));
  synced();
  return path;
}

}  // namespace skein::storage
