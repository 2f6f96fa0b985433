#include "broker/admin/cluster/node.h"

namespace skein::admin {

ops::Nullable<std::string> NameOfNode(shard::NodeNumber number, const ops::Cluster& cluster) {
  for (const ops::Member& member : cluster.members) {
    if (member.number == number) return member.node;
  }
  return {};
}

std::optional<shard::NodeNumber> NumberOfNode(const std::string& name,
                                              const ops::Cluster& cluster) {
  for (const ops::Member& member : cluster.members) {
    if (member.node == name) return member.number;
  }
  return std::nullopt;
}

ops::Readiness JudgeReadiness(ops::Readiness readiness, const std::string& problem) {
  const auto unless = [&readiness](bool good, const std::string& reason) {
    if (!good) readiness.reasons.push_back(reason);
  };
  unless(problem.empty(), problem);
  unless(readiness.serving, "clients are not let in yet");
  unless(readiness.joined, "what the other nodes' clients subscribe to is not known yet");
  unless(readiness.lease, "the lease is lost, and not all nodes can be reached");
  unless(!readiness.draining, "the node is draining");
  readiness.ok = readiness.ready = readiness.reasons.empty();
  if (readiness.waiting) readiness.reasons.insert(readiness.reasons.begin(), *readiness.waiting);
  return readiness;
}

}  // namespace skein::admin
