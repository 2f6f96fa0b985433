#include "broker/admin/sign_in/gate.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/token.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/admin/sign_in/token.h"
#include "broker/net/http_host.h"

namespace skein::admin {
namespace {

bool KnowsNobody(const GateOptions& options) {
  return options.tokens.empty() && options.certificates.empty() && options.oidc == nullptr;
}

absl::Status TokensUnsure() {
  return absl::UnavailableError("this node has not caught up with the tenants' tokens; try again");
}

}  // namespace

Gate::Gate(GateOptions options, Logger* log, users::Directory* users)
    : began_open_(KnowsNobody(options)),
      log_(*log),
      users_(users),
      files_(std::make_shared<TokenFiles>(options.tokens, log)),
      options_(std::make_shared<const GateOptions>(std::move(options))) {}

bool Gate::is_open() const {
  return began_open_ && KnowsNobody(*options_.Get());
}

void Gate::Replace(GateOptions options) {
  files_.Set(std::make_shared<TokenFiles>(options.tokens, &log_));
  options_.Set(std::make_shared<const GateOptions>(std::move(options)));
}

// Browsers say where a page comes from, and which name they have looked up.
absl::Status Gate::CheckOrigin(const Request& request) const {
  // A proxy may have replaced the Host. No page can set Sec-Fetch-Site.
  if (request.fetch_site == "same-origin" && !request.authorization.empty()) return {};
  if (!request.origin.empty() && request.origin != absl::StrCat("http://", request.host) &&
      request.origin != absl::StrCat("https://", request.host))
    return absl::PermissionDeniedError(
        "requests of other web sites are refused; a proxy has to pass on the header Host");
  return absl::OkStatus();
}

absl::StatusOr<Caller> Gate::Admit(const Request& request) const {
  if (absl::Status status = CheckOrigin(request); !status.ok()) return status;
  const std::string_view bearer = BearerOf(request.authorization);
  if (users_ != nullptr && tenants::HasTokenForm(bearer)) return ByCatalog(bearer);
  const std::shared_ptr<const GateOptions> options = options_.Get();
  if (began_open_ && KnowsNobody(*options)) {
    if (net::NamesThisMachine(request.host) || net::HostOf(request.host) == options->listen_host)
      return Caller{"local", Role::kAdmin};
    return absl::PermissionDeniedError("the Host of the request is not this machine");
  }
  const auto known = options->certificates.find(request.certificate);
  if (known != options->certificates.end() && !request.certificate.empty() &&
      request.authorization.empty())
    return Caller{absl::StrCat("certificate ", known->first), known->second};
  if (!options->tokens.empty() || options->certificates.empty() || options->oidc != nullptr) {
    absl::StatusOr<Caller> caller = ByToken(request);
    if (caller.ok() || options->oidc == nullptr || !auth::LooksLikeToken(bearer)) return caller;
    return options->oidc->Admit(bearer);
  }
  if (request.certificate.empty())
    return absl::UnauthenticatedError("a client certificate is needed");
  return absl::PermissionDeniedError(
      absl::StrCat("'", request.certificate, "' is not among admin.tls.client_roles"));
}

absl::Status Gate::Confirm(const Request& request) const {
  const bool in_catalog =
      users_ != nullptr && tenants::HasTokenForm(BearerOf(request.authorization));
  if (in_catalog && !users_->WaitUntilCurrent()) return TokensUnsure();
  return Admit(request).status();
}

absl::StatusOr<Caller> Gate::ByToken(const Request& request) const {
  if (request.authorization.empty()) return absl::UnauthenticatedError("a bearer token is needed");
  const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::steady_clock::now().time_since_epoch());
  const absl::StatusOr<GateToken> token =
      files_.Get()->Find(BearerOf(request.authorization), now.count());
  if (!token.ok()) return token.status();
  return Caller{token->name, token->role, token->users, token->tenant};
}

absl::StatusOr<Caller> Gate::ByCatalog(std::string_view bearer) const {
  const bool current = users_->catalog().IsCurrent();
  const auto token = tenants::FindToken(bearer, users_->catalog().table());
  const auto row = token ? users_->tenants().Find(token->tenant) : std::nullopt;
  if (row && !row->spec.deleting)
    return Caller{absl::StrCat("token ", token->id, " of ", token->tenant), Role::kOpen, false,
                  token->tenant};
  return current ? absl::UnauthenticatedError("the token is not right") : TokensUnsure();
}

}  // namespace skein::admin
