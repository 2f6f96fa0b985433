#include "broker/access/users/ties.h"

#include <algorithm>
#include <optional>

#include "broker/base/absl_view.h"

namespace skein::users {

// Returns an empty string if the user is not tied, or is tied to its own name.
std::string_view Ties::IndexedTieOf(const std::optional<catalog::Entry>& entry) const {
  const std::string_view tie = entry ? tie_of_(entry->value) : "";
  return entry && tie != entry->key ? tie : "";
}

bool Ties::IsTied(const catalog::Table& table, std::string_view user_name,
                  std::string_view tie) const {
  const std::optional<catalog::Entry> entry = table.Find(EntryKind::kUser, user_name);
  return entry && !tie.empty() && tie_of_(entry->value) == tie;
}

void Ties::OnUpdate(const catalog::Update& update) {
  if (update.replaced) {
    UsersById all;
    update.after.Scan(EntryKind::kUser, {}, {}, [&](const catalog::Entry& entry) {
      if (const std::string_view id = IndexedTieOf(entry); !id.empty())
        all[AsAbsl(id)].emplace_back(entry.key);
      return true;
    });
    const MutexLock lock(mutex_);
    return users_.swap(all);
  }
  // An update may name a user twice.
  for (const catalog::Write& write : update.writes) {
    if (write.kind != EntryKind::kUser) continue;
    const std::string_view old_id = IndexedTieOf(update.before.Find(write.kind, write.key));
    const std::string_view new_id = IndexedTieOf(update.after.Find(write.kind, write.key));
    if (old_id == new_id) continue;
    const MutexLock lock(mutex_);
    if (const auto found = users_.find(AsAbsl(old_id)); found != users_.end()) {
      auto& names = found->second;
      names.erase(std::remove(names.begin(), names.end(), write.key), names.end());
      if (names.empty()) users_.erase(found);
    }
    if (new_id.empty()) continue;
    auto& names = users_[AsAbsl(new_id)];
    if (std::ranges::count(names, write.key) == 0) names.push_back(write.key);
  }
}

std::string Ties::OtherUser(const catalog::Table& table, std::string_view user_name,
                            std::string_view tie) const {
  if (tie != user_name && IsTied(table, tie, tie)) return std::string(tie);
  const MutexLock lock(mutex_);
  const auto found = users_.find(AsAbsl(tie));
  if (found == users_.end()) return {};
  for (const std::string& name : found->second) {
    if (name != user_name && IsTied(table, name, tie)) return name;
  }
  return {};
}

}  // namespace skein::users
