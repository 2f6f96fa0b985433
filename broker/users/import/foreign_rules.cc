#include "broker/users/import/foreign_rules.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "broker/auth/rule_text.h"
#include "broker/base/absl_view.h"
#include "broker/users/user.h"

namespace skein::users {
namespace {

bool IsUsableFilter(const std::string& filter, bool allow, bool literal) {
  auth::Rule rule;
  rule.allow = allow;
  rule.filters = {filter};
  rule.literal = literal;
  return Check(Role{"trial", {rule}}).ok();
}

bool IsPlainLevel(const std::string& level) {
  return level.find("%u") == level.npos && level.find("%c") == level.npos &&
         auth::FlawOfFilter(level).empty();
}

}  // namespace

FittedFilter FitFilter(std::string_view filter, bool allow, bool literal,
                       const Placeholders& placeholders) {
  if (literal && IsUsableFilter(std::string(filter), allow, true)) return {std::string(filter), {}};
  std::vector<std::string> levels = absl::StrSplit(AsAbsl(filter), '/');
  bool same = !literal;
  for (std::string& level : levels) {
    if (!level.empty() && (level == placeholders.user || level == placeholders.client)) {
      level = level == placeholders.user ? "%u" : "%c";
    } else if (!IsPlainLevel(level)) {
      level = "+";
      same = false;
    }
  }
  std::string fitted = absl::StrJoin(levels, "/");
  if (!IsUsableFilter(fitted, allow, false)) {
    fitted = "#";
    same = false;
  }
  if (same) return {fitted, {}};
  const std::string cause = auth::Quoted(filter) + " has no counterpart here, so ";
  if (allow) return {{}, cause + "this grant is left out"};
  return {fitted, absl::StrCat(cause, auth::Quoted(fitted), " is denied")};
}

}  // namespace skein::users
