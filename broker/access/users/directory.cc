#include "broker/access/users/directory.h"

#include <algorithm>
#include <utility>

#include "broker/access/tenants/names.h"
#include "broker/base/hash.h"

namespace skein::users {
namespace {

using StandingState = auth::Standing::State;

bool HasPassword(const User& user, uint64_t digest) {
  return std::ranges::any_of(user.passwords,
                             [digest](const auto& hash) { return DigestOf(hash) == digest; });
}

// Returns null if the login is still valid.
const char* WhyRevoked(const User& user, std::string_view client_id, uint64_t password) {
  if (user.disabled) return auth::kUserDisabled;
  if (!user.client_id.empty() && user.client_id != client_id)
    return "the user is tied to another client id";
  if (password != 0 && !HasPassword(user, password) && password != DigestOfCertificate(user))
    return auth::kOtherPassword;
  // Without a tie, the certificate has had the user's name.
  if (password == 0 && !user.certificate.empty() &&
      user.certificate != tenants::OwnUserName(user.tenant, user.name))
    return "the user is tied to another certificate";
  return nullptr;
}

}  // namespace

uint64_t DigestOf(const auth::PasswordHash& hash) {
  const std::string& bytes = hash.parts().hash;
  return StableHash(bytes) | 1;
}

uint64_t DigestOfCertificate(const User& user) {
  return user.certificate.empty() ? 0 : StableHash(user.certificate) | 1;
}

Directory::Directory(catalog::Catalog* catalog, UserLimits limits)
    : catalog_(*catalog), limits_(limits) {
  catalog_.AddKind(EntryKind::kUser, UserValidator(&limits_, &ties_, &certificates_, &tenants_));
  catalog_.AddKind(EntryKind::kErasure, [](const auto&...) { return absl::OkStatus(); });
  catalog_.AddKind(EntryKind::kRole, RoleValidator(&limits_, &census_));
  catalog_.Watch([this](const catalog::Update& update) { OnUpdate(update); });
}

void Directory::OnChange(std::function<void()> recheck) {
  const MutexLock lock(mutex_);
  recheck_ = std::move(recheck);
}

std::string Directory::WarningAbout(const User& user) {
  return WarningOf(user, compiled_.Of(user, catalog_.table()), access_config());
}

std::vector<std::string> Directory::TakeWarnings() {
  if (!unreviewed_.exchange(false)) return {};
  return WarningsOf(catalog_.table(), ties_);
}

size_t Directory::BucketOf(std::string_view name) {
  return StableHash(name) % kBuckets;
}

void Directory::OnUpdate(const catalog::Update& update) {
  census_.OnUpdate(update);
  ties_.OnUpdate(update);
  certificates_.OnUpdate(update);
  if (update.replaced) unreviewed_ = true;
  const uint64_t next = updates_.load() + 1;
  bool concerns_clients = update.replaced;
  if (update.replaced) all_changed_at_ = next;
  for (const catalog::Write& write : update.writes) {
    concerns_clients |= write.kind == EntryKind::kTenant;
    if (write.kind != EntryKind::kUser && write.kind != EntryKind::kRole) continue;
    const bool of_role = write.kind == EntryKind::kRole;
    const std::optional<catalog::Entry> old = update.before.Find(write.kind, write.key);
    if (write.value.has_value() && !old.has_value()) {
      concerns_clients |= !of_role && !TiedIdOf(*write.value).empty();
      continue;
    }
    if (of_role) compiled_.Forget(write.key);
    if (!of_role && write.value.has_value()) NoteNewPasswords(*old, *write.value);
    (of_role ? all_changed_at_ : changed_at_[BucketOf(write.key)]) = next;
    concerns_clients = true;
  }
  if (!concerns_clients) return;
  updates_ = next;
  const MutexLock lock(mutex_);
  if (recheck_) recheck_();
}

// Forgets the logins of a rotation that has ended, and records when a password was set. A node that
// is catching up records nothing, because it cannot tell how old the change is.
void Directory::NoteNewPasswords(const catalog::Entry& before, std::string_view after) {
  const std::optional<User> old = DecodeUser(before.key, before.value);
  const std::optional<User> user = DecodeUser(before.key, after);
  if (!old.has_value() || !user.has_value()) return;
  if (user->passwords.size() < old->passwords.size()) {
    for (const auth::PasswordHash& hash : old->passwords)
      rotation_logins_.Forget({old->name, DigestOf(hash)});
  }
  if (!catalog_.IsCurrent()) return;
  const TimeMs now = catalog_.Now();
  const MutexLock lock(mutex_);
  for (const auth::PasswordHash& hash : user->passwords) {
    if (!HasPassword(*old, DigestOf(hash))) password_set_at_.Touch(DigestOf(hash)) = now;
  }
}

TimeMs Directory::PasswordsSince(const User& user) {
  if (user.passwords.empty()) return 0;
  TimeMs since = kNever;
  const MutexLock lock(mutex_);
  for (const auth::PasswordHash& hash : user.passwords) {
    const TimeMs* const set_at = password_set_at_.Find(DigestOf(hash));
    since = std::min(since, set_at == nullptr ? 0 : *set_at);
  }
  return since;
}

std::optional<Directory::Found> Directory::Find(std::string_view name) const {
  const uint64_t checked = updates_.load();  // read first, so the table is at least as new
  catalog::Table table = catalog_.table();
  const std::optional<catalog::Entry> entry = table.Find(EntryKind::kUser, name);
  if (!entry.has_value()) return std::nullopt;
  std::optional<User> user = DecodeUser(name, entry->value);
  if (!user.has_value()) user.emplace(User{std::string(name)}).disabled = true;
  const auth::Account account{entry->created, table.revision(), 0, checked};
  return Found{*std::move(user), account, std::move(table)};
}

// A tenant chooses its users' names, so they never decide which tenant a certificate has.
std::optional<Directory::Found> Directory::FindByCertificate(std::string_view tenant,
                                                             std::string_view name) const {
  const std::string tied = certificates_.OtherUser(catalog_.table(), {}, name);
  const bool fits = !tied.empty() && (tenant.empty() || tenants::TenantOfUser(tied) == tenant);
  std::optional<Found> found = Find(fits ? tied : tenants::WholeUserName(tenant, name));
  return found && found->user.certificate == (fits ? name : "") ? found : std::nullopt;
}

auth::Rights Directory::RightsOf(const Found& found) {
  const User& user = found.user;
  return {.superuser = user.superuser,
          .disabled = user.disabled,
          .client_id = user.client_id,
          .rules = compiled_.Of(user, found.table),
          .passwords_since = PasswordsSince(user),
          .account_id = found.account.id};
}

std::optional<auth::Rights> Directory::RightsOf(std::string_view user_name) {
  const std::optional<Found> found = Find(user_name);
  return found ? std::optional(RightsOf(*found)) : std::nullopt;
}

auth::Grant Directory::GrantFor(const Found& found) {
  auth::Rights rights = RightsOf(found);
  auth::Grant grant;
  grant.user_name = found.user.name;
  grant.tenant = found.user.tenant;
  grant.client_id = std::move(rights.client_id);
  grant.superuser = rights.superuser;
  grant.rules = std::move(rights.rules);
  grant.account = found.account;
  return grant;
}

std::optional<auth::PasswordHash> Directory::DecoyFor(std::string_view name) const {
  // The first user's hash is a seed that all nodes share and no client knows.
  uint64_t seed = 0;
  catalog_.table().Scan(EntryKind::kUser, {}, {}, [&](const catalog::Entry& first) {
    seed = StableHash(first.value);
    return false;
  });
  return census_.Draw(census_.TenantClaimedBy(name), static_cast<uint32_t>(StableHash(name, seed)));
}

auth::Decision Directory::Begin(const auth::ConnectRequest&, const Done&,
                                std::unique_ptr<auth::Exchange>*) {
  return auth::Decision::Ignore();
}

bool Directory::IsRemoved(std::string_view user_name, bool) {
  return catalog_.IsCurrent() && !catalog_.table().Find(EntryKind::kUser, user_name);
}

bool Directory::IsReserved(std::string_view client_id, std::string_view user_name) {
  const catalog::Table table = catalog_.table();
  return table.count(EntryKind::kUser) > 0 &&
         !ties_.OtherUser(table, user_name, client_id).empty() &&
         !ties_.IsTied(table, user_name, client_id);
}

auth::Standing Directory::ReadStanding(std::string_view name, std::string_view client_id,
                                       const auth::Account& account) {
  // A session from the disk may be newer than the table of a node that is catching up.
  if (account.revision == 0 && catalog_.revision() < account.id) return {};
  const std::optional<Found> found = Find(name);
  if (!found.has_value() || found->account.id != account.id)
    return {StandingState::kDeleted, "the user has been deleted"};
  if (const char* const why = WhyRevoked(found->user, client_id, account.password))
    return {StandingState::kRevoked, why};
  auth::Standing standing{StandingState::kChanged};
  standing.rights = RightsOf(*found);
  standing.account = found->account;
  standing.account.password = account.password;
  return standing;
}

auth::Standing Directory::StandingOf(std::string_view user_name, std::string_view client_id,
                                     const auth::Account& account) {
  const bool sure = serves_when_unsure_ || catalog_.IsCurrent();
  const bool unchanged =
      account.checked >= std::max(all_changed_at_.load(), changed_at_[BucketOf(user_name)].load());
  auth::Standing standing =
      unchanged ? auth::Standing() : ReadStanding(user_name, client_id, account);
  standing.sure = sure;
  return standing;
}

auth::Decision Directory::Renew(auth::Decision login) {
  auth::Grant& grant = login.grant;
  const auth::Standing standing = ReadStanding(grant.user_name, grant.client_id, grant.account);
  if (standing.revoked())
    return auth::Decision::Deny(mqtt::ReasonCode::kNotAuthorized, standing.why);
  if (standing.state != StandingState::kChanged)
    return auth::Decision::Deny(mqtt::ReasonCode::kServerUnavailable, auth::kUsersUnsure);
  grant.superuser = standing.rights.superuser;
  grant.rules = standing.rights.rules;
  grant.account = standing.account;
  return login;
}

auth::Decision Directory::Confirm(auth::Decision login, const Done& done) {
  const catalog::Revision revision = login.grant.account.revision;
  if ((serves_when_unsure_ || catalog_.IsCurrent()) && catalog_.revision() >= revision)
    return Renew(std::move(login));
  catalog_.Await(revision, [this, waiting = std::move(login), done](bool current) {
    done(current || serves_when_unsure_
             ? Renew(waiting)
             : auth::Decision::Deny(mqtt::ReasonCode::kServerUnavailable, auth::kUsersUnsure));
  });
  return auth::Decision::Pending();
}

}  // namespace skein::users
