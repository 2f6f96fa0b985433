// Operators who show a token of an OpenID Connect provider.
//
// Purpose: checks signature, issuer, audience and time at each request, and maps a claim to a role.
// The node keeps no login state. Thread: any; nothing waits. Errors: Unauthenticated: the token is
// not valid; PermissionDenied: it has no role; Unavailable: its key has to be fetched first. A
// refusal quotes the claims that caused it, which the caller could read anyway.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "broker/access/auth/answer_cache.h"
#include "broker/access/auth/key_source.h"
#include "broker/admin/router.h"

namespace skein::admin {

struct Caller;

struct OidcOptions {
  std::string issuer;
  std::string audience;
  std::string client_id;  // of the dashboard; empty: it offers no single sign-on
  std::string scope;
  std::string name_claim;
  std::string roles_claim;
  std::map<std::string, Role> roles = {};          // by a value of that claim
  std::vector<std::string> device_audiences = {};  // a token with one of them is refused
};

class Oidc {
 public:
  // Without keys nobody is admitted.
  Oidc(OidcOptions options, std::shared_ptr<auth::KeySource> keys)
      : options_(std::move(options)), keys_(std::move(keys)) {}

  absl::StatusOr<Caller> Admit(std::string_view token) const;
  const OidcOptions& options() const { return options_; }
  // The origins that the dashboard has to ask for single sign-on.
  std::set<std::string> Origins() const;

 private:
  // Checks signature, issuer and time, and returns the claims as JSON.
  absl::StatusOr<std::string> Verify(std::string_view token) const;
  absl::Status OnUnknownKey(std::string_view token) const;

  const OidcOptions options_;
  const std::shared_ptr<auth::KeySource> keys_;
  // The tokens for which the keys have been fetched again.
  const std::shared_ptr<auth::AnswerCache> fetched_for_ =
      std::make_shared<auth::AnswerCache>(1'000);
};

}  // namespace skein::admin
