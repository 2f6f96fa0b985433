#include "broker/base/write_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <random>
#include <thread>

#include "absl/strings/str_cat.h"

namespace skein {
namespace {

absl::Status CannotBe(const char* done, const std::string& path) {
  const char* const reason = std::strerror(errno);
  return absl::UnavailableError(absl::StrCat(path, ": cannot be ", done, ": ", reason));
}

// Makes the name durable.
bool SyncFolderOf(const std::filesystem::path& path) {
  const int fd = open((path.parent_path() / ".").c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return false;
  const bool synced = fsync(fd) == 0;
  close(fd);
  return synced;
}

std::filesystem::path BehindLinks(const std::string& file) {
  std::error_code error;
  const std::filesystem::path target = std::filesystem::canonical(file, error);
  return error ? std::filesystem::path(file) : target;
}

bool WriteAll(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t put = write(fd, bytes.data(), bytes.size());
    if (put < 0 && errno != EINTR) return false;
    if (put > 0) bytes.remove_prefix(static_cast<size_t>(put));
  }
  return true;
}

// Beside the file, then in its place. What is in the way of the draft is removed, never followed.
absl::Status ThroughDraft(const std::string& file, const std::string& draft, mode_t mode,
                          const std::function<absl::Status(int fd)>& fill) {
  unlink(draft.c_str());
  const int fd = open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (fd < 0) return CannotBe("written", file);
  absl::Status status = fill(fd);
  if (status.ok() && fsync(fd) != 0) status = CannotBe("written", file);
  if (close(fd) != 0) status.Update(CannotBe("written", file));
  if (status.ok() && (rename(draft.c_str(), file.c_str()) != 0 || !SyncFolderOf(file)))
    status = CannotBe("written", file);
  if (!status.ok()) unlink(draft.c_str());
  return status;
}

}  // namespace

absl::Status WriteFile(const std::string& file, mode_t mode, std::string_view text) {
  return ThroughDraft(file, file + ".new", mode, [&](int fd) {
    return WriteAll(fd, text) ? absl::OkStatus() : CannotBe("written", file);
  });
}

absl::Status WriteFile(const std::string& file, mode_t mode, const FileFiller& fill) {
  return ThroughDraft(file, file + ".new", mode, [&](int fd) {
    absl::Status written;
    const absl::Status filled = fill([&](std::string_view piece) {
      if (written.ok() && !WriteAll(fd, piece)) written = CannotBe("written", file);
      return written.ok();
    });
    return written.ok() ? filled : written;
  });
}

absl::Status EditFile(const std::string& file, mode_t mode, std::string_view text) {
  const std::string target = BehindLinks(file);
  struct stat before {};
  const bool known = stat(target.c_str(), &before) == 0;
  const std::string draft = absl::StrCat(target, ".", std::random_device()());
  return ThroughDraft(target, draft, 0600, [&](int fd) {
    const bool written = (!known || fchown(fd, before.st_uid, before.st_gid) == 0) &&
                         fchmod(fd, known ? before.st_mode & 07777 : mode) == 0 &&
                         WriteAll(fd, text);
    return written ? absl::OkStatus() : CannotBe("written", file);
  });
}

absl::Status WithFileLocked(const std::string& file, const std::function<absl::Status()>& edit) {
  const std::filesystem::path folder = BehindLinks(file).parent_path() / ".";
  const int fd = open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return CannotBe("written", file);
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(kLockSeconds);
  absl::Status status;
  while (status.ok() && flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK && errno != EINTR) {
      status = CannotBe("locked", file);
    } else if (std::chrono::steady_clock::now() > until) {
      status = absl::UnavailableError(absl::StrCat(
          file, ": cannot be locked: another process has held the lock on its folder for ",
          kLockSeconds, " s"));
    } else {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }
  if (status.ok()) status = edit();
  close(fd);
  return status;
}

absl::Status MakeFolders(const std::string& folder, mode_t mode) {
  std::filesystem::path path;
  std::error_code ignored;
  for (const std::filesystem::path& name : std::filesystem::path(folder)) {
    path /= name;
    if (std::filesystem::is_directory(path, ignored)) continue;
    const bool made = mkdir(path.c_str(), mode) == 0 ||
                      (errno == EEXIST && std::filesystem::is_directory(path, ignored));
    if (!made || !SyncFolderOf(path)) return CannotBe("made", path);
  }
  return absl::OkStatus();
}

}  // namespace skein
