// Finds running nodes at the addresses of cluster.seeds.
//
// Purpose: a node listens on its cluster port only once it has joined a cluster. So a seed that
// listens while the coordinator has no state belongs to a cluster whose state is lost, whatever its
// release and certificates. Thread: any; waits for the resolver, and then up to about a second.
// Limits: 64 addresses of a name.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace skein::cluster {

struct SeedsFound {
  std::vector<std::string> running;  // addresses where a node listens
  std::vector<std::string> silent;   // addresses that time out: a firewall may hide a node
};

// seeds: HOST:PORT; all addresses of a name are tried. A name that does not exist has none.
// Unavailable: the resolver does not answer.
absl::StatusOr<SeedsFound> FindRunningNodes(const std::vector<std::string>& seeds);

}  // namespace skein::cluster
