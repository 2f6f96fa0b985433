#include "broker/access/users/user.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/tenants/names.h"
#include "broker/base/typed_text.h"
#include "broker/base/varint.h"
#include "broker/mqtt/utf8.h"
#include "skein/catalog/v1/users.pb.h"

namespace skein::users {
namespace {

namespace stored = catalog::v1;
using StoredRules = google::protobuf::RepeatedPtrField<stored::Rule>;

void PutRules(const std::vector<auth::Rule>& rules, StoredRules* out) {
  for (const auth::Rule& rule : rules) {
    stored::Rule* const each = out->Add();
    each->set_allow(rule.allow);
    each->set_actions(rule.actions);
    each->set_literal(rule.literal);
    each->set_wildcards_only(rule.wildcards_only);
    each->mutable_topics()->Add(rule.filters.begin(), rule.filters.end());
    each->mutable_users()->Add(rule.users.begin(), rule.users.end());
    each->mutable_client_ids()->Add(rule.client_ids.begin(), rule.client_ids.end());
    each->mutable_addresses()->Add(rule.addresses.begin(), rule.addresses.end());
    each->mutable_groups()->Add(rule.groups.begin(), rule.groups.end());
  }
}

std::vector<auth::Rule> RulesFrom(const StoredRules& in) {
  std::vector<auth::Rule> rules;
  for (const stored::Rule& each : in) {
    auth::Rule& rule = rules.emplace_back();
    rule.allow = each.allow();
    rule.actions = static_cast<uint8_t>(each.actions());
    rule.literal = each.literal();
    rule.wildcards_only = each.wildcards_only();
    rule.filters.assign(each.topics().begin(), each.topics().end());
    rule.users.assign(each.users().begin(), each.users().end());
    rule.client_ids.assign(each.client_ids().begin(), each.client_ids().end());
    rule.addresses.assign(each.addresses().begin(), each.addresses().end());
    rule.groups.assign(each.groups().begin(), each.groups().end());
  }
  return rules;
}

std::optional<auth::PasswordHash> HashFrom(stored::Password* in) {
  using Hash = auth::PasswordHash;
  if (in->kind() >= Hash::kKinds || in->digest() >= Hash::kDigests) return std::nullopt;
  return Hash::FromParts({static_cast<Hash::Kind>(in->kind()),
                          static_cast<Hash::Digest>(in->digest()), in->iterations(),
                          in->salt_first(), std::move(*in->mutable_salt()),
                          std::move(*in->mutable_hash())});
}

template <typename... Parts>
absl::Status InvalidField(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

absl::Status CheckName(const char* field, const std::string& name) {
  const std::string flaw = FlawOfName(name);
  return flaw.empty() ? absl::OkStatus() : InvalidField(field, ": ", auth::Quoted(name), " ", flaw);
}

absl::Status CheckNote(const std::string& note) {
  if (note.size() <= kMaxNoteBytes && mqtt::IsUtf8(note)) return absl::OkStatus();
  return InvalidField("note: allowed: UTF-8 text of at most ", kMaxNoteBytes, " bytes");
}

// A rule that cannot match what its author meant. Empty: there is no such flaw.
std::string FlawOfRule(const auth::Rule& rule) {
  if (rule.actions == 0) return "names no action";
  if (rule.anonymous_only) return "is for anonymous clients, and a user never is one";
  if (rule.literal && rule.filters.empty()) return "'literal' needs 'topics'";
  for (const std::string& filter : rule.filters) {
    const std::string flaw = rule.literal ? auth::FlawOfText(filter) : auth::FlawOfFilter(filter);
    if (!flaw.empty()) return absl::StrCat(auth::Quoted(filter), " ", flaw);
  }
  for (const auto* const names : {&rule.users, &rule.client_ids, &rule.groups}) {
    for (const std::string& name : *names) {
      const std::string flaw = name.empty() ? "is empty" : auth::FlawOfText(name);
      if (!flaw.empty()) return absl::StrCat(auth::Quoted(name), " ", flaw);
    }
  }
  return auth::FlawOfDenial(rule);
}

absl::Status CheckRuleList(const std::vector<auth::Rule>& rules) {
  if (rules.empty()) return absl::OkStatus();
  if (rules.size() > kMaxRules)
    return InvalidField("rules: there are ", rules.size(), "; allowed: ", kMaxRules);
  auth::AccessRules trial(false);
  for (size_t i = 0; i < rules.size(); ++i) {
    std::string flaw = FlawOfRule(rules[i]);
    if (flaw.empty()) flaw = std::string(trial.Add(rules[i]).message());
    if (!flaw.empty()) return InvalidField("rule ", i + 1, ": ", flaw);
  }
  return absl::OkStatus();
}

absl::Status CheckEncodedSize(size_t bytes, size_t most) {
  if (bytes <= most) return absl::OkStatus();
  return InvalidField("rules: they take ", bytes, " bytes; allowed: ", most,
                      "; use %u, or several roles");
}

// The first field of a stored user with that number. All its fields are numbers or have a length.
std::optional<std::string_view> FieldOfUser(std::string_view value, int number) {
  for (VarintReader reader(value); reader.ok() && !reader.rest().empty();) {
    const uint64_t tag = reader.Varint();
    if ((tag & 7) == 0) {
      reader.Varint();
    } else if (const std::string_view field = reader.Sized(); std::cmp_equal(tag >> 3, number)) {
      return field;
    }
  }
  return std::nullopt;
}

}  // namespace

std::string_view TiedIdOf(std::string_view value) {
  return FieldOfUser(value, stored::User::kClientIdFieldNumber).value_or("");
}

std::string_view TiedCertificateOf(std::string_view value) {
  return FieldOfUser(value, stored::User::kCertificateFieldNumber).value_or("");
}

std::string_view TenantOf(std::string_view value) {
  return FieldOfUser(value, stored::User::kTenantFieldNumber).value_or("");
}

void AddTenant(User* user) {
  const std::string& tenant = user->tenant;
  user->name = tenants::WholeUserName(tenant, tenants::OwnUserName(tenant, user->name));
  user->client_id = tenants::WholeClientId(tenant, tenants::OwnClientId(tenant, user->client_id));
}

bool HasOwnRules(std::string_view value) {
  return FieldOfUser(value, stored::User::kRulesFieldNumber).has_value();
}

std::string FlawOfName(std::string_view name) {
  if (name.empty()) return "is empty";
  if (name.size() > kMaxNameBytes) return absl::StrCat("is longer than ", kMaxNameBytes, " bytes");
  if (WithoutBlanks(name) != name) return "begins or ends with a blank; remove it";
  return auth::FlawOfText(name);
}

std::string SecondTieText(std::string_view tie, std::string_view tied_user, const char* field) {
  return absl::StrCat(field, ": the user ", auth::Quoted(tied_user), " is tied to ",
                      auth::Quoted(tie), " already; give each user its own");
}

absl::Status Check(const User& user, bool new_rules) {
  if (!user.tenant.empty() && !tenants::IsPath(user.tenant))
    return InvalidField("tenant: ", auth::Quoted(user.tenant),
                        "; allowed: ", tenants::kPathAllowed);
  absl::Status status = CheckName("name", user.name);
  if (!user.client_id.empty()) status.Update(CheckName("client_id", user.client_id));
  if (!user.certificate.empty()) status.Update(CheckName("certificate", user.certificate));
  status.Update(CheckNote(user.note));
  if (user.passwords.size() > kMaxPasswords)
    status.Update(InvalidField("password_hashes: a user has at most ", kMaxPasswords));
  if (user.roles.size() > kMaxRolesOfUser)
    return InvalidField("roles: there are ", user.roles.size(), "; allowed: ", kMaxRolesOfUser);
  for (const std::string& role : user.roles) {
    status.Update(CheckName("roles", role));
    if (std::count(user.roles.begin(), user.roles.end(), role) > 1)
      status.Update(InvalidField("roles: ", auth::Quoted(role), " is given twice"));
  }
  if (!user.rules.empty()) status.Update(CheckEncodedSize(Encode(user).size(), kMaxUserBytes));
  return status.ok() && new_rules ? CheckRuleList(user.rules) : status;
}

absl::Status Check(const Role& role) {
  absl::Status status = CheckName("name", role.name);
  status.Update(CheckNote(role.note));
  status.Update(CheckEncodedSize(Encode(role).size(), kMaxRoleBytes));
  return status.ok() ? CheckRuleList(role.rules) : status;
}

std::string Encode(const User& user) {
  stored::User out;
  for (const auth::PasswordHash& hash : user.passwords) {
    const auth::PasswordHash::Parts& parts = hash.parts();
    stored::Password* const password = out.add_passwords();
    password->set_kind(static_cast<uint32_t>(parts.kind));
    password->set_digest(static_cast<uint32_t>(parts.digest));
    password->set_iterations(parts.iterations);
    password->set_salt_first(parts.salt_first);
    password->set_salt(parts.salt);
    password->set_hash(parts.hash);
  }
  out.mutable_roles()->Add(user.roles.begin(), user.roles.end());
  PutRules(user.rules, out.mutable_rules());
  out.set_client_id(user.client_id);
  out.set_superuser(user.superuser);
  out.set_disabled(user.disabled);
  out.set_note(user.note);
  out.set_tenant(user.tenant);
  out.set_certificate(user.certificate);
  return out.SerializeAsString();
}

std::string Encode(const Role& role) {
  stored::Role out;
  PutRules(role.rules, out.mutable_rules());
  out.set_note(role.note);
  return out.SerializeAsString();
}

std::optional<User> DecodeUser(std::string_view name, std::string_view value) {
  stored::User in;
  if (!in.ParseFromArray(value.data(), static_cast<int>(value.size()))) return std::nullopt;
  User user{std::string(name)};
  for (stored::Password& password : *in.mutable_passwords()) {
    std::optional<auth::PasswordHash> hash = HashFrom(&password);
    if (!hash.has_value()) return std::nullopt;
    user.passwords.push_back(*std::move(hash));
  }
  user.client_id = in.client_id();
  user.rules = RulesFrom(in.rules());
  user.roles.assign(in.roles().begin(), in.roles().end());
  user.superuser = in.superuser();
  user.disabled = in.disabled();
  user.note = in.note();
  user.tenant = in.tenant();
  user.certificate = in.certificate();
  return user;
}

std::optional<Role> DecodeRole(std::string_view name, std::string_view value) {
  stored::Role in;
  if (!in.ParseFromArray(value.data(), static_cast<int>(value.size()))) return std::nullopt;
  return Role{std::string(name), RulesFrom(in.rules()), in.note()};
}

}  // namespace skein::users
