// Brings this node's table up to another node's, and other nodes' tables up to this one's.
//
// Purpose: a node fetches steps from the owner, or from any node that has a newer table, since no
// table has anything uncommitted. If the source cannot continue it, it gets a snapshot, which
// replaces its table when it is whole. Nothing is merged. Thread: confined to the first shard.
// Limits: one Fetch on its way, of about kPartBytes; one snapshot for each peer that asks.
#pragma once

#include <map>
#include <optional>

#include "broker/catalog/history.h"
#include "broker/catalog/keeper/catalog_peers.h"

namespace skein::catalog {

class CatalogFeed : private shard::Uses<shard::Env, shard::ClusterMap> {
 public:
  static constexpr size_t kPartBytes = 256 * 1'024;

  CatalogFeed(Uses uses, History* history, CatalogPeers* peers)
      : Uses(uses), history_(*history), peers_(*peers) {}

  void OnLink(shard::NodeNumber peer);
  // current: this node's gate is open.
  void On(shard::NodeNumber from, const Fetch& fetch, bool current);
  // True: a node whose gate is open has vouched for this node's table.
  bool On(shard::NodeNumber from, Part part);

  // Asks for what this node lacks. wants_vouch: also if that is nothing.
  void Follow(bool wants_vouch);
  // The answer to what was asked so far vouches for nothing.
  void Doubt() { wants_vouch_ = false; }
  bool fetching() const { return source_ != shard::kNoNode; }

 private:
  struct Snapshot {
    Table table;
    Table::Cursor cursor = {};
  };

  shard::NodeNumber ChooseSource(bool wants_vouch) const;
  Part NextOfSnapshot(shard::NodeNumber to);
  // False: the part does not fit this node's table.
  bool TakeSteps(Part* part);
  bool TakeSnapshot(shard::NodeNumber from, const Part& part);

  History& history_;
  CatalogPeers& peers_;
  shard::NodeNumber source_ = shard::kNoNode;  // of the Fetch on its way
  Position had_;                               // when it left
  bool wants_vouch_ = false;
  Table coming_;  // a snapshot so far
  std::map<shard::NodeNumber, Snapshot> going_;
};

}  // namespace skein::catalog
