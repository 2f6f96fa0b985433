#include "broker/admin/api.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/admin/cluster/handlers.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/operations/openapi.h"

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
  ops::Error error{std::string(why.message())};
  if (oidc != nullptr && !oidc->options().client_id.empty()) {
    const OidcOptions& options = oidc->options();
    error.oidc = {options.issuer, options.client_id, options.audience, options.scope};
  }
  return Respond(401, error);
}

Party PartyOf(const Caller& caller, const Route& route) {
  if (!caller.tenant.empty()) return {Party::Rank::kCustomer, caller.tenant};
  if (route.writes_catalog) return {Party::Rank::kWriter, caller.who};
  const bool known = route.role != Role::kOpen || !caller.who.empty();
  return {known ? Party::Rank::kOperator : Party::Rank::kStranger};
}

}  // namespace

const std::string& ApiOptions::node_name() const {
  return node->name();
}

absl::StatusOr<uint32_t> ClusterVersionOf(const ApiOptions& api) {
  ASSIGN_OR_RETURN(const ops::Cluster cluster, api.node->Cluster());
  return cluster.cluster_version;
}

Api::Api(ApiOptions options)
    : options_(std::move(options)),
      gate_(options_.gate, options_.log, options_.users),
      users_{options_, {options_.users, options_.on_disk, options_.log}, gate_},
      router_(&options_) {
  AddNodeStatusRoutes(options_, gate_, &router_);
  AddPlacementRoutes(options_, &router_);
  AddMembershipRoutes(options_, &router_);
  AddClientRoutes(options_, &router_);
  AddConnectorRoutes(options_, &router_);
  AddQueueRoutes(options_, &router_);
  AddRuleRoutes(options_, &router_);
  AddCopyRoutes(options_, &router_);
  AddMessageRoutes(options_, &router_);
  AddOutcomeRoutes(options_, &router_);
  AddProblemRoutes(options_, &router_);
  AddSettingsRoutes(options_, &router_);
  AddBackupRoutes(options_, &router_);
  AddStatusRoute(options_, &router_);
  AddTopicRoutes(options_, &router_);
  AddTraceRoutes(options_, &router_);
  AddDefinitionRoutes(users_, &router_);
  AddErasureRoutes(users_, &router_);
  AddTenantRoutes(users_, &router_);
  AddUserRoutes(users_, &router_);
  tenant_gateway_.AddRoutes(&router_);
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
  if (!caller.tenant.empty() && found.route->role != Role::kOpen)
    return tenant_gateway_.Serve(*found.route, std::move(named), found.values);
  return found.route->handle(named, found.values);
}

void Api::Log(const Request& request, const std::string& who, const Response& response) const {
  // Strangers change nothing, and could fill the log.
  const bool changes = request.method != "GET" && request.method != "HEAD" && !who.empty();
  options_.log->Log(changes ? LogLevel::kInfo : LogLevel::kDebug, "admin.request",
                    {{"operator", who},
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
                absl::StrCat("'", caller->who,
                             "' may only manage its tenant's users, and read its tenant's data"));
  if (caller->role == Role::kOpen)
    return Fail(403, absl::StrCat("'", caller->who, "' may only manage users and roles"));
  return Fail(403, absl::StrCat("the role ", std::string(NameOf(route.role)), " is needed; '",
                                caller->who, "' has ", std::string(NameOf(caller->role))));
}

}  // namespace skein::admin
