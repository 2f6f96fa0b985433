// The data directory: who may use it, and what is in it.
//
// Purpose: takes the directory's lock, so that a second process is refused; reads or writes the
// file FORMAT, which says what version wrote the rest. Owner: Database. Thread: confined to its
// owner. Life cycle: the lock is held as long as the object lives, and goes with the process.
// Errors: Open() names the directory, what was found and what is allowed.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "broker/base/cluster_version.h"

namespace skein::storage {

// The newest version of a data directory that this program reads. A directory has the number of
// the highest cluster version that its node has reached.
inline constexpr uint32_t kFormatVersion = kNewestClusterVersion;

struct Format {
  uint32_t version = 0;
  uint32_t partitions = 0;
  // The directory has never had fixed default quotas. Programs that do not know the line skip it.
  bool quotas_from_disk = false;
};

// The content of <data_dir>/FORMAT. NotFound: there is none.
absl::StatusOr<Format> ReadFormat(const std::string& data_dir);
// From now on programs that read only lower versions refuse the directory. Never lowers it. For the
// process that has the directory open.
absl::Status RaiseFormat(const std::string& data_dir, uint32_t version);

// A broker uses the data directory now.
bool StoreInUse(const std::string& data_dir);

// The folder with the outbox of release 43dda70, see cluster/upgrade/inherited_outbox.h.
std::string OutboxFolder(const std::string& data_dir);
// FailedPrecondition while that folder has pages: they are in no backup, and no other node can send
// them.
absl::Status CheckNoOutboxPages(const std::string& data_dir);

class DataDir {
 public:
  // Makes the directory if it is missing.
  static absl::StatusOr<std::unique_ptr<DataDir>> Open(const std::string& path,
                                                       uint32_t partitions);
  ~DataDir();
  DataDir(const DataDir&) = delete;

  const std::string& path() const { return path_; }
  std::string db_path() const { return path_ + "/db"; }

 private:
  explicit DataDir(std::string path) : path_(std::move(path)) {}
  absl::Status Lock();
  absl::Status CheckFormat(uint32_t partitions);

  std::string path_;
  int lock_ = -1;
};

}  // namespace skein::storage
