// What is known about the use of a built-in user's password.
//
// Purpose: tells an operator whether a rotation can be finished. Thread: values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "broker/base/types.h"

namespace skein::auth {

struct PasswordUse {
  // Adds what another shard or node knows.
  void Merge(const PasswordUse& other) {
    sessions += other.sessions;
    if (client_id.empty()) client_id = other.client_id;
    login_at = std::max(login_at, other.login_at);
  }

  bool seen() const { return sessions > 0 || login_at > 0; }

  uint64_t sessions = 0;       // whose last login had this password, connected or not
  std::string client_id = {};  // of one of those sessions
  TimeMs login_at = 0;         // of the last login during a rotation; 0: none is known
};

// A user name and an Account::password. The name is needed since imported users can share a hash.
using PasswordKey = std::pair<std::string, uint64_t>;
using PasswordUses = absl::flat_hash_map<PasswordKey, PasswordUse>;

}  // namespace skein::auth
