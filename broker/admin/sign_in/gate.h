// Who may ask the admin API for what.
//
// Purpose: finds out who sends a request, by a bearer token or a client certificate, and what role
// they have. With neither configured, whoever runs a program on this machine may do everything, and
// a web page that somebody looks at here may do nothing. Owner: Api. Thread: any of the API's. A
// token is in a file (token_files.h) or in the catalog (tenants/tokens.h). Errors:
// PermissionDenied: 403; Unauthenticated: 401; Unavailable: the node cannot tell now, and
// nobody gets in by that token.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/admin/http/http.h"
#include "broker/admin/router.h"
#include "broker/admin/sign_in/oidc.h"
#include "broker/admin/sign_in/token_files.h"
#include "broker/base/log.h"
#include "broker/base/mutex.h"

namespace skein::users {
class Directory;
}  // namespace skein::users

namespace skein::admin {

struct GateOptions {
  std::vector<GateToken> tokens;
  std::map<std::string, Role> certificates;  // by the common name of their subject
  std::string listen_host;                   // as configured
  std::shared_ptr<const Oidc> oidc = {};     // null: there is no provider
};

struct Caller {
  std::string who;
  Role role = Role::kOpen;
  bool users = false;  // as GateToken
  std::string tenant = {};

  bool MayAsk(const Route& route) const {
    if (!tenant.empty()) return route.for_tenants;
    return role >= route.role || (users && route.for_users);
  }
};

class Gate {
 public:
  // users: null if the node has no catalog.
  Gate(GateOptions options, Logger* log, users::Directory* users = nullptr);

  // For the requests to come. A gate that began with tokens or certificates does not open when the
  // last of them is taken away.
  void Replace(GateOptions options);

  absl::StatusOr<Caller> Admit(const Request& request) const;
  // For a customer's request that has waited for its body or its turn: the token may have ended
  // meanwhile. Blocks until the node has caught up with the catalog, or for Catalog::kAwaitMs.
  absl::Status Confirm(const Request& request) const;
  // Returns true if requests need no credentials.
  bool is_open() const;
  std::shared_ptr<const Oidc> oidc() const { return options_.Get()->oidc; }

 private:
  absl::Status CheckOrigin(const Request& request) const;
  absl::StatusOr<Caller> ByToken(const Request& request) const;
  absl::StatusOr<Caller> ByCatalog(std::string_view bearer) const;

  const bool began_open_;
  Logger& log_;
  users::Directory* const users_;
  Guarded<std::shared_ptr<TokenFiles>> files_;
  Guarded<std::shared_ptr<const GateOptions>> options_;
};

}  // namespace skein::admin
