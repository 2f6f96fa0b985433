#include "broker/auth/token_authenticator.h"

#include <openssl/crypto.h>
#include <nlohmann/json.hpp>

#include <utility>

#include "broker/auth/claim_rules.h"
#include "broker/base/json_reader.h"

namespace skein::auth {
namespace {

using mqtt::ReasonCode;
using nlohmann::json;

Decision Deny(const char* why) {
  return Decision::Deny(ReasonCode::kBadUserNameOrPassword, why);
}

}  // namespace

struct TokenAuthenticator::Core : std::enable_shared_from_this<Core> {
  Core(TokenAuthenticatorOptions o, std::shared_ptr<KeySource> k, Clocks c)
      : options(std::move(o)), keys(std::move(k)), clocks(std::move(c)) {}

  // key: in `remembered`.
  void Decide(const std::string& token, const std::string& key, const TokenKeys& set,
              const Done& done);
  Decision DecideWithNewKeys(const std::string& token, bool current);
  Decision DecisionOf(const TokenVerdict& verdict) const;

  const TokenAuthenticatorOptions options;
  const std::shared_ptr<KeySource> keys;
  const Clocks clocks;
  AnswerCache remembered{kRemembered};
};

Decision DecideByClaims(const std::string& text, const TokenAuthenticatorOptions& options,
                        int64_t expires_at_seconds) {
  const absl::StatusOr<json> claims = ReadJson(text);
  if (!claims.ok() || !claims->is_object()) return Deny("jwt: bad claims");
  Grant grant;
  grant.user_name = TextMember(*claims, options.user_name_claim);
  if (grant.user_name.empty()) return Deny("jwt: the claim with the user name is missing");
  if (!options.client_id_claim.empty()) {
    grant.client_id = TextMember(*claims, options.client_id_claim);
    if (grant.client_id.empty()) return Deny("jwt: the claim with the client id is missing");
  }
  if (!options.superuser_claim.empty()) {
    const auto found = claims->find(options.superuser_claim);
    grant.superuser = found != claims->end() && *found == true;
  }
  const auto acl = options.acl_claim.empty() ? claims->end() : claims->find(options.acl_claim);
  if (acl != claims->end()) {
    absl::StatusOr<RulesPtr> rules = RulesOfClaim(*acl);
    if (!rules.ok()) return Deny("jwt: the acl claim is not understood");
    grant.rules = std::move(*rules);
  }
  if (expires_at_seconds > 0) grant.expires_at = expires_at_seconds * 1'000;
  return Decision::Allow(std::move(grant));
}

Decision TokenAuthenticator::Core::DecisionOf(const TokenVerdict& verdict) const {
  if (verdict.why != nullptr) return Deny(verdict.why);
  // A token that the leeway lets in must not end its connection at once.
  const int64_t leeway = verdict.expires_at > 0 ? options.token.leeway_seconds : 0;
  return DecideByClaims(verdict.claims, options, verdict.expires_at + leeway);
}

void TokenAuthenticator::Core::Decide(const std::string& token, const std::string& key,
                                      const TokenKeys& set, const Done& done) {
  const TokenVerdict verdict = VerifyToken(token, set, options.token, clocks.wall() / 1'000);
  if (verdict.unknown_key) {
    // A provider may sign with a key as soon as it has published it.
    return keys->KeyMissing(
        [core = shared_from_this(), done, copy = std::string(token)](bool current) mutable {
          Decision later = core->DecideWithNewKeys(copy, current);
          OPENSSL_cleanse(copy.data(), copy.size());
          done(std::move(later));
        });
  }
  Decision decision = DecisionOf(verdict);
  if (decision.kind == Decision::Kind::kAllow)
    remembered.Keep(key, decision, clocks.steady() + kRememberMs);
  done(std::move(decision));
}

Decision TokenAuthenticator::Core::DecideWithNewKeys(const std::string& token, bool current) {
  uint64_t version = 0;
  const std::shared_ptr<const TokenKeys> set = keys->Keys(&version);
  if (set != nullptr) {
    const TokenVerdict verdict = VerifyToken(token, *set, options.token, clocks.wall() / 1'000);
    if (current || !verdict.unknown_key) return DecisionOf(verdict);
  }
  return Decision::Deny(ReasonCode::kServerUnavailable,
                        "jwt: unknown key, and the keys cannot be fetched now");
}

TokenAuthenticator::TokenAuthenticator(TokenAuthenticatorOptions options,
                                       std::shared_ptr<KeySource> keys, WorkerPool* pool,
                                       Clocks clocks)
    : core_(std::make_shared<Core>(std::move(options), std::move(keys), std::move(clocks))),
      pool_(pool) {}

Decision TokenAuthenticator::Begin(const ConnectRequest& request, const Done& done,
                                   std::unique_ptr<Exchange>*) {
  if (!request.method.empty()) return Decision::Ignore();
  const std::optional<std::string_view> given =
      core_->options.from_user_name ? request.user_name : request.password;
  if (!given.has_value() || !LooksLikeToken(*given)) return Decision::Ignore();
  if (given->size() > kMaxTokenBytes) return Deny("jwt: too long");
  uint64_t version = 0;
  std::shared_ptr<const TokenKeys> keys = core_->keys->Keys(&version);
  if (keys == nullptr) {
    core_->keys->KeyMissing();
    return Decision::Deny(ReasonCode::kServerUnavailable, "jwt: there are no current keys");
  }
  const std::string key = core_->remembered.KeyOf({*given, std::to_string(version)});
  if (auto known = core_->remembered.Find(key, core_->clocks.steady())) {
    if (known->grant.expires_at > core_->clocks.wall()) return *std::move(known);
  }
  WorkerPool::Job job;
  job.run = [core = core_, keys = std::move(keys), key, done,
             token = std::string(*given)]() mutable {
    core->Decide(token, key, *keys, done);
    OPENSSL_cleanse(token.data(), token.size());
  };
  job.refuse = [done] {
    done(Decision::Deny(ReasonCode::kServerBusy, "jwt: too many logins at once"));
  };
  pool_->Post(std::move(job), {SourceOf(request.address), core_->remembered.Knows(key)});
  return Decision::Pending();
}

}  // namespace skein::auth
