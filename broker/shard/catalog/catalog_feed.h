// Copies a newer catalog table from another node, and serves this node's table to others.
//
// Purpose: a node fetches steps from the owner, or from any node that has a newer table, since
// tables hold only commits. If the source lacks the steps, it sends a snapshot, which replaces the
// table once it is complete. Nothing is merged. Thread: confined to the first shard. Limits: one
// Fetch in flight, of about kPartBytes; one snapshot for each peer that asks.
#pragma once

#include <map>

#include "broker/access/catalog/history.h"
#include "broker/shard/catalog/catalog_peers.h"

namespace skein::catalog {

class CatalogFeed : private shard::Uses<shard::Env, shard::ClusterMap> {
 public:
  static constexpr size_t kPartBytes = 256 * 1'024;

  CatalogFeed(Uses uses, History* history, CatalogPeers* peers)
      : Uses(uses), history_(*history), peers_(*peers) {}

  void OnLink(shard::NodeNumber peer);
  // current: this node's table is current, see Catalog::IsCurrent().
  void On(shard::NodeNumber from, const Fetch& fetch, bool current);
  // Returns true if a node with a current table has vouched for this node's table.
  bool On(shard::NodeNumber from, Part part);

  // Fetches the steps that this node lacks. wants_vouch: send a Fetch even if it lacks none.
  void Follow(bool wants_vouch);
  // Ignores the vouch in the answer to the Fetch that is in flight.
  void Doubt() { wants_vouch_ = false; }
  bool fetching() const { return source_ != shard::kNoNode; }

 private:
  struct Snapshot {
    Table table;
    Table::Cursor cursor = {};
  };

  shard::NodeNumber ChooseSource(bool wants_vouch) const;
  Part NextOfSnapshot(shard::NodeNumber to);
  // Both return true if the part was applied to this node's table.
  bool ApplySteps(Part* part);
  bool ApplySnapshot(shard::NodeNumber from, const Part& part);

  History& history_;
  CatalogPeers& peers_;
  shard::NodeNumber source_ = shard::kNoNode;  // of the Fetch in flight
  Position had_;                               // this node's position when that Fetch was sent
  bool wants_vouch_ = false;
  Table coming_;  // the received parts of a snapshot
  std::map<shard::NodeNumber, Snapshot> going_;
};

}  // namespace skein::catalog
