#include "broker/admin/users/user_values.h"

#include <iterator>

#include "broker/access/auth/rules_file.h"
#include "broker/access/users/user_json.h"

namespace skein::admin {
namespace {

ops::Texts WordsOfActions(uint8_t actions) {
  ops::Texts words;
  if ((actions & auth::kAllActions) == auth::kAllActions) {
    words.emplace_back("all");
    actions &= auth::kReceive | auth::kHistory;
  }
  for (size_t bit = 0; bit < std::size(auth::kActionWords); ++bit) {
    if ((actions & (1u << bit)) != 0) words.emplace_back(auth::kActionWords[bit]);
  }
  return words;
}

}  // namespace

std::vector<ops::Rule> DeclaredRules(const std::vector<auth::Rule>& rules) {
  std::vector<ops::Rule> all;
  for (const auth::Rule& rule : rules) {
    all.push_back({.topics = rule.filters,
                   .groups = rule.groups,
                   .literal = rule.literal,
                   .wildcards_only = rule.wildcards_only,
                   .users = rule.users,
                   .clients = rule.client_ids,
                   .from = rule.addresses});
    (rule.allow ? all.back().allow : all.back().deny) = WordsOfActions(rule.actions);
  }
  return all;
}

ops::User ShownUser(const users::User& user) {
  ops::User shown;
  shown.name = user.name;
  shown.tenant = ops::UnlessEmpty(user.tenant);
  shown.client_id = ops::OrNull(user.client_id);
  shown.certificate = ops::UnlessEmpty(user.certificate);
  shown.roles = user.roles;
  shown.rules = DeclaredRules(user.rules);
  shown.superuser = user.superuser;
  shown.disabled = user.disabled;
  shown.note = user.note;
  for (const auth::PasswordHash& hash : user.passwords)
    shown.passwords.emplace_back(auth::NameOf(hash.kind()));
  return shown;
}

ops::ExportedUser ExportOf(const users::User& user) {
  ops::ExportedUser exported{.name = user.name,
                             .tenant = user.tenant,
                             .client_id = user.client_id,
                             .roles = user.roles,
                             .rules = DeclaredRules(user.rules),
                             .superuser = user.superuser,
                             .disabled = user.disabled,
                             .note = user.note,
                             .certificate = user.certificate};
  for (const auth::PasswordHash& hash : user.passwords)
    exported.password_hashes.push_back(hash.ToText());
  return exported;
}

ops::ExportedRole ExportOf(const users::Role& role) {
  return {.name = role.name, .rules = DeclaredRules(role.rules), .note = role.note};
}

absl::Status ApplyFields(const ops::UserFields& fields, users::User* user) {
  if (fields.client_id) user->client_id = fields.client_id->value_or("");
  users::AddTenant(user);
  if (fields.certificate) user->certificate = fields.certificate->value_or("");
  if (fields.roles) user->roles = *fields.roles;
  if (fields.rules) RETURN_IF_ERROR(users::ReadRules(fields.rules->json(), &user->rules));
  if (fields.superuser) user->superuser = *fields.superuser;
  if (fields.disabled) user->disabled = *fields.disabled;
  if (fields.note) user->note = fields.note->value_or("");
  if (fields.password_hashes) RETURN_IF_ERROR(users::ReadHashes(*fields.password_hashes, user));
  return users::Check(*user, fields.rules.has_value());
}

absl::Status ApplyFields(const ops::RoleFields& fields, users::Role* role) {
  RETURN_IF_ERROR(users::ReadRules(fields.rules.json(), &role->rules));
  role->note = fields.note.value_or("");
  return users::Check(*role);
}

}  // namespace skein::admin
