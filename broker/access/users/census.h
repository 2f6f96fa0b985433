// How many users have each role, each kind of hash and each tenant.
//
// Purpose: answers without a scan. A table that was loaded or replaced is scanned once. Each later
// change only adjusts the counts. Owner: Directory. Thread: OnUpdate() on the catalog's shard; the
// rest as noted.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "broker/access/auth/password_hash.h"
#include "broker/access/catalog/catalog.h"
#include "broker/base/mutex.h"

namespace skein::users {

// About what an entry adds to catalog::Table::bytes().
inline int64_t BytesOfEntry(std::string_view key, std::string_view value) {
  constexpr size_t kOverhead = 15;
  return static_cast<int64_t>(key.size() + value.size() + kOverhead);
}

class Census {
 public:
  // User counts, indexed by the auth::PasswordHash::Kind of the newest password. The last element
  // counts users without a password.
  using ByHash = std::array<int64_t, auth::PasswordHash::kKinds + 1>;

  void OnUpdate(const catalog::Update& update);

  // These may scan the table, so no shard calls them.
  void Settle();
  ByHash UsersByHash();
  int64_t UsersOfRole(const std::string& role);
  struct TenantUse {
    int64_t users = 0;
    int64_t bytes = 0;  // by BytesOfEntry()
  };
  TenantUse UseOfTenant(const std::string& tenant);

  // Returns nothing until the table has been counted. It does not scan, so a shard may call it.
  std::optional<int64_t> CountedUsersOfRole(const std::string& role) const;

  // Returns the tenant that the name begins with, if users with passwords have been counted in it.
  // Otherwise it returns an empty name. Any thread.
  std::string_view TenantClaimedBy(std::string_view user_name) const;

  // Returns the hash of some user of the tenant (empty: of none) as a decoy. Each kind of hash is
  // drawn in proportion to the users that have it, and the same `lot` gets the same kind. Returns
  // nullopt if no such user with a password has been counted. Any thread.
  std::optional<auth::PasswordHash> Draw(std::string_view tenant, uint32_t lot) const;

 private:
  // The users of one tenant that have one kind of hash.
  struct Decoy {
    int64_t users = 0;
    std::optional<auth::PasswordHash> sample;
  };
  using Decoys = std::map<auth::PasswordHash::Kind, Decoy>;

  struct Counts {
    void Count(const catalog::Entry& entry, int64_t step);
    void Add(const Counts& other);

    ByHash by_hash{};
    absl::flat_hash_map<std::string, int64_t> by_role;
    absl::flat_hash_map<std::string, TenantUse> by_tenant;
    absl::flat_hash_map<std::string, Decoys> decoys;  // by tenant
  };

  Mutex scanning_;  // one scan at a time
  mutable Mutex mutex_;
  std::optional<catalog::Table> uncounted_ ABSL_GUARDED_BY(mutex_);  // not yet in counts_
  Counts counts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::users
