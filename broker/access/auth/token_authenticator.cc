#include "broker/access/auth/token_authenticator.h"

#include <openssl/crypto.h>
#include <nlohmann/json.hpp>

#include <utility>

#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/ignored_fields.h"
#include "broker/access/auth/service_accounts.h"
#include "broker/base/json_reader.h"

namespace skein::auth {
namespace {

using mqtt::ReasonCode;
using nlohmann::json;

Decision Deny(const char* why) {
  return Decision::Deny(ReasonCode::kBadUserNameOrPassword, why);
}

}  // namespace

Decision DecideByClaims(const std::string& text, const TokenAuthenticatorOptions& options,
                        int64_t expires_at_seconds) {
  const absl::StatusOr<json> claims = ReadJson(text);
  if (!claims.ok() || !claims->is_object()) return Deny("jwt: bad claims");
  Grant grant;
  grant.ignored_fields = IgnoredFieldsOf(*claims);
  grant.user_name = TextMember(*claims, options.user_name_claim);
  if (grant.user_name.empty()) return Deny("jwt: the claim with the user name is missing");
  if (!options.service_accounts.empty() &&
      !IsListedAccount(options.service_accounts, TextMember(*claims, "sub"))) {
    return Decision::Deny(ReasonCode::kNotAuthorized,
                          "kubernetes: the service account is not in `accounts`", grant.user_name);
  }
  if (!options.client_id_claim.empty()) {
    grant.client_id = TextMember(*claims, options.client_id_claim);
    if (grant.client_id.empty()) return Deny("jwt: the claim with the client id is missing");
  }
  if (!options.tenant_claim.empty()) {
    grant.tenant = TextMember(*claims, options.tenant_claim);
    if (grant.tenant.empty()) return Deny("jwt: the claim with the tenant is missing");
  }
  if (!options.superuser_claim.empty()) {
    const auto found = claims->find(options.superuser_claim);
    grant.superuser = found != claims->end() && *found == true;
  }
  const auto acl = options.acl_claim.empty() ? claims->end() : claims->find(options.acl_claim);
  if (acl != claims->end()) {
    absl::StatusOr<RulesPtr> rules = RulesOfClaim(*acl);
    if (!rules.ok()) {
      return Decision::Deny(ReasonCode::kBadUserNameOrPassword,
                            "jwt: the acl claim is not understood",
                            std::string(rules.status().message()));
    }
    grant.rules = std::move(*rules);
  }
  if (expires_at_seconds > 0) grant.expires_at = expires_at_seconds * 1'000;
  return Decision::Allow(std::move(grant));
}

Decision TokenAuthenticator::DecisionOf(const TokenVerdict& verdict) const {
  if (verdict.why != nullptr) return Deny(verdict.why);
  // A token that the leeway lets in must not end its connection at once.
  const int64_t leeway = verdict.expires_at > 0 ? options_.token.leeway_seconds : 0;
  return DecideByClaims(verdict.claims, options_, verdict.expires_at + leeway);
}

void TokenAuthenticator::Decide(const std::string& token, const std::string& key,
                                const TokenKeys& set, const Done& done) {
  const TokenVerdict verdict = VerifyToken(token, set, options_.token, clocks_.wall() / 1'000);
  if (verdict.unknown_key) {
    // A provider may sign with a key as soon as it has published it.
    return keys_->KeyMissing(
        [self = shared_from_this(), done, copy = std::string(token)](bool current) mutable {
          Decision later = self->DecideWithNewKeys(copy, current);
          OPENSSL_cleanse(copy.data(), copy.size());
          done(std::move(later));
        });
  }
  Decision decision = DecisionOf(verdict);
  if (decision.kind == Decision::Kind::kAllow)
    remembered_.Keep(key, decision, clocks_.steady() + kRememberMs);
  done(std::move(decision));
}

Decision TokenAuthenticator::DecideWithNewKeys(const std::string& token, bool current) {
  uint64_t version = 0;
  const std::shared_ptr<const TokenKeys> set = keys_->Keys(&version);
  if (set != nullptr) {
    const TokenVerdict verdict = VerifyToken(token, *set, options_.token, clocks_.wall() / 1'000);
    if (current || !verdict.unknown_key) return DecisionOf(verdict);
  }
  return Decision::Deny(ReasonCode::kServerUnavailable,
                        "jwt: unknown key, and the keys cannot be fetched now");
}

TokenAuthenticator::TokenAuthenticator(TokenAuthenticatorOptions options,
                                       std::shared_ptr<KeySource> keys, WorkerPool* pool,
                                       Clocks clocks)
    : options_(std::move(options)),
      keys_(std::move(keys)),
      pool_(pool),
      clocks_(std::move(clocks)) {}

bool TokenAuthenticator::Excludes(std::string_view user_name) const {
  return !options_.service_accounts.empty() && !PatternsOfAccount(user_name).empty() &&
         !IsListedAccount(options_.service_accounts, user_name);
}

void TokenAuthenticator::ForEachEntry(const VisitEntry& visit) const {
  for (const std::string& pattern : options_.service_accounts)
    visit(pattern, 0);
}

Decision TokenAuthenticator::Begin(const ConnectRequest& request, const Done& done,
                                   std::unique_ptr<Exchange>*) {
  if (!request.method.empty()) return Decision::Ignore();
  const std::optional<std::string_view> given =
      options_.from_user_name ? request.user_name : request.password;
  if (!given.has_value() || !LooksLikeToken(*given)) return Decision::Ignore();
  if (given->size() > kMaxTokenBytes) return Deny("jwt: too long");
  if (!options_.service_accounts.empty() && !ClaimsServiceAccount(*given))
    return Decision::Ignore();
  uint64_t version = 0;
  std::shared_ptr<const TokenKeys> keys = keys_->Keys(&version);
  if (keys == nullptr) {
    keys_->KeyMissing();
    return Decision::Deny(ReasonCode::kServerUnavailable, "jwt: there are no current keys");
  }
  const std::string key = remembered_.KeyOf({*given, std::to_string(version)});
  if (auto known = remembered_.Find(key, clocks_.steady())) {
    if (known->grant.expires_at > clocks_.wall()) return *std::move(known);
  }
  WorkerPool::Job job;
  job.run = [self = shared_from_this(), keys = std::move(keys), key, done,
             token = std::string(*given)]() mutable {
    self->Decide(token, key, *keys, done);
    OPENSSL_cleanse(token.data(), token.size());
  };
  job.refuse = [done] {
    done(Decision::Deny(ReasonCode::kServerBusy, "jwt: too many logins at once"));
  };
  pool_->Post(std::move(job), TurnOf(request, remembered_.Knows(key)));
  return Decision::Pending();
}

}  // namespace skein::auth
