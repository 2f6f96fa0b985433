// Finds peers of a fixed list that run a release which this one cannot link with.
//
// Purpose: protocol 3 has its greeting in another place, so a link to such a node just stays
// silent. A node asks before it opens its store, so that it can wait, unchanged, and say why.
// Thread: any; waits up to about a second. Errors: the files of the certificates cannot be read.
#pragma once

#include <string>
#include <vector>

#include "cluster/link/peer_net.h"

namespace skein::cluster {

// The ids of the members that answer as protocol 3 does.
std::vector<std::string> FindOldPeers(const PeerNetOptions& options);

// What an operator has to do about running nodes of release 43dda70, which speaks protocol 3.
std::string OldNodesRun(const std::vector<std::string>& nodes);

}  // namespace skein::cluster
