#include "broker/access/users/validators.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/user.h"

namespace skein::users {
namespace {

absl::Status CheckUserRoom(const catalog::Change& change, const std::optional<catalog::Entry>& old,
                           const catalog::Table& after, const UserLimits& limits) {
  if (old.has_value() && change.value->size() <= old->value.size()) return absl::OkStatus();
  if (!old.has_value() && after.count(change.kind) > limits.max_users) {
    return absl::ResourceExhaustedError(absl::StrCat("limits.max_users (", limits.max_users,
                                                     ") is reached; raise it on all nodes"));
  }
  if (BytesOf(after) <= limits.max_bytes) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("limits.max_user_bytes (", limits.max_bytes,
                                                   ") is reached; raise it on all nodes"));
}

// Disabling works at any limit.
bool OnlyDisables(const catalog::Change& change, const std::optional<catalog::Entry>& old) {
  constexpr size_t kFlagBytes = 3;
  if (!old.has_value() || change.value->size() > old->value.size() + kFlagBytes) return false;
  const std::optional<User> user = DecodeUser(change.key, *change.value);
  return user.has_value() && user->disabled;
}

// A user without a tie has the certificate with its own name.
absl::Status CheckNewCertificate(const User& user, const Ties& certificates,
                                 const catalog::Table& after) {
  std::string other = certificates.OtherUser(after, user.name, user.certificate);
  const std::optional<catalog::Entry> namesake = after.Find(EntryKind::kUser, user.certificate);
  if (other.empty() && namesake && TiedCertificateOf(namesake->value).empty())
    other = namesake->key;
  return other.empty()
             ? absl::OkStatus()
             : absl::AlreadyExistsError(SecondTieText(user.certificate, other, "certificate"));
}

bool FitsShare(int64_t own, int64_t more, uint64_t all, uint64_t limit) {
  if (more <= 0) return true;
  const uint64_t for_tenants = limit - limit / 10;
  return static_cast<uint64_t>(own + more) + all + static_cast<uint64_t>(more) <= for_tenants;
}

absl::Status ShareIsUsed(const char* limit) {
  return absl::ResourceExhaustedError(absl::StrCat("the tenant has used its share of ", limit,
                                                   "; delete users, or ask the operator"));
}

}  // namespace

// A user takes about 110 bytes, and a node holds the table twice while it is replaced.
UserLimits FitToMemory(UserLimits limits, uint64_t memory_bytes) {
  if (limits.max_users == 0) limits.max_users = std::max<uint64_t>(2'000'000, memory_bytes / 1'024);
  if (limits.max_bytes == 0) limits.max_bytes = std::max(uint64_t{512} << 20, memory_bytes / 8);
  return limits;
}

uint64_t BytesOf(const catalog::Table& table) {
  return table.bytes(EntryKind::kUser) + table.bytes(EntryKind::kRole);
}

UserRoom RoomOf(const catalog::Table& table, const UserLimits& limits) {
  const auto left = [](uint64_t most, uint64_t used) { return most - std::min(most, used); };
  return {left(limits.max_users, table.count(EntryKind::kUser)),
          left(limits.max_users, table.count(EntryKind::kRole)),
          left(limits.max_bytes, BytesOf(table))};
}

absl::Status CheckTenantShare(const catalog::Batch& batch, const catalog::Table& table,
                              const tenants::Spec& tenant, Census::TenantUse use,
                              const UserLimits& limits) {
  Census::TenantUse more;
  for (const catalog::Change& change : batch.changes) {
    if (change.kind != EntryKind::kUser || !change.value.has_value()) continue;
    const std::optional<catalog::Entry> old = table.Find(change.kind, change.key);
    if (OnlyDisables(change, old)) continue;
    more.users += old ? 0 : 1;
    more.bytes += BytesOfEntry(change.key, *change.value);
    if (old) more.bytes -= BytesOfEntry(old->key, old->value);
  }
  if (tenant.max_users == 0 &&
      !FitsShare(use.users, more.users, table.count(EntryKind::kUser), limits.max_users))
    return ShareIsUsed("limits.max_users");
  if (FitsShare(use.bytes, more.bytes, BytesOf(table), limits.max_bytes)) return absl::OkStatus();
  return ShareIsUsed("limits.max_user_bytes");
}

catalog::Validator UserValidator(const Guarded<UserLimits>* limits, const Ties* ties,
                                 const Ties* certificates, const tenants::Registry* registry) {
  return [limits, ties, certificates, registry](const catalog::Change& change,
                                                const catalog::Table& before,
                                                const catalog::Table& after) {
    if (!change.value.has_value()) return absl::OkStatus();
    const std::optional<User> user = DecodeUser(change.key, *change.value);
    if (!user.has_value()) return absl::InvalidArgumentError("the user cannot be decoded");
    if (absl::Status status = registry->CheckUser(user->name, user->tenant, after); !status.ok())
      return status;
    for (const std::string& role : user->roles) {
      if (after.Find(EntryKind::kRole, role).has_value()) continue;
      return absl::InvalidArgumentError(absl::StrCat("roles: there is no role ", auth::Quoted(role),
                                                     "; create it with `skeinmqctl roles set`"));
    }
    if (!user->client_id.empty() && !ties->IsTied(before, user->name, user->client_id)) {
      const std::string other = ties->OtherUser(after, user->name, user->client_id);
      if (!other.empty()) return absl::AlreadyExistsError(SecondTieText(user->client_id, other));
    }
    if (!user->certificate.empty() &&
        !certificates->IsTied(before, user->name, user->certificate)) {
      if (absl::Status status = CheckNewCertificate(*user, *certificates, after); !status.ok())
        return status;
    }
    const std::optional<catalog::Entry> old = before.Find(change.kind, change.key);
    if (OnlyDisables(change, old)) return absl::OkStatus();
    return CheckUserRoom(change, old, after, limits->Get());
  };
}

absl::Status CheckRoleUnused(const std::string& role, int64_t users) {
  if (users <= 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the role ", auth::Quoted(role), " is in use (users: ", users,
                   "); `skeinmqctl users list --role` shows them"));
}

catalog::Validator RoleValidator(const Guarded<UserLimits>* limits, const Census* census) {
  return [limits, census](const catalog::Change& change, const catalog::Table& before,
                          const catalog::Table& after) {
    if (!change.value.has_value()) {
      if (!before.Find(change.kind, change.key)) return absl::OkStatus();
      const std::optional<int64_t> users = census->CountedUsersOfRole(change.key);
      return users ? CheckRoleUnused(change.key, *users)
                   : absl::UnavailableError("its users are being counted; try again");
    }
    if (!DecodeRole(change.key, *change.value).has_value())
      return absl::InvalidArgumentError("the role cannot be decoded");
    return CheckUserRoom(change, before.Find(change.kind, change.key), after, limits->Get());
  };
}

}  // namespace skein::users
