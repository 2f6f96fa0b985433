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

namespace skein::shard {

// Its owner orders the catalog's changes. It is with the first shard of every node.
inline constexpr session::PartitionId kCatalogPartition = 0;

class CatalogPeers : private Uses<Env, ClusterMap, Postbox> {
 public:
  explicit CatalogPeers(Uses uses) : Uses(uses) {}

  // To any node, this one included; it is lost if there is no link.
  void Send(NodeNumber to, const catalog::Message& message);
  // Sends it to each linked node that does not have it.
  void Announce(const catalog::Report& own);

  // The link to the node has ended or is new.
  void OnLink(NodeNumber peer);
  void On(NodeNumber from, const catalog::Report& report);
  // Notes who is there now. Before the questions below.
  void Observe();

  // Null: there is no link, or it has not reported on it.
  const catalog::Report* ReportOf(NodeNumber node) const;
  bool AllLinkedHaveReported() const;
  // Of the tables that were reported and are newer than this one; kNoNode: none is.
  NodeNumber NewestBeyond(catalog::Position position) const;
  // One whose gate is open at this position; kNoNode: there is none.
  NodeNumber CurrentAt(const catalog::Position& position) const;
  // Those that may decide by a table older than this.
  std::vector<NodeNumber> Behind(const catalog::Position& position) const;

 private:
  struct Peer {
    std::optional<catalog::Report> report;
    std::optional<catalog::Report> told;
    TimeMs lease_ms = 0;      // as last reported
    TimeMs gone_at = kNever;  // since when it is neither linked nor a member
  };

  std::map<NodeNumber, Peer> peers_;
};

}  // namespace skein::shard
