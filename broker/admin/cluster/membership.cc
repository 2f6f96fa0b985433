// The requests that drain a node, remove it from the cluster, or raise the cluster version.
//
// Thread: any of the API's. Errors: as Node.
#include "broker/admin/cluster/handlers.h"
#include "broker/admin/cluster/node.h"

namespace skein::admin {
namespace {

Result<ops::ClusterChangeBegun> DrainThisNode(const ApiOptions& api,
                                              const Call<ops::DrainNode>& /*call*/) {
  RETURN_IF_ERROR(api.node->Drain());
  return ops::ClusterChangeBegun{true};
}

Result<ops::ClusterChangeBegun> LeaveWithThisNode(const ApiOptions& api,
                                                  const Call<ops::LeaveCluster>& /*call*/) {
  RETURN_IF_ERROR(api.node->Leave());
  return ops::ClusterChangeBegun{true};
}

Result<ops::Finalized> RaiseClusterVersion(const ApiOptions& api,
                                           const Call<ops::FinalizeCluster>& /*call*/) {
  ASSIGN_OR_RETURN(const bool raised, api.node->Finalize());
  return ops::Finalized{kNewestClusterVersion, raised};
}

Result<ops::NodeRemoved> RemoveFailedNode(const ApiOptions& api,
                                          const Call<ops::RemoveNode>& call) {
  if (!call.body.lose_sessions) return Fail(400, ops::Sure::kProblem);
  RETURN_IF_ERROR(api.node->Forget(call.parameters.node));
  return ops::NodeRemoved{true};
}

}  // namespace

void AddMembershipRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::DrainNode>(&api, DrainThisNode);
  router->Add<ops::LeaveCluster>(&api, LeaveWithThisNode);
  router->Add<ops::FinalizeCluster>(&api, RaiseClusterVersion);
  router->Add<ops::RemoveNode>(&api, RemoveFailedNode);
}

}  // namespace skein::admin
