#include "broker/access/auth/service_accounts.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "broker/access/auth/token.h"
#include "broker/access/tenants/names.h"

namespace skein::auth {
namespace {

using tenants::kServiceAccountPrefix;

bool IsKubernetesName(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-' || c == '.';
  });
}

}  // namespace

bool IsAccountPattern(std::string_view text) {
  const size_t slash = text.find('/');
  if (slash == std::string_view::npos || !IsKubernetesName(text.substr(0, slash))) return false;
  const std::string_view name = text.substr(slash + 1);
  return name == "*" || IsKubernetesName(name);
}

bool ClaimsServiceAccount(std::string_view token) {
  return UnverifiedClaims(token).find(kServiceAccountPrefix) != std::string::npos;
}

std::vector<std::string> PatternsOfAccount(std::string_view subject) {
  if (!subject.starts_with(kServiceAccountPrefix)) return {};
  subject.remove_prefix(kServiceAccountPrefix.size());
  const size_t colon = subject.find(':');
  if (colon == std::string_view::npos) return {};
  const std::string space = std::string(subject.substr(0, colon)) + "/";
  return {space + std::string(subject.substr(colon + 1)), space + "*"};
}

bool IsListedAccount(const std::vector<std::string>& patterns, std::string_view subject) {
  return std::ranges::find_first_of(patterns, PatternsOfAccount(subject)) != patterns.end();
}

}  // namespace skein::auth
