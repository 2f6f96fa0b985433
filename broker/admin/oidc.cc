#include "broker/admin/oidc.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/time/clock.h"
#include "broker/access/auth/token.h"
#include "broker/admin/gate.h"
#include "broker/base/json_reader.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

// True if the claim is that text, or a list with it. A name that is no claim itself may be a path,
// such as realm_access.roles.
bool ClaimHas(const nlohmann::json& claims, const std::string& name, const std::string& text) {
  if (const auto claim = claims.find(name); claim != claims.end())
    return claim->is_array() ? std::count(claim->begin(), claim->end(), text) > 0 : *claim == text;
  const size_t dot = name.find('.');
  const auto inner = claims.find(name.substr(0, dot));
  return inner != claims.end() && ClaimHas(*inner, name.substr(dot + 1), text);
}

}  // namespace

absl::Status Oidc::OnUnknownKey(std::string_view token) const {
  const std::string key = fetched_for_->KeyOf({token});
  if (fetched_for_->Knows(key)) return absl::UnauthenticatedError("jwt: unknown key");
  keys_->KeyMissing([tokens = fetched_for_, key](bool current) {
    if (current) tokens->Keep(key, {}, kNever);
  });
  return absl::UnavailableError("the token's key has yet to be fetched from the issuer; try again");
}

absl::StatusOr<Caller> Oidc::Admit(std::string_view token) const {
  if (keys_ == nullptr) return absl::UnavailableError("the node has no keys of the issuer");
  uint64_t version = 0;
  const auto keys = keys_->Keys(&version);
  if (keys == nullptr) return OnUnknownKey(token);
  using enum auth::TokenAlgorithm;
  const auth::TokenOptions wanted{
      {kRs256, kRs384, kRs512, kPs256, kPs384, kPs512, kEs256, kEs384, kEs512, kEdDsa},
      options_.issuer,
      options_.audience};
  const int64_t now = absl::ToUnixSeconds(absl::Now());
  const auth::TokenVerdict verdict = auth::VerifyToken(token, *keys, wanted, now);
  if (verdict.unknown_key) return OnUnknownKey(token);
  if (verdict.why != nullptr) return absl::UnauthenticatedError(verdict.why);
  if (verdict.expires_at <= now) return absl::UnauthenticatedError("jwt: expired");  // no leeway
  ASSIGN_OR_RETURN(const nlohmann::json claims, ReadJson(verdict.claims));
  for (const std::string& audience : options_.device_audiences) {
    if (ClaimHas(claims, "aud", audience))
      return absl::UnauthenticatedError("jwt: the token is also for devices");
  }
  std::string name = TextMember(claims, options_.name_claim);
  if (name.empty()) name = TextMember(claims, "sub");
  if (name.empty()) return absl::UnauthenticatedError("jwt: the claim sub is missing");
  Caller caller{"oidc " + name};
  for (const auto& [value, role] : options_.roles) {
    if (ClaimHas(claims, options_.roles_claim, value)) caller.role = std::max(caller.role, role);
  }
  if (caller.role != Role::kOpen) return caller;
  return absl::PermissionDeniedError(absl::StrCat("'", name, "' has no value in the claim '",
                                                  options_.roles_claim,
                                                  "' that admin.oidc.roles names"));
}

}  // namespace skein::admin
