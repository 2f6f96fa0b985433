#include "storage/rocksdb/data_dir.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "broker/base/write_file.h"

namespace skein::storage {
namespace {

namespace fs = std::filesystem;

absl::Status Failed(const std::string& what, const std::string& path) {
  return absl::UnavailableError(absl::StrCat(what, " ", path, ": ", std::strerror(errno)));
}

absl::Status WriteFormat(const std::string& data_dir, const Format& format) {
  return WriteFile(data_dir + "/FORMAT", 0640,
                   absl::StrCat("version ", format.version, "\npartitions ", format.partitions,
                                "\n", format.quotas_from_disk ? "quotas_from_disk 1\n" : ""));
}

}  // namespace

absl::StatusOr<Format> ReadFormat(const std::string& data_dir) {
  const std::string path = data_dir + "/FORMAT";
  std::ifstream file(path);
  if (!file) return absl::NotFoundError(absl::StrCat("no file ", path));
  Format format;
  std::string name;
  uint64_t value = 0;
  bool versioned = false;
  while (file >> name >> value) {
    if (name == "version") {
      format.version = static_cast<uint32_t>(value);
      versioned = true;
    } else if (name == "partitions") {
      format.partitions = static_cast<uint32_t>(value);
    } else if (name == "quotas_from_disk") {
      format.quotas_from_disk = value != 0;
    }
  }
  if (!versioned) return absl::DataLossError(absl::StrCat(path, ": not a FORMAT file"));
  return format;
}

bool StoreInUse(const std::string& data_dir) {
  const int fd = open((data_dir + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  const bool free = flock(fd, LOCK_SH | LOCK_NB) == 0;
  close(fd);
  return !free;
}

std::string OutboxFolder(const std::string& data_dir) {
  return data_dir + "/inherited-outbox";
}

absl::Status CheckNoOutboxPages(const std::string& data_dir) {
  const std::string folder = OutboxFolder(data_dir);
  std::error_code error;
  if (fs::is_empty(folder, error) || error) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      folder,
      " has messages from before the upgrade that are not sent yet; try again when it is gone"));
}

absl::Status RaiseFormat(const std::string& data_dir, uint32_t version) {
  const absl::StatusOr<Format> format = ReadFormat(data_dir);
  if (!format.ok() || format->version >= version) return format.status();
  return WriteFormat(data_dir, {version, format->partitions, format->quotas_from_disk});
}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::Open(const std::string& path,
                                                       uint32_t partitions) {
  if (absl::Status made = MakeFolders(path, 0777); !made.ok())
    return absl::UnavailableError(absl::StrCat("no data directory: ", made.message()));
  std::unique_ptr<DataDir> dir(new DataDir(path));
  if (absl::Status locked = dir->Lock(); !locked.ok()) return locked;
  if (absl::Status checked = dir->CheckFormat(partitions); !checked.ok()) return checked;
  // RocksDB gives its files mode 0644. Only the folder's owner can change the folder's mode.
  std::error_code ignored;
  fs::permissions(dir->db_path(), fs::perms::others_all, fs::perm_options::remove, ignored);
  return dir;
}

DataDir::~DataDir() {
  if (lock_ >= 0) close(lock_);
}

absl::Status DataDir::Lock() {
  const std::string path = path_ + "/LOCK";
  lock_ = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0640);
  if (lock_ < 0) return Failed("cannot open", path);
  if (flock(lock_, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return Failed("cannot lock", path);
    char holder[32] = {};
    const ssize_t size = pread(lock_, holder, sizeof holder - 1, 0);
    return absl::FailedPreconditionError(absl::StrCat(
        "the data directory ", path_, " is in use by another process",
        size > 0 ? absl::StrCat(" (", absl::string_view(holder, static_cast<size_t>(size)), ")")
                 : std::string()));
  }
  const std::string self = absl::StrCat("pid ", getpid());
  if (ftruncate(lock_, 0) != 0 || pwrite(lock_, self.data(), self.size(), 0) < 0)
    return Failed("cannot write", path);
  return absl::OkStatus();
}

absl::Status DataDir::CheckFormat(uint32_t partitions) {
  const std::string path = path_ + "/FORMAT";
  absl::StatusOr<Format> format = ReadFormat(path_);
  if (absl::IsNotFound(format.status())) {
    std::error_code error;
    const bool made = fs::create_directory(db_path(), error);
    if (error) {
      return absl::UnavailableError(
          absl::StrCat("cannot make the folder ", db_path(), ": ", error.message()));
    }
    // An empty one is left by a crash between these two steps.
    if (!made && !fs::is_empty(db_path(), error)) {
      return absl::DataLossError(absl::StrCat(
          path_, " holds a database, but not the file FORMAT that says of which kind"));
    }
    // Its sync of the folder is also the one of db.
    return WriteFormat(path_, {kOldestClusterVersion, partitions, /*quotas_from_disk=*/true});
  }
  if (!format.ok()) return format.status();
  if (format->version > kFormatVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        path, ": the data directory has format ", format->version,
        ", this version of skeinmqd reads up to ", kFormatVersion, ": use the newer skeinmqd"));
  }
  if (format->partitions != partitions) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, ": the data directory has ", format->partitions,
                     " partitions, the configuration asks for ", partitions,
                     "; the number is fixed when the directory is first used"));
  }
  return absl::OkStatus();
}

}  // namespace skein::storage
