// Which password a user logs in with while it has two.
//
// Purpose: sessions show the passwords of the clients that are there. RotationLogins adds the
// devices that connect only briefly. Owner: Directory. Thread: any. Limits: the logins of the last
// kRemembered passwords are kept, in memory only.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/base/thread_annotations.h"
#include "broker/access/auth/password_use.h"
#include "broker/base/mutex.h"
#include "broker/base/recent_map.h"

namespace skein::users {

enum class PasswordInUse : uint8_t { kUnknown, kOld, kNew };

// all_nodes: every node has reported. Otherwise the old password may be in use unseen.
PasswordInUse JudgeRotation(const auth::PasswordUse& old_use, const auth::PasswordUse& new_use,
                            bool all_nodes);

class RotationLogins {
 public:
  static constexpr size_t kRemembered = 1'000'000;

  void Record(const auth::PasswordKey& password, TimeMs now);
  void Forget(const auth::PasswordKey& password);
  // Returns 0 if no login is known.
  TimeMs LastLogin(const auth::PasswordKey& password);

 private:
  Mutex mutex_;
  RecentMap<size_t, TimeMs> logins_ ABSL_GUARDED_BY(mutex_){kRemembered};  // by the key's hash
};

}  // namespace skein::users
