// What a shard knows of a built-in user (broker/users).
//
// Purpose: a login names the user as it was at one revision of the catalog, and the shard asks
// later what has become of it. Thread: values.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "broker/base/types.h"

namespace skein::auth {

class AccessRules;

// All nodes have the same catalog, so the first three mean the same on each.
struct Account {
  // The revision that created the user: a name that is used again has another. 0: no built-in user.
  uint64_t id = 0;
  // Of the catalog, when the user's rights were read. 0: never; the session was loaded from a disk.
  uint64_t revision = 0;
  // A digest of the stored hash that the password matched. 0: no password was checked.
  uint64_t password = 0;
  // Of this node alone: it knows the user as of so many changes. 0: it has not looked yet.
  uint64_t checked = 0;

  explicit operator bool() const { return id != 0; }
};

struct Rights {
  bool superuser = false;
  bool disabled = false;
  std::string client_id = {};  // the only one that the user may have; empty: any
  // The user's own, then those of its roles, then a denial of the rest. Null: the node's decide.
  std::shared_ptr<const AccessRules> rules = {};
  // A login before this time had a password that is revoked. 0: this node has seen no rotation.
  TimeMs passwords_since = 0;
};

// Why a login gets CONNACK 0x88.
inline constexpr char kUsersUnsure[] = "this node has not caught up with the built-in users";

inline constexpr char kUserDisabled[] = "the user is disabled";
inline constexpr char kOtherPassword[] = "the user has another password";
inline constexpr char kClientIdReserved[] = "the client id is tied to another user";

// What has become of an Account.
struct Standing {
  enum class State : uint8_t {
    kUnchanged,
    kChanged,  // perhaps: `rights` and `account` are the current ones
    kRevoked,  // disabled, or its password or client id is another one
    kDeleted,
  };
  bool revoked() const { return state == State::kRevoked || state == State::kDeleted; }

  State state = State::kUnchanged;
  const char* why = "";  // if revoked(); static storage
  bool sure = true;      // false: this node may have missed a change
  Rights rights = {};
  Account account = {};
};

}  // namespace skein::auth
