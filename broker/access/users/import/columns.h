// The columns of a table of users, and their titles in other brokers and in databases.
//
// Thread: pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>

namespace skein::users {

enum TableColumn : uint8_t {
  kNameColumn,
  kPasswordColumn,
  kHashColumn,
  kSaltColumn,
  kClientIdColumn,
  kSuperuserColumn,
  kRolesColumn,
  kDisabledColumn,
  kLockedColumn,
  kEnabledColumn,
  kNoteColumn,
  kTenantColumn,     // also EMQX's namespace and VerneMQ's mountpoint
  kRowNumberColumn,  // a database's key, which is left out
  kNoColumn,
};
using TableRow = std::array<std::string, kNoColumn>;

inline constexpr char kKnownColumns[] =
    "name (or user_id), password, password_hash, salt, superuser (or is_superuser), client_id, "
    "tenant (or namespace, mountpoint), roles, disabled, locked, enabled (or active), note";

// True if a login depends on each byte of the column's text.
inline bool IsCredential(TableColumn column) {
  return column <= kClientIdColumn;
}

TableColumn ColumnOf(const std::string& written);

// True for an unknown title such as "Tenant ID".
bool MayNameTenant(const std::string& title);

// True if an unknown column only describes a device or a person. Any other may be meant to
// restrict.
bool IsDescriptive(const std::string& title);

}  // namespace skein::users
