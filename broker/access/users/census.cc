#include "broker/access/users/census.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "broker/access/tenants/names.h"
#include "broker/access/users/user.h"

namespace skein::users {

void Census::Counts::Count(const catalog::Entry& entry, int64_t step) {
  std::optional<User> user = DecodeUser(entry.key, entry.value);
  if (!user.has_value()) return;
  for (const std::string& role : user->roles)
    by_role[role] += step;
  if (!user->tenant.empty()) {
    TenantUse& use = by_tenant[user->tenant];
    use.users += step;
    use.bytes += step * BytesOfEntry(entry.key, entry.value);
  }
  if (user->passwords.empty()) {
    by_hash.back() += step;
    return;
  }
  const auth::PasswordHash::Kind kind = user->passwords.front().kind();
  by_hash[static_cast<size_t>(kind)] += step;
  Decoy& decoy = decoys[user->tenant][kind];
  decoy.users += step;
  if (step > 0) decoy.sample = std::move(user->passwords.front());
}

void Census::Counts::Add(const Counts& other) {
  for (size_t i = 0; i < by_hash.size(); ++i)
    by_hash[i] += other.by_hash[i];
  for (const auto& [role, count] : other.by_role) {
    if ((by_role[role] += count) == 0) by_role.erase(role);
  }
  for (const auto& [tenant, more] : other.by_tenant) {
    TenantUse& use = by_tenant[tenant];
    use = {use.users + more.users, use.bytes + more.bytes};
    if (use.users == 0 && use.bytes == 0) by_tenant.erase(tenant);
  }
  for (const auto& [tenant, kinds] : other.decoys) {
    Decoys& own = decoys[tenant];
    for (const auto& [kind, more] : kinds) {
      if (more.sample.has_value()) own[kind].sample = more.sample;
      if ((own[kind].users += more.users) == 0) own.erase(kind);
    }
    if (own.empty()) decoys.erase(tenant);
  }
}

void Census::OnUpdate(const catalog::Update& update) {
  Counts changes;
  absl::flat_hash_set<std::string_view> seen;
  for (const catalog::Write& write : update.writes) {
    if (write.kind != EntryKind::kUser || !seen.insert(write.key).second) continue;
    if (const auto old = update.before.Find(write.kind, write.key)) changes.Count(*old, -1);
    if (const auto now = update.after.Find(write.kind, write.key)) changes.Count(*now, 1);
  }
  const MutexLock lock(mutex_);
  if (!update.replaced) return counts_.Add(changes);
  counts_ = {};
  uncounted_ = update.after;
}

void Census::Settle() {
  const MutexLock one_scan(scanning_);
  for (std::optional<catalog::Table> table;;) {
    Counts counted;
    if (table.has_value()) {
      table->Scan(EntryKind::kUser, {}, {}, [&](const catalog::Entry& entry) {
        counted.Count(entry, 1);
        return true;
      });
    }
    const MutexLock lock(mutex_);
    if (!uncounted_.has_value()) return;
    if (table.has_value() && table->position() == uncounted_->position()) {
      counts_.Add(counted);
      return uncounted_.reset();
    }
    table = uncounted_;  // the first round, or the table was replaced again during the scan
  }
}

Census::ByHash Census::UsersByHash() {
  Settle();
  const MutexLock lock(mutex_);
  return counts_.by_hash;
}

int64_t Census::UsersOfRole(const std::string& role) {
  for (;;) {
    Settle();
    if (const std::optional<int64_t> users = CountedUsersOfRole(role)) return *users;
  }
}

std::optional<int64_t> Census::CountedUsersOfRole(const std::string& role) const {
  const MutexLock lock(mutex_);
  if (uncounted_.has_value()) return std::nullopt;
  const auto found = counts_.by_role.find(role);
  return found == counts_.by_role.end() ? 0 : found->second;
}

Census::TenantUse Census::UseOfTenant(const std::string& tenant) {
  for (;;) {
    Settle();
    const MutexLock lock(mutex_);
    if (uncounted_.has_value()) continue;
    const auto found = counts_.by_tenant.find(tenant);
    return found == counts_.by_tenant.end() ? TenantUse() : found->second;
  }
}

std::string_view Census::TenantClaimedBy(std::string_view user_name) const {
  const std::string_view tenant = tenants::TenantOfUser(user_name);
  if (tenant.empty()) return {};
  const MutexLock lock(mutex_);
  return counts_.decoys.contains(std::string(tenant)) ? tenant : std::string_view();
}

std::optional<auth::PasswordHash> Census::Draw(std::string_view tenant, uint32_t lot) const {
  const MutexLock lock(mutex_);
  const auto kinds = counts_.decoys.find(std::string(tenant));
  if (kinds == counts_.decoys.end()) return std::nullopt;
  const auto users_of = [](const Decoy& decoy) {
    return static_cast<uint64_t>(std::max<int64_t>(decoy.users, 0));
  };
  uint64_t all = 0;
  for (const auto& [kind, decoy] : kinds->second)
    all += users_of(decoy);
  uint64_t place = (all * lot) >> 32;
  for (const auto& [kind, decoy] : kinds->second) {
    if (place < users_of(decoy)) return decoy.sample;
    place -= users_of(decoy);
  }
  return std::nullopt;
}

}  // namespace skein::users
