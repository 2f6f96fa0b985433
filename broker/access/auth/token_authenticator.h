// Clients that show a JSON Web Token.
//
// Purpose: a token in the password (or the user name) says who the client is, what it may do and
// until when. Whoever shows none is passed on. Thread: Begin() on any shard; signatures are checked
// by the worker pool, and tokens that were good are remembered for a while. Limits: kRemembered
// tokens. Errors: a token that is not good denies (0x86); no keys, or no room, denies (0x88, 0x89).
// A token with an unknown key waits for a fetch of the keys, and gets 0x88 if there can be none.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/access/auth/answer_cache.h"
#include "broker/access/auth/authenticator.h"
#include "broker/access/auth/key_source.h"
#include "broker/access/auth/token.h"
#include "broker/access/auth/worker_pool.h"
#include "broker/base/clocks.h"

namespace skein::auth {

struct TokenAuthenticatorOptions {
  TokenOptions token;
  bool from_user_name = false;  // where the token is; else in the password
  std::string user_name_claim = "sub";
  std::string client_id_claim;  // empty: none; else it must be there and be the client id
  std::string superuser_claim;  // empty: none
  std::string acl_claim = "acl";
  std::string tenant_claim = {};  // empty: tokens name no tenant
  // If not empty, only these service accounts get in, and other kinds of token are passed on.
  std::vector<std::string> service_accounts = {};
  uint64_t cache_bytes = kUnlimitedCache;
};

// Must be owned by a shared_ptr: a job on the pool keeps the object alive.
class TokenAuthenticator final : public Authenticator,
                                 public std::enable_shared_from_this<TokenAuthenticator> {
 public:
  static constexpr size_t kRemembered = 100'000;
  static constexpr TimeMs kRememberMs = 300'000;

  // The pool outlives the authenticator.
  TokenAuthenticator(TokenAuthenticatorOptions options, std::shared_ptr<KeySource> keys,
                     WorkerPool* pool, Clocks clocks);

  Decision Begin(const ConnectRequest& request, const Done& done,
                 std::unique_ptr<Exchange>* exchange) override;
  bool Excludes(std::string_view user_name) const override;
  void ForEachEntry(const VisitEntry& visit) const override;

 private:
  // key: in remembered_.
  void Decide(const std::string& token, const std::string& key, const TokenKeys& set,
              const Done& done);
  Decision DecideWithNewKeys(const std::string& token, bool current);
  Decision DecisionOf(const TokenVerdict& verdict) const;

  const TokenAuthenticatorOptions options_;
  const std::shared_ptr<KeySource> keys_;
  WorkerPool* const pool_;
  const Clocks clocks_;
  AnswerCache remembered_{kRemembered, options_.cache_bytes};
};

// What the claims of a good token grant, or why not.
Decision DecideByClaims(const std::string& claims, const TokenAuthenticatorOptions& options,
                        int64_t expires_at_seconds);

}  // namespace skein::auth
