// `skeinmqctl cluster`: asks a running node about its cluster, or to leave it.
//
// Purpose: one function a command, over the node's admin API. Thread: called once, at start.
// Errors: one line on `err`; kExitRefused when the node says no.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>

#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

int ClusterStatus(AskedNode& node);
int ClusterPartitions(AskedNode& node);
int ClusterCopies(AskedNode& node);
// Without lose_newer nothing is given up; kExitProblem: partitions stay offline.
int ClusterRecover(AskedNode& node, bool lose_newer);
int ClusterFinalize(AskedNode& node);
// kExitProblem: it is not ready; `out` says what is missing.
int ClusterReady(AskedNode& node);

struct RoutesOptions {
  std::string prefix;
  std::string node;
  std::optional<uint32_t> limit;
};
int ClusterRoutes(AskedNode& node, const RoutesOptions& which);

// wait_seconds: until the last partition is gone and the clients were told, or so long; 0: not.
int ClusterDrain(AskedNode& node, uint32_t wait_seconds);

struct LeaveOptions {
  std::string dead_node;      // not the node that is asked, but that one, with its sessions
  uint32_t wait_seconds = 0;  // until the node answers no more, or so long; 0: not
};
int ClusterLeave(AskedNode& node, const LeaveOptions& how);

}  // namespace skein::ctl
