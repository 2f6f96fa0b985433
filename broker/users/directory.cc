#include "broker/users/directory.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace skein::users {
namespace {

using StandingState = auth::Standing::State;

void AddFinalDenial(std::string source, auth::AccessRules* out) {
  auth::Rule rest;
  rest.source = std::move(source);
  out->Add(rest).IgnoreError();  // it has nothing that could be wrong
}

// A rule that is left out might have been a denial, so everything behind it is denied.
void AddNumbered(std::vector<auth::Rule> rules, const std::string& owner, auth::AccessRules* out) {
  for (size_t i = 0; i < rules.size(); ++i) {
    rules[i].source = absl::StrCat(owner, ", rule ", i + 1);
    if (!out->Add(rules[i]).ok()) return AddFinalDenial(rules[i].source + " is damaged", out);
  }
}

// Null: nothing speaks against it.
const char* WhyRevoked(const User& user, std::string_view client_id, uint64_t password) {
  if (user.disabled) return "the user is disabled";
  if (!user.client_id.empty() && user.client_id != client_id)
    return "the user is tied to another client id";
  const auto is_it = [password](const auth::PasswordHash& hash) {
    return DigestOf(hash) == password;
  };
  if (password != 0 && std::none_of(user.passwords.begin(), user.passwords.end(), is_it))
    return "the user has another password";
  return nullptr;
}

}  // namespace

uint64_t DigestOf(const auth::PasswordHash& hash) {
  const std::string& bytes = hash.parts().hash;
  return XXH3_64bits(bytes.data(), bytes.size()) | 1;
}

Directory::Directory(catalog::Catalog* catalog, UserLimits limits) : catalog_(*catalog) {
  catalog_.AddKind(EntryKind::kUser, UserValidator(limits));
  catalog_.AddKind(EntryKind::kRole, RoleValidator(limits));
  catalog_.Watch([this](const catalog::Update& update) { OnUpdate(update); });
}

void Directory::OnChange(std::function<void()> recheck) {
  const MutexLock lock(mutex_);
  recheck_ = std::move(recheck);
}

size_t Directory::BucketOf(std::string_view name) {
  return XXH3_64bits(name.data(), name.size()) % kBuckets;
}

void Directory::OnUpdate(const catalog::Update& update) {
  census_.OnUpdate(update);
  const uint64_t next = updates_.load() + 1;
  bool concerns_clients = update.replaced;
  if (update.replaced) all_changed_at_ = next;
  for (const catalog::Write& write : update.writes) {
    if (write.kind != EntryKind::kUser && write.kind != EntryKind::kRole) continue;
    if (write.value.has_value() && !update.before.Find(write.kind, write.key)) continue;
    (write.kind == EntryKind::kRole ? all_changed_at_ : changed_at_[BucketOf(write.key)]) = next;
    concerns_clients = true;
  }
  if (!concerns_clients) return;
  updates_ = next;
  const MutexLock lock(mutex_);
  if (recheck_) recheck_();
}

std::optional<Directory::Found> Directory::Find(std::string_view name) const {
  const uint64_t checked = updates_.load();  // before the table, which is at least as new then
  catalog::Table table = catalog_.table();
  const std::optional<catalog::Entry> entry = table.Find(EntryKind::kUser, name);
  if (!entry.has_value()) return std::nullopt;
  std::optional<User> user = DecodeUser(name, entry->value);
  if (!user.has_value()) user.emplace(User{std::string(name)}).disabled = true;
  const auth::Account account{entry->created, table.revision(), 0, checked};
  return Found{*std::move(user), account, std::move(table)};
}

auth::RulesPtr Directory::RulesOfRoles(const Found& found) {
  std::string key;
  for (const std::string& name : found.user.roles) {
    const std::optional<catalog::Entry> role = found.table.Find(EntryKind::kRole, name);
    // A revision can come again after a restore; with the value it names one role.
    absl::StrAppend(&key, name, "\n", role ? role->revision : 0, " ",
                    role ? XXH3_64bits(role->value.data(), role->value.size()) : 0, "\n");
  }
  {
    const MutexLock lock(mutex_);
    if (const auth::RulesPtr* const known = compiled_.Find(key)) return *known;
  }
  auto rules = std::make_shared<auth::AccessRules>(false);
  for (const std::string& name : found.user.roles) {
    const std::optional<catalog::Entry> entry = found.table.Find(EntryKind::kRole, name);
    std::optional<Role> role = entry ? DecodeRole(name, entry->value) : std::nullopt;
    role ? AddNumbered(std::move(role->rules), "role " + name, rules.get())
         : AddFinalDenial("role " + name + " is missing", rules.get());
  }
  AddFinalDenial("no rule of the user or its roles", rules.get());
  const MutexLock lock(mutex_);
  return compiled_.Touch(key) = std::move(rules);
}

auth::Rights Directory::RightsOf(const Found& found) {
  const User& user = found.user;
  auth::Rights rights{user.superuser, user.disabled, user.client_id};
  if (user.rules.empty() && user.roles.empty()) return rights;
  rights.rules = RulesOfRoles(found);
  if (user.rules.empty()) return rights;
  auto own = std::make_shared<auth::AccessRules>(false);
  AddNumbered(user.rules, "user " + user.name, own.get());
  own->Append(std::move(rights.rules));
  rights.rules = std::move(own);
  return rights;
}

std::optional<auth::Rights> Directory::RightsOf(std::string_view user_name) {
  const std::optional<Found> found = Find(user_name);
  return found ? std::optional(RightsOf(*found)) : std::nullopt;
}

auth::Grant Directory::GrantFor(const Found& found) {
  auth::Rights rights = RightsOf(found);
  auth::Grant grant;
  grant.user_name = found.user.name;
  grant.owns_client_id = !rights.client_id.empty();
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
    seed = XXH3_64bits(first.value.data(), first.value.size());
    return false;
  });
  return census_.Draw(static_cast<uint32_t>(XXH3_64bits_withSeed(name.data(), name.size(), seed)));
}

auth::Decision Directory::Begin(const auth::ConnectRequest&, const Done&,
                                std::unique_ptr<auth::Exchange>*) {
  return auth::Decision::Ignore();
}

bool Directory::IsRemoved(std::string_view user_name, bool) {
  return catalog_.IsCurrent() && !catalog_.table().Find(EntryKind::kUser, user_name);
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
