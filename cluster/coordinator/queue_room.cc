#include "cluster/coordinator/queue_room.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "cluster/coordinator/placement.h"

namespace skein::cluster {
namespace {

// Divides all of a node's bytes among its partitions.
std::map<uint32_t, uint64_t> BytesByPartition(const ClusterState& state, shard::NodeNumber node,
                                              const QueueLoad& load) {
  std::map<uint32_t, uint64_t> bytes = load.largest_partitions;
  uint64_t rest = load.used;
  for (auto& [partition, size] : bytes) {
    size = std::min(size, rest);
    rest -= size;
  }
  std::vector<uint32_t> others;
  for (uint32_t partition = 0; partition < state.rows.size(); ++partition) {
    if (state.rows[partition].row.owner == node && !bytes.contains(partition))
      others.push_back(partition);
  }
  for (const uint32_t partition : others)
    bytes[partition] = rest / others.size();
  return bytes;
}

}  // namespace

QueueLoads LoadsOf(const ClusterState& state, const std::vector<PeerLink>& links,
                   shard::NodeNumber self, const QueueLoad& own) {
  QueueLoads loads;
  for (const auto& [name, node] : state.nodes) {
    if (!node.counted()) continue;
    loads[name] = node.number == self ? own : QueueLoad();
    for (const PeerLink& link : links) {
      if (link.node == node.number && link.up) loads[name] = link.report.queues;
    }
  }
  return loads;
}

QueueExcess FindQueueExcess(const ClusterState& state, const QueueLoads& loads,
                            absl::FunctionRef<bool(const std::string& node)> stays) {
  ClusterState next = state;
  for (auto& [name, node] : next.nodes) {
    const bool staying = stays(name) && node.status != NodeStatus::kDraining;
    const NodeStatus status = loads.contains(name) ? NodeStatus::kActive : NodeStatus::kAway;
    node.status = staying ? status : NodeStatus::kDraining;
  }
  const Deal wanted = WantedBy(next, CopyPolicy(), /*now=*/0);
  if (wanted.empty() || wanted.front().empty()) return {};
  std::map<std::string, uint64_t> afterwards;
  for (const auto& [name, load] : loads) {
    if (!state.nodes.contains(name)) continue;
    for (const auto& [partition, bytes] :
         BytesByPartition(state, state.nodes.at(name).number, load)) {
      if (partition < wanted.size()) afterwards[state.NameOf(wanted[partition].front())] += bytes;
    }
  }
  QueueExcess excess;
  for (const auto& [name, bytes] : afterwards) {
    const QueueLoad& load = loads.at(name);
    const uint64_t room = load.quota - (load.quota / 16);  // the last 1/16 of a quota is a margin
    const uint64_t fitting = std::max(room, load.used);
    if (load.quota == 0 || bytes <= fitting) continue;
    excess.bytes += bytes - fitting;
    absl::StrAppend(&excess.text, "node '", name, "' would hold ", bytes,
                    " queued bytes and has room for ", room, "; ");
  }
  if (excess.bytes > 0)
    excess.text +=
        "let the subscribers catch up, add a node, or raise limits.max_total_queued_bytes";
  return excess;
}

}  // namespace skein::cluster
