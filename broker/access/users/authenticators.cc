#include "broker/access/users/authenticators.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace skein::users {
namespace {

using auth::Decision;
using mqtt::ReasonCode;

// Base of both authenticators: waits until the node's table is current, then decides.
class CatalogLogin : public auth::Authenticator, public std::enable_shared_from_this<CatalogLogin> {
 public:
  CatalogLogin(Directory* directory, const LoginOptions& options)
      : directory_(*directory), options_(options) {}

  bool IsRemoved(std::string_view user_name, bool listed) override {
    return directory_.IsRemoved(user_name, listed);
  }

 protected:
  // The parts of a request that outlive the call.
  struct Attempt {
    std::string name;
    std::optional<std::string> password = {};
    std::string address = {};
    std::string client_id = {};  // the id that the certificate requires; empty: any
    auth::Waiter waiter = {};
    std::string tenant = {};  // of the listener, with a certificate
  };

  Decision DecideWhenCurrent(Attempt attempt, const Done& done) {
    catalog::Catalog& catalog = directory_.catalog();
    const catalog::Revision needed = directory_.awaits_import() ? 1 : 0;  // its first batch
    if ((options_.serves_when_unsure || catalog.IsCurrent()) && catalog.revision() >= needed)
      return DecideIfImported(attempt, done);
    catalog.Await(
        needed, [self = shared_from_this(), kept = std::move(attempt), done](bool current) {
          if (!current)
            return done(Decision::Deny(ReasonCode::kServerUnavailable, auth::kUsersUnsure));
          Decision decision = self->DecideIfImported(kept, done);
          if (decision.kind != Decision::Kind::kPending) done(std::move(decision));
        });
    return Decision::Pending();
  }

  Decision DecideIfImported(const Attempt& attempt, const Done& done) {
    if (directory_.awaits_import() && !directory_.Find(attempt.name).has_value())
      return Decision::Deny(ReasonCode::kServerUnavailable, auth::kUsersUnsure);
    return Decide(attempt, done);
  }

  virtual Decision Decide(const Attempt& attempt, const Done& done) = 0;

  Directory& directory_;
  const LoginOptions options_;
};

class PasswordLogin final : public CatalogLogin {
 public:
  PasswordLogin(Directory* directory, const LoginOptions& options, const auth::PasswordCheck& check)
      : CatalogLogin(directory, options), check_(check) {}

  Decision Begin(const auth::ConnectRequest& request, const Done& done,
                 std::unique_ptr<auth::Exchange>*) override {
    const bool anonymous = !request.user_name.has_value() && !request.password.has_value();
    const std::string_view name =
        options_.by_client_id ? request.client_id : request.user_name.value_or("");
    if (!request.method.empty() || anonymous || name.empty()) return Decision::Ignore();
    Attempt attempt{tenants::WholeUserName(request.tenant, name)};
    attempt.password = request.password;
    attempt.address = request.address;
    attempt.waiter = request.waiter;
    return DecideWhenCurrent(std::move(attempt), done);
  }

 private:
  Decision Decide(const Attempt& attempt, const Done& done) override {
    std::optional<Directory::Found> found = directory_.Find(attempt.name);
    if (!found.has_value() && !options_.unknown_user_denied) return Decision::Ignore();
    std::vector<auth::StoredPassword> stored;
    if (found.has_value()) {
      for (auth::PasswordHash& hash : std::exchange(found->user.passwords, {})) {
        const uint64_t digest = DigestOf(hash);
        stored.push_back({std::move(hash), digest});
      }
    }
    if (stored.empty()) {
      if (std::optional<auth::PasswordHash> decoy = directory_.DecoyFor(attempt.name))
        stored.push_back({*std::move(decoy), 1, true});
    }
    auth::ConnectRequest request;
    request.user_name = attempt.name;
    request.password = attempt.password;
    request.address = attempt.address;
    request.waiter = attempt.waiter;
    request.tenant = directory_.census().TenantClaimedBy(attempt.name);
    const bool rotating = stored.size() > 1;
    const auto verdict = [directory = &directory_, rotating,
                          known = std::move(found)](uint64_t digest) {
      if (!known) return Decision::Deny(ReasonCode::kBadUserNameOrPassword, auth::kUnknownUser);
      if (digest == 0)
        return Decision::Deny(ReasonCode::kBadUserNameOrPassword, "built-in user: wrong password");
      if (known->user.disabled)
        return Decision::Deny(ReasonCode::kNotAuthorized, auth::kUserDisabled);
      if (rotating)
        directory->rotation_logins().Record({known->user.name, digest}, directory->catalog().Now());
      auth::Grant grant = directory->GrantFor(*known);
      grant.account.password = digest;
      return Decision::Allow(std::move(grant));
    };
    return check_.Run(request, std::move(stored), verdict, done);
  }

  const auth::PasswordCheck check_;
};

class RegisteredLogin final : public CatalogLogin {
 public:
  RegisteredLogin(Directory* directory, const LoginOptions& options,
                  std::shared_ptr<auth::Authenticator> certificates)
      : CatalogLogin(directory, options), certificates_(std::move(certificates)) {}

  Decision Begin(const auth::ConnectRequest& request, const Done& done,
                 std::unique_ptr<auth::Exchange>* exchange) override {
    Decision shown = certificates_->Begin(request, done, exchange);
    if (shown.kind != Decision::Kind::kAllow) return shown;
    Attempt attempt{tenants::WholeUserName(request.tenant, shown.grant.user_name)};
    attempt.tenant = request.tenant;
    attempt.client_id = std::move(shown.grant.client_id);
    return DecideWhenCurrent(std::move(attempt), done);
  }

 private:
  Decision Decide(const Attempt& attempt, const Done&) override {
    const std::optional<Directory::Found> found = directory_.FindByCertificate(
        attempt.tenant, tenants::OwnUserName(attempt.tenant, attempt.name));
    if (!found.has_value()) {
      return Decision::Deny(
          ReasonCode::kNotAuthorized,
          "the PSK identity or the name in the client certificate is not that of a built-in user");
    }
    Decision decision = Admit(*found, attempt);
    decision.grant.tenant = found->user.tenant;  // so a refusal is among its tenant's events
    return decision;
  }

  Decision Admit(const Directory::Found& found, const Attempt& attempt) {
    if (found.user.disabled) return Decision::Deny(ReasonCode::kNotAuthorized, auth::kUserDisabled);
    auth::Grant grant = directory_.GrantFor(found);
    grant.account.password = DigestOfCertificate(found.user);
    const std::string required = tenants::WholeClientId(grant.tenant, attempt.client_id);
    if (grant.client_id.empty()) grant.client_id = required;
    if (!required.empty() && grant.client_id != required) {
      return Decision::Deny(ReasonCode::kClientIdentifierNotValid,
                            "the user is tied to another client id than its certificate has");
    }
    return Decision::Allow(std::move(grant));
  }

  const std::shared_ptr<auth::Authenticator> certificates_;
};

}  // namespace

std::shared_ptr<auth::Authenticator> MakePasswordLogin(Directory* directory,
                                                       const LoginOptions& options,
                                                       const auth::PasswordCheck& check) {
  return std::make_shared<PasswordLogin>(directory, options, check);
}

std::shared_ptr<auth::Authenticator> MakeRegisteredLogin(
    Directory* directory, const LoginOptions& options,
    std::shared_ptr<auth::Authenticator> certificates) {
  return std::make_shared<RegisteredLogin>(directory, options, std::move(certificates));
}

}  // namespace skein::users
