// The other nodes, as the catalog's keeper sees them.
//
// Purpose: what each has reported on its present link, and which may still decide logins by an
// older table. A node without a link may do so while it is a member, and for a lease after that:
// a closed port proves nothing, since a firewall may have closed it. Thread: confined to the first
// shard. Limits: one entry a node.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "broker/catalog/messages.h"
#include "broker/shard/services.h"

namespace skein::catalog {

// Its owner orders the catalog's changes. It is with the first shard of every node.
inline constexpr session::PartitionId kCatalogPartition = 0;

class CatalogPeers : private shard::Uses<shard::Env, shard::ClusterMap, shard::Postbox> {
 public:
  explicit CatalogPeers(Uses uses) : Uses(uses) {}

  // To any node, this one included; it is lost if there is no link.
  void Send(shard::NodeNumber to, const Message& message);
  // Sends it to each linked node that does not have it.
  void Announce(const Report& own);

  // The link to the node has ended or is new.
  void OnLink(shard::NodeNumber peer);
  void On(shard::NodeNumber from, const Report& report);
  // Notes who is there now. Before the questions below.
  void Observe();

  // Null: there is no link, or it has not reported on it.
  const Report* ReportOf(shard::NodeNumber node) const;
  bool AllLinkedHaveReported() const;
  // Of the tables that were reported and are newer than this one; kNoNode: none is.
  shard::NodeNumber NewestBeyond(Position position) const;
  // One whose gate is open at this position; kNoNode: there is none.
  shard::NodeNumber CurrentAt(const Position& position) const;
  // Those that may decide by a table older than this.
  std::vector<shard::NodeNumber> Behind(const Position& position) const;

 private:
  struct Peer {
    std::optional<Report> report;
    std::optional<Report> told;
    TimeMs lease_ms = 0;      // as last reported
    TimeMs gone_at = kNever;  // since when it is neither linked nor a member
  };

  std::map<shard::NodeNumber, Peer> peers_;
};

}  // namespace skein::catalog
