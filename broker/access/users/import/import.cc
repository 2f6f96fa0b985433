#include "broker/access/users/import/import.h"

#include <algorithm>
#include <tuple>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/tenants/names.h"
#include "broker/base/typed_text.h"

namespace skein::users {

std::optional<ImportFormat> ParseImportFormat(const std::string& word) {
  return ParseEnum<ImportFormat>(word, kImportFormats);
}

std::string Import::PlaceOf(size_t line) const {
  return line == 0 ? file_ : absl::StrCat(file_, ":", line);
}

void Import::RefuseAt(const std::string& place, const std::string& why) {
  if (++error_count_ <= kMostErrors) errors_.push_back(absl::StrCat(place, ": ", why));
}

void Import::NoteAt(const std::string& place, const std::string& what) {
  if (notes_.size() < kMostNotes) notes_.push_back(absl::StrCat(place, ": ", what));
  if (notes_.size() == kMostNotes) notes_.push_back(file_ + ": further notes are left out");
}

void Import::AddUser(size_t line, User user, std::string password) {
  if (user_bytes_ > settings_.max_bytes) return;  // the file is refused already
  for (const std::string& role : settings_.roles) {
    if (std::ranges::count(user.roles, role) == 0) user.roles.push_back(role);
  }
  if (user.tenant.empty()) user.tenant = settings_.tenant;
  if (!settings_.tenant.empty() && user.tenant != settings_.tenant) {
    return Refuse(line, absl::StrCat("the user has the tenant ", auth::Quoted(user.tenant),
                                     ", but the import is for ", auth::Quoted(settings_.tenant),
                                     "; remove the user, or leave --tenant out"));
  }
  if (settings_.tie_client_id && user.client_id.empty())
    user.client_id = tenants::OwnUserName(user.tenant, user.name);
  if (settings_.tie_certificate && user.certificate.empty())
    user.certificate = tenants::OwnUserName(user.tenant, user.name);
  AddTenant(&user);
  if (const absl::Status checked = Check(user); !checked.ok())
    return Refuse(line, std::string(checked.message()));
  if (settings_.passwords == ImportSettings::Passwords::kGenerated) {
    if (!password.empty() || !user.passwords.empty())
      return Refuse(line, "the user has a password already; import this file instead");
    std::optional<auth::GeneratedPassword> made = auth::GeneratePassword();
    if (!made.has_value()) return Refuse(line, "there are no random numbers");
    password = std::move(made->password);
  }
  if (!user.tenant.empty() && named_tenants_.try_emplace(user.tenant, line).second) {
    Note(line, absl::StrCat("the users of the tenant ", auth::Quoted(user.tenant), " log in as ",
                            user.tenant, ":NAME, or as NAME on a listener of that tenant"));
  }
  for (const std::string& role : user.roles)
    named_roles_.try_emplace(role, line);
  std::string value = Encode(user);
  if (!CountBytes(line, sizeof(ImportedUser) + user.name.size() + value.size())) return;
  users_.push_back({std::move(user.name), std::move(value), std::move(password), line});
}

bool Import::CountBytes(size_t line, size_t bytes) {
  user_bytes_ += bytes;
  if (user_bytes_ <= settings_.max_bytes) return true;
  Refuse(line, absl::StrCat("the users take more than ", settings_.max_bytes,
                            " bytes; use `skeinmqctl users import`"));
  return false;
}

void Import::AddRole(size_t line, Role role) {
  const std::string name = role.name;
  if (const absl::Status checked = Check(role); !checked.ok())
    return Refuse(line, absl::StrCat("role ", auth::Quoted(name), ": ", checked.message()));
  if (roles_.contains(name))
    return Refuse(line, absl::StrCat("the role ", auth::Quoted(name), " is given twice"));
  roles_[name] = std::move(role);
}

void Import::RequireTenants() {
  if (settings_.allow_no_tenant) return;
  for (const ImportedUser& user : users_) {
    if (!TenantOf(user.value).empty()) continue;
    Refuse(user.line,
           absl::StrCat("the user ", auth::Quoted(user.name),
                        " has no tenant, so its rules could reach the topics of all tenants; give "
                        "it a tenant, or import the file with --allow-no-tenant"));
  }
}

void Import::Finish() {
  if (!named_tenants_.empty()) RequireTenants();
  std::sort(users_.begin(), users_.end(), [](const ImportedUser& a, const ImportedUser& b) {
    return std::tie(a.name, a.line) < std::tie(b.name, b.line);
  });
  for (size_t i = 1; i < users_.size(); ++i) {
    if (users_[i].name != users_[i - 1].name) continue;
    Refuse(users_[i].line, absl::StrCat("the user ", auth::Quoted(users_[i].name), " is on line ",
                                        users_[i - 1].line, " already; remove one of the two"));
  }
  for (const auto& [tie_of, field] : kTieFields) {
    absl::flat_hash_map<std::string_view, const ImportedUser*> tied;
    for (const ImportedUser& user : users_) {
      const std::string_view tie = tie_of(user.value);
      if (tie.empty()) continue;
      const ImportedUser& first = *tied.try_emplace(tie, &user).first->second;
      if (first.name != user.name) Refuse(user.line, SecondTieText(tie, first.name, field));
    }
  }
  if (users_.empty() && roles_.empty() && error_count_ == 0) Refuse(0, "it has no users");
}

// A user's own rules come before those of its roles, so the roles in front are inlined, too.
absl::Status Import::InlineRolesOf(const std::set<std::string>& names, User* user) const {
  const auto is_named = [&names](const std::string& role) { return names.contains(role); };
  while (std::ranges::any_of(user->roles, is_named)) {
    const auto role = roles_.find(user->roles.front());
    if (role == roles_.end()) {
      return absl::InvalidArgumentError("the role " + auth::Quoted(user->roles.front()) +
                                        " stands before a role of the file; put it last");
    }
    user->rules.insert(user->rules.end(), role->second.rules.begin(), role->second.rules.end());
    user->roles.erase(user->roles.begin());
    // Without any rule or role, the node's rules would decide.
    if (user->rules.empty() && user->roles.empty()) user->rules.push_back({.allow = false});
  }
  return Check(*user);
}

void Import::InlineRoles(const std::set<std::string>& names) {
  for (ImportedUser& each : users_) {
    std::optional<User> user = names.empty() ? std::nullopt : DecodeUser(each.name, each.value);
    if (!user.has_value()) continue;
    if (const absl::Status inlined = InlineRolesOf(names, &*user); !inlined.ok()) {
      Refuse(each.line, absl::StrCat(inlined.message(),
                                     ", or create the file's roles with `skeinmqctl roles set`"));
      continue;
    }
    user_bytes_ -= std::exchange(each.value, Encode(*user)).size();
    if (!CountBytes(each.line, each.value.size())) break;
  }
  for (const auto& [name, role] : std::exchange(roles_, {}))
    named_roles_.erase(name);
}

bool Import::NeedsSlowHash(const ImportedUser& user) const {
  const bool random =
      settings_.passwords == ImportSettings::Passwords::kGenerated ||
      (settings_.device_secrets && user.password.size() >= ImportSettings::kShortestDeviceSecret);
  return !user.password.empty() && !random;
}

size_t Import::CountSlowHashes() const {
  return static_cast<size_t>(std::ranges::count_if(
      users_, [this](const ImportedUser& user) { return NeedsSlowHash(user); }));
}

std::optional<User> Import::Complete(const ImportedUser& user) const {
  std::optional<User> whole = DecodeUser(user.name, user.value);
  if (!whole.has_value() || user.password.empty()) return whole;
  std::optional<auth::PasswordHash> hash =
      NeedsSlowHash(user)
          ? auth::PasswordHash::Parse(auth::PasswordHash::Make(user.password).value_or(""))
          : auth::QuickHash(user.password);
  if (!hash.has_value()) return std::nullopt;
  whole->passwords = {*std::move(hash)};
  return whole;
}

const ImportedUser* Import::Find(const std::string& name) const {
  const auto found = std::ranges::lower_bound(users_, name, {}, &ImportedUser::name);
  return found != users_.end() && found->name == name ? &*found : nullptr;
}

absl::StatusOr<std::string> Import::TryLogin(const std::string& name,
                                             const std::string& password) const {
  const ImportedUser* const found = Find(name);
  if (found == nullptr) return absl::NotFoundError("the file has no user " + auth::Quoted(name));
  const std::optional<User> user = Complete(*found);
  const std::string subject = "the password of " + auth::Quoted(name);
  const auto matches = [&](const auth::PasswordHash& hash) { return hash.Verify(password); };
  if (!user || std::ranges::none_of(user->passwords, matches)) {
    return absl::PermissionDeniedError(
        subject + " does not match" +
        (settings_.hash.empty() ? "" : "; check --hash and --salt-position"));
  }
  if (user->disabled)
    return absl::PermissionDeniedError(subject + " is right, but the user is disabled");
  if (user->client_id.empty()) return subject + " matches";
  return subject + " matches; the user needs the client id " + auth::Quoted(user->client_id);
}

}  // namespace skein::users
