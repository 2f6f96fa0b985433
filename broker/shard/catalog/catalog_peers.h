// The other nodes, as the catalog's keeper sees them.
//
// Purpose: records each peer's Report on its present link, and which peers may still decide logins
// by an older table. An unlinked node may do so while it is a member, and for one more lease. A
// closed port proves nothing, since a firewall may have closed it. Thread: confined to the first
// shard. Limits: one entry a node.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "broker/access/catalog/messages.h"
#include "broker/shard/kernel/services.h"

namespace skein::catalog {

// The owner of this partition orders the catalog's changes. It maps to every node's first shard.
inline constexpr session::PartitionId kCatalogPartition = 0;

class CatalogPeers : private shard::Uses<shard::Env, shard::ClusterMap, shard::Postbox> {
 public:
  explicit CatalogPeers(Uses uses) : Uses(uses) {}

  // `to` may be this node. The message is lost if there is no link.
  void Send(shard::NodeNumber to, const Message& message);
  // Sends the report to each linked node that does not have it yet.
  void Announce(const Report& own);

  // The link to the node has ended or is new.
  void OnLink(shard::NodeNumber peer);
  void On(shard::NodeNumber from, const Report& report);
  // Notes which nodes are linked or members now. Call it before the queries below.
  void Observe();

  // Returns null if the node is unlinked, or has not reported on its present link.
  const Report* ReportOf(shard::NodeNumber node) const;
  bool AllLinkedHaveReported() const;
  // Returns the node with the newest reported table beyond `position`, or kNoNode.
  shard::NodeNumber NewestBeyond(Position position) const;
  // Returns a node whose table is current at `position`, or kNoNode.
  shard::NodeNumber CurrentAt(const Position& position) const;
  // Returns the peers that may still decide logins by a table older than `position`. With
  // `history`, a table that is not part of it counts as older.
  std::vector<shard::NodeNumber> Behind(const Position& position, const History* history) const;

 private:
  struct Peer {
    std::optional<Report> report;
    std::optional<Report> told;
    TimeMs lease_ms = 0;      // as last reported
    TimeMs gone_at = kNever;  // since when the peer is neither linked nor a member
  };

  std::map<shard::NodeNumber, Peer> peers_;
};

}  // namespace skein::catalog
