// The pre-shared keys, and the passwords in files, that a reload has just removed or changed.
//
// Purpose: a session does not know its client's secret, because secrets enter no record or frame.
// So the shards ask here whether the delayed will of an offline session is older than a revocation.
// Owner: shared by the Chain and whoever reloads. Thread: any. Limits: a revocation is remembered
// for kRememberMs, which is long enough for each shard's pass over its sessions.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/base/preshared_keys.h"
#include "broker/base/types.h"

namespace skein::auth {

class RevokedKeys {
 public:
  static constexpr TimeMs kRememberMs = 60'000;

  // A listener has other keys; null: none. tenant: the listener's. now: by the wall clock.
  void OnReload(const std::string& listener, std::string_view tenant, const PresharedKeys* before,
                const PresharedKeys* after, TimeMs now);
  // name: as the listener's file has it.
  void Add(const std::string& listener, std::string_view tenant, std::string_view name, TimeMs now);
  void ForgetOld(TimeMs now);
  // Returns 0 if the user's key has not been revoked. listener: empty for any.
  TimeMs RevokedAt(std::string_view listener, std::string_view user_name) const;

 private:
  struct Revocation {
    std::string listener;
    TimeMs at = 0;
  };

  mutable Mutex mutex_;
  std::multimap<std::string, Revocation, std::less<>> by_user_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::auth
