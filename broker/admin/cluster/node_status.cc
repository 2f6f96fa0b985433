// The probes, the metrics and the figures of the nodes, and what the API says about itself.
//
// Thread: the probes run on the listener's thread, and the others on any of the API's.
#include <atomic>
#include <memory>
#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/admin/cluster/handlers.h"
#include "broker/admin/cluster/node.h"

namespace skein::admin {
namespace {

template <class Probe>
Result<Probe> AnswerOfProbe(const Probe& probe) {
  return {probe, probe.ok ? 200 : 503};
}

Result<ops::Live> ProbeLive(const ApiOptions& api, const Call<ops::GetLiveness>& /*call*/) {
  const ops::Texts reasons = api.node->WhyNotLive();
  return AnswerOfProbe(ops::Live{{reasons.empty(), reasons}, reasons.empty()});
}

Result<ops::Readiness> ProbeReady(const ApiOptions& api, const Call<ops::GetReadiness>& /*call*/) {
  return AnswerOfProbe(api.node->Ready());
}

Result<ops::Health> ProbeStarted(const ApiOptions& api, const Call<ops::GetStartup>& /*call*/) {
  const ops::Texts reasons = api.node->WhyNotStarted();
  return AnswerOfProbe(ops::Health{reasons.empty(), reasons});
}

// A customer never sees the tenants. A stranger sees them until the first token is made by API. A
// node that has just started cannot tell whether that has happened.
// caught_up: a scrape has seen a current catalog.
Response ShowMetricsTo(const Request& request, const ApiOptions& api,
                       std::atomic<bool>* caught_up) {
  if (api.metrics_access == MetricsAccess::kOff || api.metrics == nullptr)
    return Fail(404, "metrics are off (admin.metrics)");
  bool hides = false;
  if (api.users != nullptr) {
    const catalog::Catalog& entries = api.users->catalog();
    if (entries.IsCurrent()) *caught_up = true;
    const bool has_customers = !*caught_up || tenants::HasHadTokens(entries.table());
    hides = !request.tenant.empty() || (request.who.empty() && has_customers);
  }
  return {.body = hides ? api.metrics_without_tenants() : api.metrics(),
          .content_type = "text/plain; version=0.0.4; charset=utf-8"};
}

Result<ops::GetOverview::Part> ShowOwnOverview(const ApiOptions& api,
                                               const Call<ops::GetOverview>& call) {
  ASSIGN_OR_RETURN(ops::NodeOverview row, api.node->Overview(call.parameters.history));
  ASSIGN_OR_RETURN(const ops::Cluster cluster, api.node->Cluster());
  row.node = cluster.node;
  row.version = cluster.version;
  row.state = cluster.state;
  for (const ops::Member& member : cluster.members) {
    row.linked += member.linked && !member.self ? 1 : 0;
    if (member.self) row.partitions = member.partitions;
  }
  return ops::GetOverview::Part{{std::move(row)}};
}

ops::Overview MergeOverviews(const ApiOptions& /*api*/, const Call<ops::GetOverview>& /*call*/,
                             PartsFor<ops::GetOverview> parts) {
  return {{parts.silent},
          absl::ToUnixMillis(absl::Now()),
          parts.TakeRows(&ops::GetOverview::Part::nodes)};
}

ops::GetHistory::Part ShowOwnHistory(const ApiOptions& api, const Call<ops::GetHistory>& /*call*/) {
  return {{{api.node_name(), api.node->Minutes()}}};
}

ops::History MergeHistories(const ApiOptions& /*api*/, const Call<ops::GetHistory>& /*call*/,
                            PartsFor<ops::GetHistory> parts) {
  return {{parts.silent}, parts.TakeRows(&ops::GetHistory::Part::nodes)};
}

Result<ops::Caller> DescribeCaller(const Request& request, const Gate& gate, const Router& router) {
  ASSIGN_OR_RETURN(const Caller caller, gate.Admit(request));
  ops::Caller answer{caller.who,
                     std::string(caller.role == Role::kOpen ? "users" : NameOf(caller.role))};
  for (const Route& route : router.routes()) {
    if (!route.between_nodes && caller.MayAsk(route))
      answer.allowed.push_back(route.method + " " + route.path);
  }
  answer.tenant = ops::UnlessEmpty(caller.tenant);
  return answer;
}

Response ShowOpenApi(const ApiOptions& /*api*/, const Call<ops::GetOpenapi>& /*call*/) {
  static const std::string document = Api::OpenApiDocument();
  return {.body = document};
}

}  // namespace

void AddNodeStatusRoutes(const ApiOptions& api, const Gate& gate, Router* router) {
  router->Add<ops::GetLiveness>(&api, ProbeLive);
  router->Add<ops::GetReadiness>(&api, ProbeReady);
  router->Add<ops::GetStartup>(&api, ProbeStarted);
  const auto metrics = [caught_up = std::make_shared<std::atomic<bool>>(false)](
                           const ApiOptions& options, const auto& call) {
    return ShowMetricsTo(call.request, options, caught_up.get());
  };
  if (api.metrics_access == MetricsAccess::kOpen) {
    router->Add<ops::GetMetrics>(&api, metrics);
  } else {
    router->Add<ops::GetMetricsWithToken>(&api, metrics);
  }
  router->Add<ops::GetOverview>(&api, ShowOwnOverview, MergeOverviews);
  router->Add<ops::GetHistory>(&api, ShowOwnHistory, MergeHistories);
  router->Add<ops::GetCaller>(&gate, [router](const Gate& callers, const auto& call) {
    return DescribeCaller(call.request, callers, *router);
  });
  router->Add<ops::GetOpenapi>(&api, ShowOpenApi);
}

}  // namespace skein::admin
