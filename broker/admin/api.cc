#include "broker/admin/api.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/admin/answers.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/render.h"
#include "broker/admin/cluster/route_listing.h"
#include "broker/admin/gather.h"
#include "broker/admin/openapi.h"
#include "broker/admin/operations/openapi.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

// A parameter that the route does not know; empty: there is none.
std::string Unknown(const Request& request, const Route& route) {
  for (const auto& [name, value] : request.query) {
    if (std::find(route.parameters.begin(), route.parameters.end(), name) == route.parameters.end())
      return name;
  }
  return {};
}

// The dashboard learns from this answer where operators sign in.
Response AskToSignIn(const absl::Status& why, const Oidc* oidc) {
  Json json = {{"error", std::string(why.message())}};
  if (oidc != nullptr && !oidc->options().client_id.empty()) {
    const OidcOptions& options = oidc->options();
    json["oidc"] = {{"issuer", options.issuer},
                    {"client_id", options.client_id},
                    {"audience", options.audience},
                    {"scope", options.scope}};
  }
  return Ok(json, 401);
}

Response ProbeLive(const ApiOptions& api, const Request& /*request*/) {
  const Health health = api.node->Alive();
  return Ok({{"ok", health.ok()}, {"reasons", health.reasons}, {"live", health.ok()}},
            health.ok() ? 200 : 503);
}

Response ProbeReady(const ApiOptions& api, const Request& /*request*/) {
  const Readiness readiness = api.node->Ready();
  return {readiness.ready() ? 200 : 503, RenderReadiness(readiness), {}};
}

Response ProbeStarted(const ApiOptions& api, const Request& /*request*/) {
  const Health health = api.node->Started();
  return Ok({{"ok", health.ok()}, {"reasons", health.reasons}}, health.ok() ? 200 : 503);
}

Party PartyOf(const Caller& caller, const Route& route) {
  if (!caller.tenant.empty()) return {Party::Rank::kCustomer, caller.tenant};
  if (route.writes_catalog) return {Party::Rank::kWriter, caller.who};
  const bool known = route.role != Role::kOpen || !caller.who.empty();
  return {known ? Party::Rank::kOperator : Party::Rank::kStranger};
}

// Every node's part has one row.
Reply ShowOverview(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const std::optional<bool> history, FlagOf(request, "history"));
  const auto overview = api.node->Overview();
  const auto cluster = api.node->Cluster();
  const absl::Status status = overview.ok() ? cluster.status() : overview.status();
  const Response mine =
      status.ok() ? Ok(OverviewJson(*overview, *cluster, history.value_or(false))) : Fail(status);
  if (request.from_node) return mine;
  Parts parts = Gather(request, api.peers, api.node_name(), mine);
  Json json;
  json["time"] = absl::ToUnixMillis(absl::Now());
  json["nodes"] = RowsOf(&parts, "nodes");
  json["silent_nodes"] = parts.silent;
  return Ok(json);
}

Response ShowHistory(const ApiOptions& api, const Request& request) {
  Response mine = Ok(HistoryJson(api.node_name(), api.node->Minutes()));
  if (request.from_node) return mine;
  Parts parts = Gather(request, api.peers, api.node_name(), mine);
  return Ok({{"nodes", RowsOf(&parts, "nodes")}, {"silent_nodes", parts.silent}});
}

Reply ShowPartitions(const ApiOptions& api, const Request& /*request*/) {
  ASSIGN_OR_RETURN(const auto table, api.node->Table());
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  return Response{200, RenderTable(table, cluster), {}};
}

Reply Drain(const ApiOptions& api, const Request& /*request*/) {
  RETURN_IF_ERROR(api.node->Drain());
  return Response{202, "{\"accepted\":true}\n", {}};
}

Reply Leave(const ApiOptions& api, const Request& /*request*/) {
  RETURN_IF_ERROR(api.node->Leave());
  return Response{202, "{\"accepted\":true}\n", {}};
}

Reply Finalize(const ApiOptions& api, const Request& /*request*/) {
  ASSIGN_OR_RETURN(const bool raised, api.node->Finalize());
  return Ok({{"cluster_version", kNewestClusterVersion}, {"raised", raised}});
}

Reply Forget(const ApiOptions& api, const Request& request, const std::string& node) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  if (!body.contains("lose_sessions") || body["lose_sessions"] != true) {
    return Fail(400,
                "the sessions of that node are lost by this; if that is meant, send "
                "{\"lose_sessions\": true}");
  }
  RETURN_IF_ERROR(api.node->Forget(node));
  return Response{200, "{\"forgotten\":true}\n", {}};
}

}  // namespace

const std::string& ApiOptions::node_name() const {
  return node->name();
}

Api::Api(ApiOptions options)
    : options_(std::move(options)),
      gate_(options_.gate, options_.log, options_.users),
      users_{options_, {options_.users, options_.on_disk, options_.log}, gate_},
      router_(&options_) {
  AddRoutes();
  AddClientRoutes(options_, &router_);
  AddConnectorRoutes(options_, &router_);
  AddQueueRoutes(options_, &router_);
  AddRuleRoutes(options_, &router_);
  AddCopyRoutes(options_, &router_);
  AddMessageRoutes(options_, &router_);
  AddProblemRoutes(options_, &router_);
  AddSettingsRoutes(options_, &router_);
  AddBackupRoutes(options_, &router_);
  AddStatusRoute(options_, &router_);
  AddTopicRoutes(options_, &router_);
  AddTraceRoutes(options_, &router_);
  AddDefinitionRoutes(users_, &router_);
  AddTenantRoutes(users_, &router_);
  AddUserRoutes(users_, &router_);
}

void Api::AddRoutes() {
  router_.Add("GET", "/livez", Role::kOpen, {}, &options_, ProbeLive, true);
  router_.Add("GET", "/readyz", Role::kOpen, {}, &options_, ProbeReady, true);
  router_.Add("GET", "/startupz", Role::kOpen, {}, &options_, ProbeStarted, true);
  router_.Add("GET", "/metrics",
              options_.metrics_access == MetricsAccess::kOpen ? Role::kOpen : Role::kRead, {}, this,
              &Api::ShowMetrics);
  router_.Add("GET", "/api/v1/overview", Role::kRead, {"history"}, &options_, ShowOverview);
  router_.Add("GET", "/api/v1/history", Role::kRead, {}, &options_, ShowHistory);
  router_.Add({.method = "GET",
               .path = "/api/v1/whoami",
               .role = Role::kRead,
               .parameters = {},
               .handle = [this](const Request& request,
                                const Values&) { return ResponseOf(WhoAmI(request)); },
               .for_users = true,
               .for_tenants = true});
  router_.Add("GET", "/api/v1/partitions", Role::kRead, {}, &options_, ShowPartitions);
  router_.Add("GET", "/api/v1/routes", Role::kRead, {"prefix", "node", "limit"}, &options_,
              ShowRoutes);
  router_.Add("POST", "/api/v1/cluster/drain", Role::kOperate, {}, &options_, Drain);
  router_.Add("POST", "/api/v1/cluster/leave", Role::kAdmin, {}, &options_, Leave);
  router_.Add("POST", "/api/v1/cluster/finalize", Role::kAdmin, {}, &options_, Finalize);
  router_.Add("POST", "/api/v1/cluster/nodes/{node}/leave", Role::kAdmin, {}, &options_, Forget);
  router_.Add({"GET", "/api/v1/openapi.json", Role::kRead, {}, [](const Request&, const Values&) {
                 return Response{.body = std::string(kOpenApi)};
               }});
}

std::string Api::OpenApiDocument() {
  NullLogger log;
  const Api api({.log = &log});
  std::vector<ops::Signature> operations;
  for (const Route& route : api.router_.routes()) {
    if (route.operation) operations.push_back(*route.operation);
  }
  return ops::OpenApiDocument(operations);
}

Response Api::Handle(const Request& request) {
  Verdict verdict = Judge(request);
  return verdict.answer ? *std::move(verdict.answer) : verdict.handle(request);
}

Verdict Api::Judge(const Request& head) {
  Router::Found found = router_.Find(head.method, head.path, head.from_node);
  Caller caller{head.who, Role::kAdmin};  // another node has asked about its caller
  std::optional<Response> answer = Refuse(head, found, &caller);
  if (!answer && found.route->at_once) answer = found.route->handle(head, found.values);
  if (answer) {
    Log(head, caller.who, *answer);
    return {std::move(answer)};
  }
  // Open metrics need no token, but show more to an operator's.
  if (found.route->role == Role::kOpen && !head.from_node)
    caller = gate_.Admit(head).value_or(Caller());
  Party party = PartyOf(caller, *found.route);
  return {std::nullopt,
          [this, found = std::move(found), caller = std::move(caller)](const Request& request) {
            Response response = Serve(request, found, caller);
            Log(request, caller.who, response);
            return response;
          },
          std::move(party)};
}

Response Api::Serve(const Request& request, const Router::Found& found,
                    const Caller& caller) const {
  if (!caller.tenant.empty()) {
    const absl::Status valid = gate_.Confirm(request);
    if (absl::IsUnauthenticated(valid)) return AskToSignIn(valid, nullptr);
    if (!valid.ok()) return Fail(valid);
  }
  Request named = request;
  named.who = caller.who;
  named.tenant = caller.tenant;
  named.below_admin = caller.role < Role::kAdmin;
  return found.route->handle(named, found.values);
}

// A customer never sees the tenants. A stranger sees them until the first token is made by API. A
// node that has just started cannot tell whether that has happened.
Response Api::ShowMetrics(const Request& request) {
  if (options_.metrics_access == MetricsAccess::kOff || options_.metrics == nullptr)
    return Fail(404, "metrics are off (admin.metrics)");
  bool hides = false;
  if (options_.users != nullptr) {
    const catalog::Catalog& entries = options_.users->catalog();
    if (entries.IsCurrent()) caught_up_ = true;
    const bool has_customers = !caught_up_ || tenants::HasHadTokens(entries.table());
    hides = !request.tenant.empty() || (request.who.empty() && has_customers);
  }
  return {.body = hides ? options_.metrics_without_tenants() : options_.metrics(),
          .content_type = "text/plain; version=0.0.4; charset=utf-8"};
}

void Api::Log(const Request& request, const std::string& who, const Response& response) const {
  // Strangers change nothing, and could fill the log.
  const bool changes = request.method != "GET" && request.method != "HEAD" && !who.empty();
  options_.log->Log(changes ? LogLevel::kInfo : LogLevel::kDebug, "admin.request",
                    {{"operator", who},
                     {"who", who},  // the older name
                     {"peer", request.peer},
                     {"method", request.method},
                     {"path", request.path},
                     {"status", response.status}});
}

std::optional<Response> Api::Refuse(const Request& head, const Router::Found& found,
                                    Caller* who) const {
  // Who may not ask is not told either what there is.
  static const Route unknown;
  const Route& route = found.route == nullptr ? unknown : *found.route;
  if (route.role != Role::kOpen && !head.from_node) {
    if (Response refusal = Admit(head, route, who); refusal.status != 200) return refusal;
  }
  if (found.route == nullptr) {
    if (found.allow.empty()) return Fail(404, "there is nothing here");
    Response wrong = Fail(405, absl::StrCat("only ", found.allow, " is possible"));
    wrong.allow = found.allow;
    return wrong;
  }
  if (const std::string name = Unknown(head, *found.route); !name.empty()) {
    const std::vector<std::string>& known = found.route->parameters;
    return Fail(400, absl::StrCat("there is no parameter '", name, "'",
                                  known.empty() ? "" : "; known: ", absl::StrJoin(known, ", ")));
  }
  return std::nullopt;
}

Response Api::Admit(const Request& request, const Route& route, Caller* who) const {
  const absl::StatusOr<Caller> caller = gate_.Admit(request);
  if (absl::IsUnauthenticated(caller.status()))
    return AskToSignIn(caller.status(), gate_.oidc().get());
  if (!caller.ok()) return Fail(caller.status());
  *who = *caller;
  if (caller->MayAsk(route)) return {};
  if (!caller->tenant.empty())
    return Fail(403,
                absl::StrCat("'", caller->who, "' may only manage single users of its tenant"));
  if (caller->role == Role::kOpen)
    return Fail(403, absl::StrCat("'", caller->who, "' may only manage users and roles"));
  return Fail(403, absl::StrCat("the role ", std::string(NameOf(route.role)), " is needed; '",
                                caller->who, "' has ", std::string(NameOf(caller->role))));
}

// The dashboard shows a button only if its request is in this list.
Reply Api::WhoAmI(const Request& request) {
  ASSIGN_OR_RETURN(const Caller caller, gate_.Admit(request));
  Json allowed = Json::array();
  for (const Route& route : router_.routes()) {
    if (!route.between_nodes && caller.MayAsk(route))
      allowed.push_back(route.method + " " + route.path);
  }
  return Ok({{"name", caller.who},
             {"role", caller.role == Role::kOpen ? "users" : NameOf(caller.role)},
             {"allowed", allowed}});
}

}  // namespace skein::admin
