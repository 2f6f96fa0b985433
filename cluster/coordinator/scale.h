// What the size of a StatefulSet means for the cluster.
//
// Purpose: a pod whose ordinal is beyond `replicas` does not come back, so nobody has to wait for
// it. Thread: values; the functions are pure. Source of the rules: docs/adr/0028.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/coordinator/cluster_state.h"

namespace skein::cluster {

// Returns 7 for the pod NAME-7 of the StatefulSet NAME. Returns nullopt if the node is no pod of
// that StatefulSet.
std::optional<uint32_t> OrdinalOf(const std::string& node, const std::string& statefulset);

struct Scale {
  std::string statefulset;
  uint32_t replicas = 0;  // 0 also if the StatefulSet is deleted
  uint32_t first = 0;     // spec.ordinals.start

  // The node is one of the pods that are to run.
  bool Includes(const std::string& node) const;
  // The node is a pod that was scaled away while others go on.
  bool Excludes(const std::string& node) const {
    return replicas > 0 && OrdinalOf(node, statefulset).has_value() && !Includes(node);
  }
};

// The node is offline, and the cluster has not marked it as permanently gone.
inline bool IsExpectedBack(const NodeEntry& node) {
  return !node.counted() && node.since != 0;
}

// Marks offline nodes that were scaled away as permanently offline, and returns their names. The
// cluster then rebuilds their copies and forgets them. before:
// the state before the scale was read; a node that has started since then may belong to a newer
// scale.
std::vector<std::string> GiveUpScaledAway(const Scale& scale, const ClusterState& before,
                                          ClusterState* state);

// What offline partitions wait for.
struct NeededNodes {
  std::vector<std::string> nodes;  // the nodes with in-sync copies of offline partitions
  size_t partitions = 0;
  uint32_t replicas = 0;  // the smallest StatefulSet with a copy of each partition; 0: not known

  bool operator==(const NeededNodes&) const = default;
};
// statefulset: may be empty.
NeededNodes FindNeededNodes(const ClusterState& state, const std::string& statefulset);

}  // namespace skein::cluster
