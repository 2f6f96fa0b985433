// The admin API: what an operator can ask a running node.
//
// Purpose: decides who may ask, and gives each request to the handler of its operation. The
// operations are declared in operations/, and each subject's handlers have a folder. Owner: cmd/.
// Thread: any, several calls at a time. Limits: bodies as HttpServer has them. Errors: a status
// with an ops::Error.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "broker/access/tenants/purged.h"
#include "broker/admin/http/http.h"
#include "broker/admin/peers.h"
#include "broker/admin/router.h"
#include "broker/admin/sign_in/gate.h"
#include "broker/admin/tenants/tenant_gateway.h"
#include "broker/admin/users/user_writer.h"
#include "broker/base/log.h"
#include "broker/connectors/control.h"

namespace skein::definitions {
class Keeper;
}  // namespace skein::definitions
namespace skein::logins {
class ExternalLogins;
}  // namespace skein::logins
namespace skein::users {
class Directory;
}  // namespace skein::users

namespace skein::admin {

class Clients;
class Messages;
class Node;
class Rebalancer;
class Settings;
class StoredMessages;
class Traces;
class WorkQueues;

// Who may read the metrics.
enum class MetricsAccess : uint8_t {
  kOpen,   // whoever reaches the listener, as for the probes
  kToken,  // as for everything else
  kOff,    // nobody
};

struct ApiOptions {
  const std::string& node_name() const;

  GateOptions gate = {};
  Node* node = nullptr;
  Clients* clients = nullptr;
  Messages* messages = nullptr;
  Settings* settings = nullptr;
  Traces* traces = nullptr;
  Peers* peers = nullptr;  // null: there are no other nodes
  Logger* log = nullptr;
  MetricsAccess metrics_access = MetricsAccess::kOpen;
  std::function<std::string()> metrics = {};       // the text of a scrape, on the API's thread
  connectors::Control* connectors = nullptr;       // null: there are none
  users::Directory* users = nullptr;               // null: there are no built-in users
  bool on_disk = false;                            // the node has a data directory
  const logins::ExternalLogins* logins = nullptr;  // needs `users`
  // One pass over this node, see shard::TenantPurge.
  std::function<absl::StatusOr<tenants::Purged>(const std::string& tenant)> purge_tenant = {};
  Rebalancer* rebalancer = nullptr;
  WorkQueues* queues = nullptr;                               // null: there are none
  std::function<std::string()> metrics_without_tenants = {};  // needs `users`
  const definitions::Keeper* definitions = nullptr;           // likewise; null: there are none
  // See config::WarningsOfRemains().
  std::function<std::vector<std::string>(const std::string& tenant)> remains_of_tenant = {};
  StoredMessages* stored = nullptr;
  // Messages that have failed each check on this node, since it started.
  std::function<ops::Map<uint64_t>()> check_failures = {};
};

// The requests about built-in users also share these. Without `users`, each of them answers 409.
struct UserApi : ApiOptions {
  UserWriter writer;
  const Gate& callers;
  std::atomic<bool> importing{false};
};

absl::StatusOr<uint32_t> ClusterVersionOf(const ApiOptions& api);

// The routes of each subject. `api` outlives the router.
void AddClientRoutes(const ApiOptions& api, Router* router);
void AddConnectorRoutes(const ApiOptions& api, Router* router);
void AddCopyRoutes(const ApiOptions& api, Router* router);
void AddMessageRoutes(const ApiOptions& api, Router* router);
void AddOutcomeRoutes(const ApiOptions& api, Router* router);
void AddProblemRoutes(const ApiOptions& api, Router* router);
void AddQueueRoutes(const ApiOptions& api, Router* router);
void AddRuleRoutes(const ApiOptions& api, Router* router);
void AddSettingsRoutes(const ApiOptions& api, Router* router);
void AddBackupRoutes(const ApiOptions& api, Router* router);
void AddStatusRoute(const ApiOptions& api, Router* router);
void AddTopicRoutes(const ApiOptions& api, Router* router);
void AddTraceRoutes(const ApiOptions& api, Router* router);
void AddDefinitionRoutes(UserApi& api, Router* router);
void AddErasureRoutes(UserApi& api, Router* router);
void AddTenantRoutes(UserApi& api, Router* router);
void AddUserRoutes(UserApi& api, Router* router);

class Api {
 public:
  explicit Api(ApiOptions options);

  // Who asks, and for what, is known from the head: only then a body is worth reading. Probes are
  // answered here.
  Verdict Judge(const Request& head);

  // The whole request at a time: Judge(), and what it says is to come.
  Response Handle(const Request& request);

  // The text of docs/openapi.json.
  static std::string OpenApiDocument();

  Gate& gate() { return gate_; }
  const Router& router() const { return router_; }

 private:
  // What forbids the request; nothing: it may be handled, and *who is known.
  std::optional<Response> Refuse(const Request& head, const Router::Found& found,
                                 Caller* who) const;
  void Log(const Request& request, const std::string& who, const Response& response) const;
  // Whether the caller may ask for this route. Status 200: yes, and *who is known.
  Response Admit(const Request& request, const Route& route, Caller* who) const;

  // Runs the route's handler, on a thread that may block.
  Response Serve(const Request& request, const Router::Found& found, const Caller& caller) const;

  const ApiOptions options_;
  Gate gate_;
  UserApi users_;
  TenantGateway tenant_gateway_{&options_};
  Router router_;
};

}  // namespace skein::admin
