// What shards tell each other about the login of a will that waits. See WillLogins and WillDoubts.
#pragma once

#include <cstdint>
#include <string>

#include "broker/base/types.h"
#include "broker/base/will_login.h"

namespace skein::shard {

// To the shard that has a client's socket: this will of the login can wait so long.
struct WillWatch {
  uint64_t login = 0;
  std::string client_id = {};
  TimeMs given_at = 0;         // by the clock of the session's owner; it names the will
  uint32_t delay_seconds = 0;  // 0: the will has ended
};

// Back to the session's present owner, which answers if the will has ended.
struct WillCheck {
  WillWatch will;
  bool revoked = false;  // the will ends now
};

// From each node to the next: all nodes with a lower number lack the will's credential.
struct WillDoubt {
  WillWatch will;
  std::string user_name = {};  // without the tenant
  WillLoginPtr login = {};
};

}  // namespace skein::shard
