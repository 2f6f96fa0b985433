#include "broker/admin/backend/settings.h"

#include <filesystem>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/admin/backend/broker_source.h"
#include "broker/base/status.h"
#include "broker/server/config/cluster_peers.h"

namespace skein::admin {
namespace {

constexpr const char* kTemporaryBackups = "/temporary-backup/";

}  // namespace

void AdminSettings::Attach(Parts parts) {
  std::error_code ignored;  // what the last process has left
  if (parts.backup) std::filesystem::remove_all(config_.data_dir + kTemporaryBackups, ignored);
  parts_.Set(std::move(parts));
}

absl::StatusOr<std::vector<auth::Ban>> AdminSettings::Bans() {
  const Parts now = parts_.Get();
  if (now.bans == nullptr) return Starting();
  return now.bans->List();
}

absl::Status AdminSettings::AddBan(const auth::Ban& ban) {
  const Parts now = parts_.Get();
  if (now.bans == nullptr) return Starting();
  const std::optional<auth::Ban> known = now.bans->Get(ban.kind, ban.who);
  if (known && known->configured) {
    return absl::FailedPreconditionError(
        absl::StrCat("'", ban.who, "' is banned by the configuration"));
  }
  return now.book->Set(ban);
}

absl::Status AdminSettings::RemoveBan(auth::BanKind kind, const std::string& who) {
  const Parts now = parts_.Get();
  if (now.bans == nullptr) return Starting();
  const std::optional<auth::Ban> known = now.bans->Get(kind, who);
  if (!known) return absl::NotFoundError(absl::StrCat("there is no ban of '", who, "'"));
  if (known->configured) {
    return absl::FailedPreconditionError(
        absl::StrCat("the ban of '", who, "' is in the configuration; take it out there"));
  }
  if (known->shared) return now.book->Lift(*known);
  now.bans->Remove(kind, who);
  return absl::OkStatus();
}

absl::StatusOr<ops::BackupCopy> AdminSettings::Backup(BackupStep step, const BackupOrder& order) {
  const Parts now = parts_.Get();
  if (step == BackupStep::kPrepare && config_.backup_directory.empty() && !order.temporary)
    return absl::FailedPreconditionError("backup.directory is not set: backups are off");
  if (now.bans == nullptr) return Starting();
  if (now.backup == nullptr)
    return absl::FailedPreconditionError("there is no data_dir: all is in memory");
  switch (step) {
    case BackupStep::kPrepare:
      RETURN_IF_ERROR(PrepareBackup(order, now.backup));
      break;
    case BackupStep::kPause:
      RETURN_IF_ERROR(now.backup->Pause(order.id));
      break;
    case BackupStep::kResume:
      RETURN_IF_ERROR(now.backup->Resume(order.id));
      break;
    case BackupStep::kFinish:
      return FinishBackup(order.id, now.backup);
    case BackupStep::kAbort:
      now.backup->Abort(order.id);
      break;
  }
  return ops::BackupCopy();
}

absl::Status AdminSettings::PrepareBackup(const BackupOrder& order, BackupStore* store) {
  if (!config::IsBackupName(order.name))
    return absl::InvalidArgumentError(
        "name: 1 to 64 of letters, digits, '-', '_' and '.', no '.' first");
  if (!order.temporary)
    return store->Prepare(
        order.id, absl::StrCat(config_.backup_directory, "/", order.name, "/", config_.node_id));
  std::error_code ignored;
  std::filesystem::remove_all(config_.data_dir + kTemporaryBackups, ignored);
  return store->Prepare(order.id, config_.data_dir + kTemporaryBackups + order.name);
}

absl::StatusOr<ops::BackupCopy> AdminSettings::FinishBackup(uint64_t id, BackupStore* store) {
  ASSIGN_OR_RETURN(const BackupStore::Copy copy, store->Finish(id));
  ops::BackupCopy result{true, copy.path, copy.bytes, ops::Map<uint64_t>()};
  if (!copy.path.starts_with(config_.data_dir + kTemporaryBackups)) return result;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator each(copy.path, error), end;
       !error && each != end; each.increment(error)) {
    if (each->is_regular_file(error))
      (*result.files)[each->path().lexically_relative(copy.path)] = each->file_size(error);
  }
  if (error) return absl::UnavailableError(absl::StrCat(copy.path, ": ", error.message()));
  return result;
}

absl::StatusOr<std::string> AdminSettings::ReadBackup(const std::string& name,
                                                      const std::string& file, uint64_t offset) {
  std::ifstream in;
  if (!config_.data_dir.empty() && config::IsBackupName(name) && config::IsBackupFile(file))
    in.open(config_.data_dir + kTemporaryBackups + name + "/" + file, std::ios::binary);
  if (!in.is_open()) return absl::NotFoundError("no temporary backup has such a file");
  std::string piece(kBackupPiece, '\0');
  in.seekg(static_cast<std::streamoff>(offset)).read(piece.data(), kBackupPiece);
  if (in.bad()) return absl::UnavailableError(absl::StrCat("cannot read ", file));
  piece.resize(static_cast<size_t>(in.gcount()));
  return piece;
}

absl::Status AdminSettings::RemoveBackup(const std::string& name) {
  std::error_code error;
  if (!config_.data_dir.empty() && config::IsBackupName(name))
    std::filesystem::remove_all(config_.data_dir + kTemporaryBackups + name, error);
  return error ? absl::UnavailableError(error.message()) : absl::OkStatus();
}

}  // namespace skein::admin
