// Turns the cluster's state into membership updates for the links and the shards.
//
// Purpose: decides which nodes to link to, which nodes a new subscription and an acknowledgement
// wait for, and whose partitions can be taken over. Thread: confined; no I/O and no clock. Source
// of the rules: docs/adr/0026.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/failure_detector.h"

namespace skein::cluster {

// All nodes of the state, the offline ones included.
std::vector<Member> MembersIn(const ClusterState& state);

class MemberFeed {
 public:
  // A node that is out of service ends its links after this delay, so that its peers first learn
  // that it is out of service.
  static constexpr TimeMs kLastWordMs = PeerLink::kPingMs + 50;

  struct News {
    std::vector<shard::ClusterEvent> for_shards;
    std::optional<std::vector<Member>> links;
    std::vector<shard::NodeNumber> end_links;
  };

  MemberFeed(shard::NodeNumber self, TimeMs lease_ms) : self_(self), lease_ms_(lease_ms) {}

  // What has changed since the last call.
  News Update(const ClusterState& state, const FailureDetector& detector, bool store_silent,
              TimeMs now);

 private:
  // The node's present process was seen as a member.
  bool WasMember(const NodeEntry& node) const;
  // An evicted node may not know it yet, and go on acknowledging while its lease lasts.
  bool MayStillAcknowledge(const NodeEntry& node, const PeerLink& link, TimeMs now) const;

  shard::NodeNumber self_;
  TimeMs lease_ms_;
  TimeMs counted_since_ = kNever;                  // when this process learned that it is a member
  std::map<shard::NodeNumber, TimeMs> out_since_;  // when each node was first seen as no member
  std::map<shard::NodeNumber, uint64_t> lives_;    // each node's incarnation when last a member
  std::map<shard::NodeNumber, bool> stopping_;     // whether it was stopping or leaving then
  std::vector<Member> nodes_;
  std::vector<shard::NodeNumber> members_;
  bool some_away_ = false;
  std::vector<shard::NodeNumber> excused_;
};

}  // namespace skein::cluster
