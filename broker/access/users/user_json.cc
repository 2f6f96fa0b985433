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
#include "broker/base/status.h"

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
      fields.Refuse(verb,
                    "allowed: publish, retain, will, subscribe, share, history, receive, all");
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

absl::Status ReadRules(const Json& given, std::vector<auth::Rule>* rules) {
  rules->clear();
  if (given.is_string()) {
    ASSIGN_OR_RETURN(*rules, auth::ParseRuleList("rules", given.get<std::string>()));
    return absl::OkStatus();
  }
  if (!given.is_array())
    return absl::InvalidArgumentError("rules: allowed: a list of rules, or YAML as a text");
  if (given.size() > kMaxRules) {
    return absl::InvalidArgumentError(
        absl::StrCat("rules: there are ", given.size(), "; allowed: ", kMaxRules));
  }
  for (const Json& item : given) {
    if (const absl::Status read = ReadJsonRule(item, &rules->emplace_back()); !read.ok())
      return absl::InvalidArgumentError(absl::StrCat("rule ", rules->size(), ": ", read.message()));
  }
  return absl::OkStatus();
}

absl::Status ReadHashes(const std::vector<std::string>& texts, User* user) {
  user->passwords.clear();
  for (const std::string& text : texts) {
    std::optional<auth::PasswordHash> hash = auth::PasswordHash::Parse(text);
    if (!hash.has_value())
      return absl::InvalidArgumentError(absl::StrCat("password_hashes: ", auth::kNoKnownHash));
    user->passwords.push_back(*std::move(hash));
  }
  return absl::OkStatus();
}

absl::Status ReadUser(const Json& json, std::initializer_list<std::string_view> others,
                      User* user) {
  std::vector<std::string_view> known = {"client_id", "roles", "rules",           "superuser",
                                         "disabled",  "note",  "password_hashes", "certificate"};
  if (std::ranges::count(others, "name") > 0) known.emplace_back("tenant");  // of a new user only
  known.insert(known.begin(), others);
  if (absl::Status status = CheckFields(json, known); !status.ok()) return status;
  FieldReader fields(json);
  fields.Read("name", &user->name);
  fields.Read("client_id", &user->client_id);
  fields.Read("certificate", &user->certificate);
  fields.Read("tenant", &user->tenant);
  if (json.contains("tenant") && user->tenant.empty())
    fields.Update(absl::InvalidArgumentError(kEmptyTenant));
  AddTenant(user);
  fields.Read("roles", &user->roles);
  if (json.contains("rules")) fields.Update(ReadRules(json["rules"], &user->rules));
  fields.Read("superuser", &user->superuser);
  fields.Read("disabled", &user->disabled);
  fields.Read("note", &user->note);
  std::vector<std::string> hashes;
  fields.Read("password_hashes", &hashes);
  if (json.contains("password_hashes")) fields.Update(ReadHashes(hashes, user));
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
  if (json.contains("rules")) fields.Update(ReadRules(json["rules"], &role->rules));
  fields.Read("note", &role->note);
  return fields.status().ok() ? Check(*role) : fields.status();
}

}  // namespace skein::users
