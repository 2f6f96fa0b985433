#include "broker/access/auth/revoked_keys.h"

#include <algorithm>

#include "broker/access/tenants/names.h"

namespace skein::auth {

void RevokedKeys::OnReload(const std::string& listener, std::string_view tenant,
                           const PresharedKeys* before, const PresharedKeys* after, TimeMs now) {
  if (before == nullptr || before == after) return;
  for (const auto& [identity, key] : *before) {
    if (after == nullptr || !after->contains(identity) || after->at(identity) != key)
      Add(listener, tenant, identity, now);
  }
}

void RevokedKeys::Add(const std::string& listener, std::string_view tenant, std::string_view name,
                      TimeMs now) {
  const MutexLock lock(mutex_);
  by_user_.emplace(tenants::WholeUserName(tenant, name), Revocation{listener, now});
}

void RevokedKeys::ForgetOld(TimeMs now) {
  const MutexLock lock(mutex_);
  std::erase_if(by_user_, [now](const auto& each) { return each.second.at + kRememberMs < now; });
}

TimeMs RevokedKeys::RevokedAt(std::string_view listener, std::string_view user_name) const {
  TimeMs last = 0;
  const MutexLock lock(mutex_);
  for (auto [each, end] = by_user_.equal_range(user_name); each != end; ++each) {
    if (listener.empty() || listener == each->second.listener)
      last = std::max(last, each->second.at);
  }
  return last;
}

}  // namespace skein::auth
