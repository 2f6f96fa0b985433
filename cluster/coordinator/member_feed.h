// The list of members as links and shards hear it.
//
// Purpose: to whom there are links, whom a new subscription and an acknowledgement wait for, and
// whose partitions can be taken. Thread: confined; no I/O and no clock. Source of the rules:
// docs/adr/0026.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/failure_detector.h"

namespace skein::cluster {

class MemberFeed {
 public:
  // A node that is out of service ends its links after so long: first its peers have to hear that.
  static constexpr TimeMs kLastWordMs = PeerLink::kPingMs + 50;

  struct News {
    std::vector<shard::PeerEvent> for_shards;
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
  bool MayStillAcknowledge(const NodeEntry& node, const PeerLink& link, uint32_t cluster_version,
                           TimeMs now) const;

  shard::NodeNumber self_;
  TimeMs lease_ms_;
  TimeMs counted_since_ = kNever;                  // this process, as it has heard it
  std::map<shard::NodeNumber, TimeMs> out_since_;  // nodes that are no members, as we heard it
  std::map<shard::NodeNumber, uint64_t> lives_;    // of members
  std::vector<Member> nodes_;
  std::vector<shard::NodeNumber> members_;
  std::vector<shard::NodeNumber> excused_;
};

}  // namespace skein::cluster
