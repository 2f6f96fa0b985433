#include "broker/access/users/user_json.h"

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/rules_file.h"
#include "broker/access/users/field_reader.h"

namespace skein::users {
namespace {

absl::Status ReadJsonRule(const Json& json, auth::Rule* rule) {
  const absl::Status known =
      CheckFields(json, {"allow", "deny", "topics", "literal", "wildcards_only", "users", "clients",
                         "from", "groups"});
  if (!known.ok()) return known;
  rule->allow = json.contains("allow");
  if (rule->allow == json.contains("deny"))
    return absl::InvalidArgumentError("a rule has either 'allow' or 'deny'");
  FieldReader fields(json);
  const char* const verb = rule->allow ? "allow" : "deny";
  std::vector<std::string> words;
  fields.Read(verb, &words);
  rule->actions = 0;
  for (const std::string& word : words) {
    const auto* const found = std::ranges::find(auth::kActionWords, word);
    if (word == "all") {
      rule->actions |= auth::kAllActions;
    } else if (found != std::end(auth::kActionWords)) {
      rule->actions |= static_cast<uint8_t>(1u << (found - auth::kActionWords));
    } else {
      fields.Refuse(verb, "allowed: publish, retain, will, subscribe, share, receive, all");
    }
  }
  fields.ReadCondition("topics", &rule->filters);
  fields.ReadCondition("users", &rule->users);
  fields.ReadCondition("clients", &rule->client_ids);
  fields.ReadCondition("from", &rule->addresses);
  fields.ReadCondition("groups", &rule->groups);
  fields.Read("literal", &rule->literal);
  fields.Read("wildcards_only", &rule->wildcards_only);
  auth::CompleteRule(rule);
  return fields.status();
}

void ReadRulesField(FieldReader* fields, std::vector<auth::Rule>* rules) {
  const Json* const given = fields->Find("rules");
  if (given == nullptr) return;
  rules->clear();
  if (given->is_string()) {
    auto parsed = auth::ParseRuleList("rules", given->get<std::string>());
    fields->Update(parsed.status());
    if (parsed.ok()) *rules = *std::move(parsed);
    return;
  }
  if (!given->is_array())
    return fields->Refuse("rules", "allowed: a list of rules, or YAML as a text");
  if (given->size() > kMaxRules)
    return fields->Refuse("rules",
                          absl::StrCat("there are ", given->size(), "; allowed: ", kMaxRules));
  for (const Json& item : *given) {
    const absl::Status read = ReadJsonRule(item, &rules->emplace_back());
    if (read.ok()) continue;
    return fields->Update(
        absl::InvalidArgumentError(absl::StrCat("rule ", rules->size(), ": ", read.message())));
  }
}

Json ActionsJson(uint8_t actions) {
  Json words = Json::array();
  if ((actions & auth::kAllActions) == auth::kAllActions) {
    words.push_back("all");
    actions &= auth::kReceive;
  }
  for (size_t bit = 0; bit < std::size(auth::kActionWords); ++bit) {
    if ((actions & (1u << bit)) != 0) words.push_back(auth::kActionWords[bit]);
  }
  return words;
}

}  // namespace

absl::Status CheckFields(const Json& json, const std::vector<std::string_view>& known) {
  if (!json.is_object()) return absl::InvalidArgumentError("a JSON object is expected");
  for (auto field = json.begin(); field != json.end(); ++field) {
    if (std::ranges::find(known, field.key()) != known.end()) continue;
    const std::string names = absl::StrJoin(known, ", ", absl::StreamFormatter());
    return absl::InvalidArgumentError(
        absl::StrCat("unknown field ", auth::Quoted(field.key()), "; allowed: ", names));
  }
  return absl::OkStatus();
}

Json RulesJson(const std::vector<auth::Rule>& rules) {
  Json list = Json::array();
  for (const auth::Rule& rule : rules) {
    Json json;
    json[rule.allow ? "allow" : "deny"] = ActionsJson(rule.actions);
    if (!rule.filters.empty()) json["topics"] = rule.filters;
    if (!rule.groups.empty()) json["groups"] = rule.groups;
    if (rule.literal) json["literal"] = true;
    if (rule.wildcards_only) json["wildcards_only"] = true;
    if (!rule.users.empty()) json["users"] = rule.users;
    if (!rule.client_ids.empty()) json["clients"] = rule.client_ids;
    if (!rule.addresses.empty()) json["from"] = rule.addresses;
    list.push_back(std::move(json));
  }
  return list;
}

Json UserJson(const User& user) {
  Json json;
  json["name"] = user.name;
  if (!user.tenant.empty()) json["tenant"] = user.tenant;
  json["client_id"] = user.client_id.empty() ? Json() : Json(user.client_id);
  json["roles"] = user.roles;
  json["rules"] = RulesJson(user.rules);
  json["superuser"] = user.superuser;
  json["disabled"] = user.disabled;
  json["note"] = user.note;
  json["passwords"] = Json::array();
  for (const auth::PasswordHash& hash : user.passwords)
    json["passwords"].push_back(auth::NameOf(hash.kind()));
  return json;
}

Json ExportJson(const User& user) {
  Json json;
  json["name"] = user.name;
  if (!user.tenant.empty()) json["tenant"] = user.tenant;
  Json& hashes = json["password_hashes"] = Json::array();
  for (const auth::PasswordHash& hash : user.passwords)
    hashes.push_back(hash.ToText());
  if (!user.client_id.empty()) json["client_id"] = user.client_id;
  if (!user.roles.empty()) json["roles"] = user.roles;
  if (!user.rules.empty()) json["rules"] = RulesJson(user.rules);
  if (user.superuser) json["superuser"] = true;
  if (user.disabled) json["disabled"] = true;
  if (!user.note.empty()) json["note"] = user.note;
  return json;
}

Json RoleJson(const Role& role) {
  Json json;
  json["name"] = role.name;
  json["rules"] = RulesJson(role.rules);
  json["note"] = role.note;
  return json;
}

absl::Status ReadUser(const Json& json, std::initializer_list<std::string_view> others,
                      User* user) {
  std::vector<std::string_view> known = {"client_id", "roles", "rules",          "superuser",
                                         "disabled",  "note",  "password_hashes"};
  if (std::ranges::count(others, "name") > 0) known.emplace_back("tenant");  // of a new user only
  known.insert(known.begin(), others);
  if (absl::Status status = CheckFields(json, known); !status.ok()) return status;
  FieldReader fields(json);
  fields.Read("name", &user->name);
  fields.Read("client_id", &user->client_id);
  fields.Read("tenant", &user->tenant);
  if (json.contains("tenant") && user->tenant.empty())
    fields.Refuse("tenant", "is empty; leave it out for a user who is outside all tenants");
  AddTenant(user);
  fields.Read("roles", &user->roles);
  ReadRulesField(&fields, &user->rules);
  fields.Read("superuser", &user->superuser);
  fields.Read("disabled", &user->disabled);
  fields.Read("note", &user->note);
  std::vector<std::string> hashes;
  fields.Read("password_hashes", &hashes);
  if (json.contains("password_hashes")) user->passwords.clear();
  for (const std::string& text : hashes) {
    std::optional<auth::PasswordHash> hash = auth::PasswordHash::Parse(text);
    if (hash.has_value()) {
      user->passwords.push_back(*std::move(hash));
    } else {
      fields.Refuse("password_hashes", auth::kNoKnownHash);
    }
  }
  return fields.status().ok() ? Check(*user, json.contains("rules")) : fields.status();
}

absl::Status ReadRole(const Json& json, std::initializer_list<std::string_view> others,
                      Role* role) {
  std::vector<std::string_view> known = {"rules", "note"};
  known.insert(known.begin(), others);
  if (absl::Status status = CheckFields(json, known); !status.ok()) return status;
  FieldReader fields(json);
  if (!json.contains("rules")) fields.Refuse("rules", "is missing; [] allows nothing");
  fields.Read("name", &role->name);
  ReadRulesField(&fields, &role->rules);
  fields.Read("note", &role->note);
  return fields.status().ok() ? Check(*role) : fields.status();
}

}  // namespace skein::users
