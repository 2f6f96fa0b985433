#include "broker/server/config/checks.h"

#include <set>

#include "absl/strings/str_cat.h"

namespace skein::config {

absl::Status ValidateChecks(const Config& config, const std::string& file, const Origins& origins) {
  std::set<std::string> names;
  for (size_t i = 0; i < config.checks.size(); ++i) {
    const PayloadCheck& check = config.checks[i];
    const rules::Query condition(rules::Query::Kind::kCondition, check.require);
    std::string flaw;
    if (!condition.status().ok()) flaw = absl::StrCat("require: ", condition.status().message());
    if (!names.insert(check.name).second) flaw = "the name is given twice";
    if (i == rules::kMaxChecks) flaw = absl::StrCat("allowed: ", rules::kMaxChecks, " checks");
    if (flaw.empty()) continue;
    const auto origin = origins.find(absl::StrCat("checks[", i, "]"));
    const std::string line =
        origin == origins.end() ? "" : origin->second.substr(origin->second.find(':'));
    return absl::InvalidArgumentError(
        absl::StrCat(file, line, ": check '", check.name, "': ", flaw));
  }
  return absl::OkStatus();
}

rules::Checks ChecksOf(const Config& config) {
  rules::Checks checks;
  for (const PayloadCheck& check : config.checks)
    checks.push_back({check.name, check.topics, check.require, check.refuses});
  return checks;
}

}  // namespace skein::config
