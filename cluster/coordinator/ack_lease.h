// A node's right to acknowledge publishes.
//
// Purpose: a member may acknowledge as long as no peer can have evicted it and stopped waiting for
// it. A read of the cluster's state extends that time, and so do answers to pings from all members.
// Thread: confined; no I/O and no clock. Source of the rules: docs/adr/0016.
#pragma once

#include <optional>

#include "broker/shard/topology/cluster_event.h"

namespace skein::cluster {

class AckLease {
 public:
  // lease_ms: cluster.lease_seconds, the time for which peers wait for this node.
  explicit AckLease(TimeMs lease_ms) : right_ms_(lease_ms / 5 * 4) {}

  // read_at: when the last answered read of the state began. confirmed_at: see
  // FailureDetector::ConfirmedByAll(). Returns the event for the shards if they need a new one.
  std::optional<shard::LeaseChanged> Extend(bool counted, TimeMs read_at, TimeMs confirmed_at);
  // When the lease ends; 0 if the node is not a member.
  TimeMs until() const { return until_; }

 private:
  TimeMs right_ms_;
  TimeMs until_ = 0;
  std::optional<shard::LeaseChanged> told_;  // the last event
};

}  // namespace skein::cluster
