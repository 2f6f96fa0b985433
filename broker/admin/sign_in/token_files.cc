#include "broker/admin/sign_in/token_files.h"

#include "broker/access/tenants/tokens.h"
#include "broker/admin/sign_in/token.h"

namespace skein::admin {

TokenFiles::TokenFiles(std::vector<GateToken> tokens, Logger* log) : log_(*log) {
  for (GateToken& token : tokens) {
    if (token.tenant.empty()) of_operators_.push_back(files_.size());
    files_.push_back({std::move(token)});
  }
}

void TokenFiles::Read(size_t file) {
  File& known = files_[file];
  const absl::StatusOr<std::string> token = ReadToken(known.token.file);
  if (!token.ok() && !known.unreadable) {
    log_.Log(LogLevel::kError, "admin.no_token",
             {{"token", known.token.name}, {"error", token.status()}});
  }
  known.unreadable = !token.ok();
  std::string hash = token.ok() ? tenants::HashOfToken(*token) : "";
  if (hash == known.hash) return;
  index_.erase({known.hash, file});
  known.hash = std::move(hash);
  if (token.ok()) index_.emplace(known.hash, file);
}

// If several files have the token, the first one counts.
const GateToken* TokenFiles::Confirm(const std::string& hash) {
  const auto found = index_.lower_bound({hash, 0});
  if (found == index_.end() || found->first != hash) return nullptr;
  const size_t file = found->second;
  Read(file);
  return files_[file].hash == hash ? &files_[file].token : nullptr;
}

absl::StatusOr<GateToken> TokenFiles::Find(std::string_view token, TimeMs now) {
  const std::string hash = tenants::HashOfToken(token);
  const MutexLock lock(mutex_);
  if (const GateToken* const known = Confirm(hash)) return *known;
  const TimeMs pause = static_cast<TimeMs>(files_.size()) * kPauseMsAFile;
  if (files_.size() <= kFewFiles || !all_read_at_ || now >= *all_read_at_ + pause) {
    all_read_at_ = now;
    for (size_t file = 0; file < files_.size(); ++file)
      Read(file);
  } else {
    for (const size_t file : of_operators_)
      Read(file);
  }
  if (const GateToken* const known = Confirm(hash)) return *known;
  for (const size_t file : of_operators_) {
    if (files_[file].unreadable)
      return absl::UnavailableError("the node cannot read the file of a token");
  }
  return absl::UnauthenticatedError("the token is not right");
}

}  // namespace skein::admin
