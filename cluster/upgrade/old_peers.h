// Finds peers that run below the oldest cluster version of this program.
//
// Purpose: this program converts its data at its start, and such peers cannot follow. A node asks
// before it writes, so that it can wait, unchanged, and say why. A link would not do: a peer of a
// fixed list takes over the version that it hears there. Thread: any; waits for a few seconds.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/coordinator/state_store.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

// The ids of the members of a fixed list that answer with such a version. node: this node's id.
std::vector<std::string> FindOldPeers(const PeerNetOptions& options, const std::string& node);

// The same for a cluster with a coordinator, whose state names the members. Of `options` it uses
// the cluster's name and the credentials. Asks nobody once this node has known a converted state.
// Errors: those of the store and of NodeFile.
absl::StatusOr<std::vector<std::string>> FindOldMembers(PeerNetOptions options,
                                                        const std::string& node,
                                                        const std::string& data_dir,
                                                        StateStore* store);

// What an operator has to do about these nodes; empty if there are none.
std::string OldNodesRun(const std::vector<std::string>& nodes);

}  // namespace skein::cluster
