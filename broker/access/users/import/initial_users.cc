#include "broker/access/users/import/initial_users.h"

#include <algorithm>
#include <utility>

#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/user_lines.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/import/preview.h"
#include "broker/access/users/import/read.h"
#include "broker/access/users/validators.h"
#include "broker/base/read_file.h"

namespace skein::users {

Import ReadInitialUsers(const std::string& file) {
  absl::StatusOr<std::string> text = ReadText(file, auth::kLargestUserFile);
  if (!text.ok()) {
    Import unread(file, {});
    unread.RefuseAt("initial_users_file", std::string(text.status().message()));
    return unread;
  }
  Import import = ReadUsers({file, *std::move(text)}, {});
  if (import.CountSlowHashes() > 0)
    import.Refuse(0, "it has passwords in the clear; import it with `skeinmqctl users import`");
  for (const auto& [role, line] : import.named_roles()) {
    if (!import.roles().contains(role))
      import.Refuse(line, "the file has no role " + auth::Quoted(role));
  }
  return import;
}

bool NeedsInitialUsers(const catalog::Table& table) {
  return table.revision() == 0 || table.Find(EntryKind::kRole, kProgressRole).has_value();
}

catalog::Batch NextInitialBatch(const Import& import, const catalog::Table& table) {
  constexpr size_t kMostChanges = 2'000;  // so that the shard which commits them is not held up
  catalog::Batch batch{.expect = table.revision()};
  size_t bytes = 0;
  // Returns false if the batch is full.
  const auto add = [&](catalog::Kind kind, const std::string& name, const std::string& value) {
    if (batch.changes.size() == kMostChanges || bytes > catalog::kMaxBatchBytes / 2) return false;
    if (table.Find(kind, name).has_value()) return true;
    bytes += name.size() + value.size();
    batch.changes.push_back({kind, name, value});
    return true;
  };
  const auto unfinished = [&](const std::string& next_user) {
    batch.changes.push_back({EntryKind::kRole, kProgressRole, Encode(Role{{}, {}, next_user})});
    return batch;
  };
  std::string first_user;
  if (const auto progress = table.Find(EntryKind::kRole, kProgressRole))
    first_user = DecodeRole(progress->key, progress->value).value_or(Role()).note;
  for (const auto& [name, role] : import.roles()) {
    if (!add(EntryKind::kRole, name, Encode(role))) return unfinished(first_user);
  }
  auto user = std::ranges::lower_bound(import.users(), first_user, {}, &ImportedUser::name);
  for (; user != import.users().end(); ++user) {
    if (!add(EntryKind::kUser, user->name, user->value)) return unfinished(user->name);
  }
  batch.changes.push_back({EntryKind::kRole, kProgressRole, std::nullopt});
  return batch;
}

InitialUsers::InitialUsers(std::string file, Directory* directory, Logger* log)
    : file_(std::move(file)), directory_(*directory), log_(*log) {
  directory_.set_awaits_import(!file_.empty());
}

void InitialUsers::Start() {
  if (!directory_.awaits_import()) return;
  directory_.WaitUntilCurrent();
  Tick();
}

void InitialUsers::Tick() {
  if (!directory_.awaits_import() || !directory_.catalog().IsCurrent()) return;
  const absl::Status status = WriteBatches();
  if (absl::IsUnavailable(status)) return;
  if (!status.ok()) {
    log_.Log(LogLevel::kError, "users.import_failed", {{"error", std::string(status.message())}});
  } else if (import_.has_value()) {
    log_.Log(LogLevel::kAudit, "users.imported",
             {{"file", file_}, {"users", uint64_t{import_->users().size()}}});
  } else {
    log_.Log(LogLevel::kInfo, "users.import_skipped",
             {{"file", file_},
              {"text",
               "only a cluster that never had a user, a role or a ban imports this file; remove "
               "initial_users_file"}});
  }
  import_.reset();
  directory_.set_awaits_import(false);
}

absl::Status InitialUsers::WriteBatches() {
  catalog::Catalog& catalog = directory_.catalog();
  for (catalog::Table table = catalog.table(); NeedsInitialUsers(table); table = catalog.table()) {
    if (!import_.has_value()) {
      import_ = ReadInitialUsers(file_);
      const Remarks remarks =
          CheckImport(PreviewOf(*import_, &directory_), /*overwrite=*/false, &*import_);
      for (const std::string& warning : remarks.warnings)
        log_.Log(LogLevel::kWarn, "users.warning", {{"text", file_ + ": " + warning}});
    }
    if (import_->error_count() > 0) return absl::InvalidArgumentError(import_->errors().front());
    const catalog::Outcome outcome = catalog.SubmitAndWait(NextInitialBatch(*import_, table));
    // The owner erases no role while it counts its users.
    if (outcome.result == catalog::Outcome::Result::kRejected &&
        !absl::IsUnavailable(outcome.status))
      return absl::InvalidArgumentError(outcome.status.message());
    if (outcome.result != catalog::Outcome::Result::kApplied)
      return absl::UnavailableError(outcome.status.message());
  }
  return absl::OkStatus();
}

}  // namespace skein::users
