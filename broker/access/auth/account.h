// What a shard knows of a built-in user (broker/access/users).
//
// Purpose: a login records the user as of one revision of the catalog. The shard asks later whether
// that user has been changed, revoked or deleted. Thread: values.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "broker/base/types.h"

namespace skein::auth {

class AccessRules;

// All nodes have the same catalog, so `id`, `revision` and `password` are valid on every node.
struct Account {
  // The revision that created the user, so a user that is created again under the same name has
  // another id. 0: the client is no built-in user.
  uint64_t id = 0;
  // The catalog's revision when the user's rights were read. 0: they were never read, because the
  // session was loaded from disk.
  uint64_t revision = 0;
  // A digest of the stored hash that the password matched. 0: no password was checked.
  uint64_t password = 0;
  // The value of this node's counter of user updates when the user was last read. It means nothing
  // on other nodes. 0: this node has not read the user yet.
  uint64_t checked = 0;

  explicit operator bool() const { return id != 0; }
};

struct Rights {
  bool superuser = false;
  bool disabled = false;
  std::string client_id = {};  // the only client id that the user may use; empty: any
  // The user's own rules, then those of its roles, then a denial of the rest. Null: the node's
  // rule files decide, and without one the user may do nothing.
  std::shared_ptr<const AccessRules> rules = {};
  // A login before this time had a password that is revoked. 0: this node has seen no rotation.
  TimeMs passwords_since = 0;
  bool asks_about_topics = false;  // each login of a built-in user does, see Grant
  uint64_t account_id = 0;         // see Account
};

// Why a login gets CONNACK 0x88.
inline constexpr char kUsersUnsure[] = "this node has not caught up with the built-in users";

inline constexpr char kUserDisabled[] = "the user is disabled";
inline constexpr char kOtherPassword[] = "the user has another password";
inline constexpr char kClientIdReserved[] = "the client id is tied to another user";

// Whether the user behind an Account has been changed, revoked or deleted since it was read.
struct Standing {
  enum class State : uint8_t {
    kUnchanged,
    kChanged,  // may have changed: `rights` and `account` hold the current values
    kRevoked,  // the user is disabled, or has another password or client id now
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
