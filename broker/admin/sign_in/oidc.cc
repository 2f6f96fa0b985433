#include "broker/admin/sign_in/oidc.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "broker/access/auth/token.h"
#include "broker/admin/sign_in/gate.h"
#include "broker/admin/sign_in/token_claims.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

// The dashboard renews its token if a refusal begins with "jwt: expired".
absl::Status RefuseToken(const char* why, std::string_view token, const std::string& issuer) {
  const TokenClaims claims(auth::UnverifiedClaims(token));
  std::string text = absl::StrCat(why, "; the token has ", claims.Quote("iss"), ", ",
                                  claims.Quote("aud"), ", ", claims.Quote("exp"));
  for (const char* const time : {"nbf", "iat"}) {
    if (claims.Contains(time)) absl::StrAppend(&text, ", ", claims.Quote(time));
  }
  absl::StrAppend(&text, "; the node's time is ", absl::ToUnixSeconds(absl::Now()));
  if (claims.Text("iss") != issuer) absl::StrAppend(&text, "; admin.oidc.issuer is '", issuer, "'");
  return absl::UnauthenticatedError(text);
}

bool IsForAudience(const TokenClaims& claims, const std::string& audience) {
  if (claims.Contains("aud")) return claims.Has("aud", audience);
  // An access token of Amazon Cognito names its client instead.
  return claims.Text("token_use") == "access" && claims.Has("client_id", audience);
}

absl::Status CheckAudience(const TokenClaims& claims, const OidcOptions& options) {
  if (!IsForAudience(claims, options.audience)) {
    const bool by_client = !claims.Contains("aud") && claims.Contains("client_id");
    return absl::UnauthenticatedError(
        absl::StrCat("jwt: another audience; the token has ", claims.Quote("aud"),
                     by_client ? " and " + claims.Quote("client_id") : "",
                     "; admin.oidc.audience is '", options.audience, "'"));
  }
  for (const std::string& audience : options.device_audiences) {
    if (claims.Has("aud", audience)) {
      return absl::UnauthenticatedError(absl::StrCat("jwt: the token is also for devices ('",
                                                     audience, "'); it has ", claims.Quote("aud")));
    }
  }
  return absl::OkStatus();
}

std::string DescribeRoles(const TokenClaims& claims, const std::string& roles_claim) {
  if (claims.Contains(roles_claim)) return "the token has " + claims.Quote(roles_claim);
  // Entra ID puts one of these in the place of more than 200 groups.
  if (claims.Contains("_claim_names." + roles_claim) ||
      (roles_claim == "groups" && claims.Contains("hasgroups"))) {
    return "the provider has left that claim out, as Entra ID does for more than 200 groups; use "
           "app roles, or only the groups that are assigned to the application";
  }
  return "the token has no such claim, only " + claims.Names();
}

}  // namespace

std::set<std::string> Oidc::Origins() const {
  std::set<std::string> origins;
  if (keys_ != nullptr) origins = keys_->TokenOrigins();
  const std::string& issuer = options_.issuer;
  origins.insert(issuer.substr(0, issuer.find('/', issuer.find("//") + 2)));
  return origins;
}

absl::Status Oidc::OnUnknownKey(std::string_view token) const {
  const std::string key = fetched_for_->KeyOf({token});
  const bool foreign = TokenClaims(auth::UnverifiedClaims(token)).Text("iss") != options_.issuer;
  if (foreign) return RefuseToken("jwt: another issuer", token, options_.issuer);
  if (fetched_for_->Knows(key)) return RefuseToken("jwt: unknown key", token, options_.issuer);
  keys_->KeyMissing([tokens = fetched_for_, key](bool current) {
    if (current) tokens->Keep(key, {}, kNever);
  });
  return absl::UnavailableError(
      "the token's key has yet to be fetched from the issuer; try again, and if this lasts, see "
      "keys.failed in the node's log");
}

absl::StatusOr<std::string> Oidc::Verify(std::string_view token) const {
  if (token.size() > kMaxBearerBytes) {
    return absl::UnauthenticatedError(absl::StrCat("jwt: too long; the token has ", token.size(),
                                                   " characters; allowed: ", kMaxBearerBytes));
  }
  if (keys_ == nullptr) return absl::UnavailableError("the node has no keys of the issuer");
  uint64_t version = 0;
  const auto keys = keys_->Keys(&version);
  if (keys == nullptr) return OnUnknownKey(token);
  using enum auth::TokenAlgorithm;
  auth::TokenOptions wanted;
  wanted.algorithms = {kRs256, kRs384, kRs512, kPs256, kPs384,
                       kPs512, kEs256, kEs384, kEs512, kEdDsa};
  wanted.issuer = options_.issuer;
  wanted.checks_audience = false;  // see CheckAudience()
  wanted.max_bytes = kMaxBearerBytes;
  const int64_t now = absl::ToUnixSeconds(absl::Now());
  auth::TokenVerdict verdict = auth::VerifyToken(token, *keys, wanted, now);
  if (verdict.unknown_key) return OnUnknownKey(token);
  if (verdict.why == nullptr && verdict.expires_at <= now)
    verdict.why = "jwt: expired";  // no leeway
  if (verdict.why != nullptr) return RefuseToken(verdict.why, token, options_.issuer);
  return std::move(verdict.claims);
}

absl::StatusOr<Caller> Oidc::Admit(std::string_view token) const {
  ASSIGN_OR_RETURN(const std::string verified, Verify(token));
  const TokenClaims claims(verified);
  RETURN_IF_ERROR(CheckAudience(claims, options_));
  std::string name = claims.Text(options_.name_claim);
  if (name.empty()) name = claims.Text("sub");
  if (name.empty()) {
    return absl::UnauthenticatedError("jwt: the claim sub is missing; the token has only " +
                                      claims.Names());
  }
  Caller caller{"oidc " + name};
  for (const auto& [value, role] : options_.roles) {
    if (claims.Has(options_.roles_claim, value)) caller.role = std::max(caller.role, role);
  }
  if (caller.role != Role::kOpen) return caller;
  return absl::PermissionDeniedError(
      absl::StrCat("'", name, "' has no value in the claim '", options_.roles_claim,
                   "' that admin.oidc.roles names; ", DescribeRoles(claims, options_.roles_claim)));
}

}  // namespace skein::admin
