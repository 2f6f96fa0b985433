#include "broker/access/users/review.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/principal.h"
#include "broker/access/auth/rule_text.h"

namespace skein::users {

bool AccessConfig::OpenTo(const User& user) const {
  constexpr std::string_view kUnnamedTopic = "skeinmq-probe";
  if (rules == nullptr) return false;
  return std::ranges::any_of(listeners, [&](const std::string& listener) {
    auth::Principal client{user.client_id, user.name, auth::kAnyAddress, listener};
    client.account.id = 1;  // any built-in user
    return rules->Check(client, auth::kPublish, kUnnamedTopic).allowed ||
           rules->Check(client, auth::kSubscribe, kUnnamedTopic).allowed;
  });
}

std::string WarningOf(const User& user, const auth::RulesPtr& rules, const AccessConfig& node) {
  if (user.superuser) return {};
  if (rules == nullptr) return node.OpenTo(user) ? kOpenWithoutRole : "";
  const std::string& by_id = rules->summary().trusts_client_id;
  if (by_id.empty() || !user.client_id.empty() || !node.any_client_id) return {};
  return by_id +
         ": %c allows by the client id, and a user that is not tied to one can connect with any id "
         "that is not reserved; use %u, or tie the user";
}

std::vector<std::string> WarningsOf(const catalog::Table& table, const Ties& ties) {
  std::vector<std::string> warnings;
  size_t count = 0;
  const auto warn = [&](const char* kind, std::string_view name, const std::string& what) {
    if (++count <= kMostStoredWarnings)
      warnings.push_back(absl::StrCat(kind, " ", auth::Quoted(name), ": ", what));
  };
  const auto review = [&](const char* kind, const auto& holder) {
    for (size_t i = 0; holder.has_value() && i < holder->rules.size(); ++i) {
      if (const std::string flaw = auth::FlawOfDenial(holder->rules[i]); !flaw.empty())
        warn(kind, holder->name,
             absl::StrCat("rule ", i + 1, " denies less than it seems: ", flaw));
    }
  };
  table.Scan(EntryKind::kRole, {}, {}, [&](const catalog::Entry& entry) {
    review("role", DecodeRole(entry.key, entry.value));
    return true;
  });
  table.Scan(EntryKind::kUser, {}, {}, [&](const catalog::Entry& entry) {
    if (HasOwnRules(entry.value)) review("user", DecodeUser(entry.key, entry.value));
    const std::string_view id = TiedIdOf(entry.value);
    const std::string other = id.empty() ? "" : ties.OtherUser(table, entry.key, id);
    if (!other.empty()) {
      warn("user", entry.key,
           absl::StrCat("the user ", auth::Quoted(other), " is tied to the client id ",
                        auth::Quoted(id), ", too; the login of each ends the other's session"));
    }
    return true;
  });
  if (count > warnings.size())
    warnings.push_back(absl::StrCat(count - warnings.size(), " more such warnings are left out"));
  return warnings;
}

}  // namespace skein::users
