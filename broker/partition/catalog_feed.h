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
#include "broker/partition/catalog_peers.h"

namespace skein::shard {

class CatalogFeed : private Uses<Env, ClusterMap> {
 public:
  static constexpr size_t kPartBytes = 256 * 1'024;

  CatalogFeed(Uses uses, catalog::History* history, CatalogPeers* peers)
      : Uses(uses), history_(*history), peers_(*peers) {}

  void OnLink(NodeNumber peer);
  // current: this node's gate is open.
  void On(NodeNumber from, const catalog::Fetch& fetch, bool current);
  // True: a node whose gate is open has vouched for this node's table.
  bool On(NodeNumber from, catalog::Part part);

  // Asks for what this node lacks. wants_vouch: also if that is nothing.
  void Follow(bool wants_vouch);
  // The answer to what was asked so far vouches for nothing.
  void Doubt() { wants_vouch_ = false; }
  bool fetching() const { return source_ != kNoNode; }

 private:
  struct Snapshot {
    catalog::Table table;
    catalog::Table::Cursor cursor = {};
  };

  NodeNumber ChooseSource(bool wants_vouch) const;
  catalog::Part NextOfSnapshot(NodeNumber to);
  // False: the part does not fit this node's table.
  bool TakeSteps(catalog::Part* part);
  bool TakeSnapshot(NodeNumber from, const catalog::Part& part);

  catalog::History& history_;
  CatalogPeers& peers_;
  NodeNumber source_ = kNoNode;  // of the Fetch on its way
  catalog::Position had_;        // when it left
  bool wants_vouch_ = false;
  catalog::Table coming_;  // a snapshot so far
  std::map<NodeNumber, Snapshot> going_;
};

}  // namespace skein::shard
