#include "storage/rocksdb/damage.h"

#include <filesystem>
#include <string_view>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "broker/base/read_file.h"
#include "broker/base/write_file.h"
#include "storage/rocksdb/database.h"

namespace skein::storage {
namespace {

constexpr std::string_view kAsidePrefix = "damaged-";
constexpr std::string_view kSoundAsidePrefix = "set-aside-";

// The path of the marker file. The file is empty, or holds the name of the folder that the store is
// being moved to.
std::string MarkIn(const std::string& data_dir) {
  return data_dir + "/DAMAGED";
}

absl::StatusOr<std::string> MoveStoreTo(const std::string& data_dir, const std::string& name) {
  if (StoreInUse(data_dir))
    return absl::FailedPreconditionError(absl::StrCat("another process uses ", data_dir));
  if (absl::Status status = WriteFile(MarkIn(data_dir), 0600, name); !status.ok()) return status;
  if (absl::Status status = FinishSettingAside(data_dir); !status.ok()) return status;
  return data_dir + "/" + name;
}

}  // namespace

void MarkDamaged(const std::string& data_dir) {
  if (!IsMarkedDamaged(data_dir)) WriteFile(MarkIn(data_dir), 0600, "").IgnoreError();
}

bool IsMarkedDamaged(const std::string& data_dir) {
  std::error_code error;
  return std::filesystem::exists(MarkIn(data_dir), error);
}

absl::Status MarkBeforeRepair(const std::string& data_dir) {
  std::error_code error;
  const bool of_cluster = std::filesystem::exists(data_dir + "/cluster", error) ||
                          std::filesystem::exists(data_dir + "/cluster.backup", error);
  if (!of_cluster || IsMarkedDamaged(data_dir)) return absl::OkStatus();
  return WriteFile(MarkIn(data_dir), 0600, "");
}

absl::StatusOr<std::string> SetDamagedAside(const std::string& data_dir) {
  std::string name;
  std::error_code error;
  for (int number = 1; name.empty() || std::filesystem::exists(data_dir + "/" + name, error);
       ++number)
    name = std::string(kAsidePrefix) + std::to_string(number);
  return MoveStoreTo(data_dir, name);
}

absl::StatusOr<std::string> SetStoreAside(const std::string& data_dir, TimeMs now) {
  return MoveStoreTo(data_dir, std::string(kSoundAsidePrefix) + std::to_string(now));
}

absl::Status FinishSettingAside(const std::string& data_dir) {
  const std::string name = ReadFile(MarkIn(data_dir)).value_or("");
  const bool is_folder = name.starts_with(kAsidePrefix) || name.starts_with(kSoundAsidePrefix);
  if (!is_folder || name.find('/') != std::string::npos) return absl::OkStatus();
  const std::filesystem::path from = data_dir;
  const std::filesystem::path to = from / name;
  if (absl::Status status = MakeFolders(to.string(), 0700); !status.ok()) return status;
  std::error_code error;
  for (const char* const entry : {"db", "FORMAT", "cluster", "cluster.backup"}) {
    if (std::filesystem::exists(from / entry, error))
      std::filesystem::rename(from / entry, to / entry, error);
    if (error) {
      return absl::FailedPreconditionError(absl::StrCat(
          "cannot move ", (from / entry).string(), " to ", to.string(), ": ", error.message()));
    }
  }
  std::filesystem::remove(MarkIn(data_dir), error);
  if (!error) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("cannot remove ", MarkIn(data_dir), ": ", error.message()));
}

}  // namespace skein::storage
