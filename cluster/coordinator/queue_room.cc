#include "cluster/coordinator/queue_room.h"

#include "absl/strings/str_cat.h"

namespace skein::cluster {

QueueLoads LoadsOf(const ClusterState& state, const std::vector<PeerLink>& links,
                   shard::NodeNumber self, const QueueLoad& own) {
  QueueLoads loads;
  for (const auto& [name, node] : state.nodes) {
    if (!node.counted()) continue;
    QueueLoad load = node.number == self ? own : QueueLoad();
    for (const PeerLink& link : links) {
      if (link.node == node.number && link.up) load = link.report.queues;
    }
    loads[name] = {load, node.status == NodeStatus::kDraining};
  }
  return loads;
}

absl::Status CheckQueuesFit(const QueueLoads& loads,
                            absl::FunctionRef<bool(const std::string& node)> stays) {
  uint64_t used = 0;
  uint64_t room = 0;
  size_t staying = 0;
  for (const auto& [node, load] : loads) {
    used += load.used;
    if (load.leaves || !stays(node)) continue;
    if (load.quota == 0) return absl::OkStatus();
    room += load.quota - (load.quota / 16);  // the last 1/16 of a quota is a margin
    ++staying;
  }
  if (used <= room || staying == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster's queues hold ", used, " bytes, and the ", staying,
      " nodes that stay have room for ", room,
      ". Let the subscribers catch up, add a node, or raise limits.max_total_queued_bytes"));
}

}  // namespace skein::cluster
