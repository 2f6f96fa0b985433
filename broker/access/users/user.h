// Built-in users and roles, and their bytes in the catalog.
//
// Purpose: the values, what makes one valid, and their encoding (proto/skein/catalog/v1). Thread:
// pure. Limits: the constants below. Errors: INVALID_ARGUMENT with "field: cause".
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "broker/access/auth/access_rules.h"
#include "broker/access/auth/password_hash.h"

namespace skein::users {

inline constexpr size_t kMaxNameBytes = 512;  // percent-encoded it still fits a path of the API
inline constexpr size_t kMaxNoteBytes = 1'024;
inline constexpr size_t kMaxPasswords = 2;
inline constexpr size_t kMaxRolesOfUser = 16;
inline constexpr size_t kMaxRules = 1'000;  // of a role, and of a user
inline constexpr size_t kMaxUserBytes = 64 << 10;
inline constexpr size_t kMaxRoleBytes = 256 << 10;

inline constexpr char kOpenWithoutRole[] =
    "this configuration lets a user without a role or a rule use any topic; give the user a role, "
    "or set access rules that deny by default";

struct User {
  std::string name;
  // The newest first; two during a rotation. None: the user logs in by certificate only.
  std::vector<auth::PasswordHash> passwords = {};
  std::string client_id = {};  // the user's only client id, reserved for this user; empty: any
  // The user's own rules are checked first, then the roles in order; the rest is denied. If the
  // user has neither rules nor roles, the node's rule files decide.
  std::vector<auth::Rule> rules = {};
  std::vector<std::string> roles = {};
  bool superuser = false;
  bool disabled = false;
  std::string note = {};
  std::string tenant = {};  // empty: none; else `name` and `client_id` have it, see AddTenant()
  // The name in the user's only certificate; empty: the user's own name. It has no tenant's prefix
  // and is unique in the cluster, so only an operator may set it.
  std::string certificate = {};
};

struct Role {
  std::string name;
  std::vector<auth::Rule> rules = {};
  std::string note = {};
};

// Returns what is wrong with a user name, a role name or a client id, or an empty string.
std::string FlawOfName(std::string_view name);

// Puts the user's tenant into its name and its client id, where it is not there yet.
void AddTenant(User* user);
// Why no further user can be tied to that client id or certificate.
std::string SecondTieText(std::string_view tie, std::string_view tied_user,
                          const char* field = "client_id");

// Pass new_rules = false to skip the check of rules that are stored already, perhaps by a release
// that checked less.
absl::Status Check(const User& user, bool new_rules = true);
absl::Status Check(const Role& role);

// The name is the entry's key, and not in its value.
std::string Encode(const User& user);
std::string Encode(const Role& role);
// Both return nullopt if the bytes are damaged.
std::optional<User> DecodeUser(std::string_view name, std::string_view value);
std::optional<Role> DecodeRole(std::string_view name, std::string_view value);
// These read one field of a stored user without decoding the rest.
std::string_view TiedIdOf(std::string_view value);
std::string_view TiedCertificateOf(std::string_view value);
std::string_view TenantOf(std::string_view value);
bool HasOwnRules(std::string_view value);

// The fields whose value only one user may have.
struct TieField {
  std::string_view (*of)(std::string_view value);
  const char* name;
};
inline constexpr TieField kTieFields[] = {{TiedIdOf, "client_id"},
                                          {TiedCertificateOf, "certificate"}};

}  // namespace skein::users
