// What the catalog's owner checks before it commits a user or a role.
//
// Purpose: the checks that need the table: a user's roles exist, its new client id is no other
// user's, and the limits hold. The writer
// has checked the value itself (user.h). A change that takes no more room, or disables a user,
// passes at any limit. Thread: pure. Errors: INVALID_ARGUMENT; ALREADY_EXISTS for a client id;
// RESOURCE_EXHAUSTED at a limit.
#pragma once

#include <cstdint>

#include "broker/access/catalog/batch.h"
#include "broker/access/tenants/registry.h"
#include "broker/access/users/census.h"
#include "broker/access/users/ties.h"
#include "broker/base/mutex.h"

namespace skein::users {

struct UserLimits {
  uint64_t max_users = UINT64_MAX;  // also the limit for roles
  uint64_t max_bytes = UINT64_MAX;  // of users and roles, as they are held in memory
};

// Replaces each limit of 0 by the default for a node with so much memory.
UserLimits FitToMemory(UserLimits limits, uint64_t memory_bytes);

// The memory that users and roles take, as UserLimits::max_bytes counts it.
uint64_t BytesOf(const catalog::Table& table);

// What can still be added within the limits.
struct UserRoom {
  uint64_t users = UINT64_MAX;
  uint64_t roles = UINT64_MAX;
  uint64_t bytes = UINT64_MAX;
};
UserRoom RoomOf(const catalog::Table& table, const UserLimits& limits);

// For a batch from a tenant's token. The tenant may grow while it has no more than the room that
// stays free for others. A tenth of each limit is kept for operators. A tenant's own max_users
// replaces that rule for the number of users.
absl::Status CheckTenantShare(const catalog::Batch& batch, const catalog::Table& table,
                              const tenants::Spec& tenant, Census::TenantUse use,
                              const UserLimits& limits);

catalog::Validator UserValidator(const Guarded<UserLimits>* limits, const Ties* ties,
                                 const Ties* certificates, const tenants::Registry* registry);
catalog::Validator RoleValidator(const Guarded<UserLimits>* limits, const Census* census);
// Returns FAILED_PRECONDITION if the role cannot be erased, because so many users have it.
absl::Status CheckRoleUnused(const std::string& role, int64_t users);

}  // namespace skein::users
