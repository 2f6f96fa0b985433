#include "broker/users/import/emqx_rules.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/auth/rule_text.h"
#include "broker/base/json_reader.h"
#include "broker/tenants/names.h"
#include "broker/users/import/foreign_rules.h"
#include "broker/users/import/row_lines.h"

namespace skein::users {
namespace {

constexpr char kEmqxRole[] = "emqx-all";

// The field that limits the rule in a way that ours cannot; empty: there is none.
std::string ForeignConditionOf(const nlohmann::json& rule) {
  for (auto field = rule.begin(); field != rule.end(); ++field) {
    const std::string& key = field.key();
    const bool any_qos = key == "qos" && field->is_array() && field->size() == 3;
    if (key != "topic" && key != "permission" && key != "action" && key != "retain" && !any_qos)
      return key;
  }
  return {};
}

}  // namespace

EmqxRules::EmqxRules(Import* import) : import_(*import) {
  if (import_.settings().emqx_rules.empty()) return;
  for (const SourceFile& file : import_.settings().emqx_rules)
    ReadFile(file);
  import_.AddRole(0, {kEmqxRole, for_all_[""], "EMQX's rules for all clients"});
  import_.Note(0,
               absl::StrCat("what no rule allows is denied, whatever authorization.no_match was; "
                            "to allow it, end the role ",
                            kEmqxRole, " with {allow: all, topics: ['#']}"));
}

void EmqxRules::ReadFile(const SourceFile& file) {
  const absl::StatusOr<nlohmann::json> read = ReadJson(file.text);
  if (!read.ok()) return import_.RefuseAt(file.name, std::string(read.status().message()));
  const nlohmann::json& root = *read;
  if (root.contains("rules")) {
    const std::vector<auth::Rule> rules = ReadRules(file.name, root);
    std::vector<auth::Rule>& all = for_all_[TextMember(root, "namespace")];
    all.insert(all.end(), rules.begin(), rules.end());
    return;
  }
  const nlohmann::json& rows = root.contains("data") ? root["data"] : root;
  if (!rows.is_array())
    return import_.RefuseAt(file.name, "it has neither 'data' nor 'rules', as EMQX's answers have");
  if (const auto meta = root.find("meta");
      meta != root.end() && meta->contains("hasnext") && (*meta)["hasnext"] == true)
    import_.NoteAt(file.name, "it is one page of several; give each page with --rules");
  const RowLines lines(file.text, root.is_array() ? "" : "data");
  for (size_t i = 0; i < rows.size(); ++i) {
    const std::string place = absl::StrCat(file.name, ":", lines[i]);
    const bool of_user = rows[i].contains("username");
    const std::string name = tenants::WholeUserName(
        TextMember(rows[i], "namespace"), TextMember(rows[i], of_user ? "username" : "clientid"));
    Own own{place, ReadRules(place, rows[i])};
    if (name.empty() || !(of_user ? by_user_ : by_client_).emplace(name, std::move(own)).second)
      import_.RefuseAt(place, "username or clientid is missing, or was given before");
  }
}

std::vector<auth::Rule> EmqxRules::ReadRules(const std::string& place,
                                             const nlohmann::json& holder) {
  std::vector<auth::Rule> rules;
  if (!holder.contains("rules") || !holder["rules"].is_array() ||
      holder["rules"].size() > kMaxRules) {
    import_.RefuseAt(place, absl::StrCat("rules: a list is expected, of at most ", kMaxRules));
    return rules;
  }
  for (const nlohmann::json& rule : holder["rules"])
    ReadRule(place, rule, &rules);
  return rules;
}

void EmqxRules::ReadRule(const std::string& place, const nlohmann::json& json,
                         std::vector<auth::Rule>* rules) {
  const std::string permission = TextMember(json, "permission");
  const std::string action = TextMember(json, "action");
  std::string topic = TextMember(json, "topic");
  if ((permission != "allow" && permission != "deny") || topic.empty() ||
      (action != "publish" && action != "subscribe" && action != "all")) {
    return import_.RefuseAt(place,
                            "a rule has a topic, permission allow or deny, and action publish, "
                            "subscribe or all");
  }
  auth::Rule rule;
  rule.allow = permission == "allow";
  rule.actions = static_cast<uint8_t>((action == "subscribe" ? 0 : auth::kAnyPublish) |
                                      (action == "publish" ? 0 : auth::kAnySubscribe));
  std::string condition = ForeignConditionOf(json);
  if (json.contains("retain") && !json["retain"].is_boolean() && json["retain"] != "all")
    condition = "retain";
  if (json.contains("retain") && json["retain"].is_boolean() && action != "subscribe") {
    // Our rules can express two cases: allow only messages that are not retained, and deny only
    // retained ones.
    if (json["retain"].get<bool>() == rule.allow) condition = "retain";
    if (condition.empty())
      rule.actions &= rule.allow ? ~auth::kRetain : auth::kAnySubscribe | auth::kRetain;
  }
  if (!condition.empty()) {
    import_.NoteAt(place, absl::StrCat("no rule here depends on ", auth::Quoted(condition), ", so ",
                                       auth::Quoted(topic),
                                       rule.allow ? " is not granted" : " is always denied"));
    if (rule.allow) return;
  }
  rule.literal = topic.starts_with("eq ");
  if (rule.literal) topic.erase(0, 3);
  const std::string note = FitFilter(topic, {"${username}", "${clientid}"}, &rule);
  if (!note.empty()) import_.NoteAt(place, note);
  if (!rule.filters.empty()) rules->push_back(std::move(rule));
}

void EmqxRules::GiveTo(User* user) {
  if (import_.settings().emqx_rules.empty()) return;
  // Only the first user gets the rules: a second one with that name or client id is refused later.
  const auto give = [user](std::map<std::string, Own>& all, const std::string& name) {
    const auto found = all.find(tenants::WholeUserName(user->tenant, name));
    if (found == all.end() || std::exchange(found->second.used, true)) return;
    user->rules.insert(user->rules.end(), found->second.rules.begin(), found->second.rules.end());
  };
  const bool tied = user->client_id.empty() && import_.settings().tie_client_id;
  give(by_client_, tied ? user->name : user->client_id);
  give(by_user_, user->name);
  if (!user->tenant.empty()) {
    const std::vector<auth::Rule>& all = for_all_[user->tenant];
    user->rules.insert(user->rules.end(), all.begin(), all.end());
  }
  user->roles.emplace_back(kEmqxRole);
}

void EmqxRules::ReportUnused() {
  for (const auto& [name, own] : by_user_) {
    if (!own.used)
      import_.NoteAt(own.place,
                     "the rules of " + auth::Quoted(name) + " are left out: no such user");
  }
  for (const auto& [id, own] : by_client_) {
    if (own.used) continue;
    const std::string what = "no user is tied to the client id " + auth::Quoted(id);
    const bool denies =
        std::ranges::any_of(own.rules, [](const auto& rule) { return !rule.allow; });
    denies ? import_.RefuseAt(own.place, what +
                                             ", so its denials would be lost; add a column "
                                             "client_id, or use --tie-client-id")
           : import_.NoteAt(own.place, what + ", so its grants are left out");
  }
}

}  // namespace skein::users
