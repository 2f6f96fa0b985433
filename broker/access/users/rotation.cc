#include "broker/access/users/rotation.h"

#include "absl/hash/hash.h"

namespace skein::users {

PasswordInUse JudgeRotation(const auth::PasswordUse& old_use, const auth::PasswordUse& new_use,
                            bool all_nodes) {
  if (old_use.sessions > 0 || old_use.login_at > new_use.login_at) return PasswordInUse::kOld;
  return new_use.seen() && all_nodes ? PasswordInUse::kNew : PasswordInUse::kUnknown;
}

void RotationLogins::Record(const auth::PasswordKey& password, TimeMs now) {
  const MutexLock lock(mutex_);
  logins_.Touch(absl::HashOf(password)) = now;
}

void RotationLogins::Forget(const auth::PasswordKey& password) {
  const MutexLock lock(mutex_);
  logins_.Erase(absl::HashOf(password));
}

TimeMs RotationLogins::LastLogin(const auth::PasswordKey& password) {
  const MutexLock lock(mutex_);
  const TimeMs* const time = logins_.Find(absl::HashOf(password));
  return time == nullptr ? 0 : *time;
}

}  // namespace skein::users
