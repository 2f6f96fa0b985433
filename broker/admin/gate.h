// Who may ask the admin API for what.
//
// Purpose: finds out who sends a request, by a bearer token or a client certificate, and what role
// they have. With neither configured, whoever runs a program on this machine may do everything, and
// a web page that somebody looks at here may do nothing. Owner: Api. Thread: any of the API's. A
// token's file is read at each request, so that it can be changed while the node runs. Errors:
// PermissionDenied: 403; Unauthenticated: 401; Unavailable: a token's file cannot be read, and
// nobody gets in by it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/admin/http.h"
#include "broker/admin/oidc.h"
#include "broker/admin/router.h"
#include "broker/base/log.h"
#include "broker/base/mutex.h"

namespace skein::admin {

struct GateToken {
  std::string name;  // for the log
  Role role = Role::kRead;
  std::string file;
  bool users = false;       // it may manage built-in users and roles
  std::string tenant = {};  // it may only manage this tenant's users
};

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
  Gate(GateOptions options, Logger* log);

  // For the requests to come. A gate that began with tokens or certificates does not open when the
  // last of them is taken away.
  void Replace(GateOptions options);

  absl::StatusOr<Caller> Admit(const Request& request) const;
  std::shared_ptr<const Oidc> oidc() const { return options_.Get()->oidc; }

 private:
  absl::Status CheckOrigin(const Request& request) const;
  absl::StatusOr<Caller> ByToken(const std::vector<GateToken>& tokens,
                                 const Request& request) const;

  const bool began_open_;
  Logger& log_;
  Guarded<std::shared_ptr<const GateOptions>> options_;
};

}  // namespace skein::admin
