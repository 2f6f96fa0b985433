// The catalog on the node that owns its partition.
//
// Purpose: validates batches and writes them to the partition's log. A batch becomes a step of this
// node's table when all in-sync copies have it. Before it leads, the owner compares the partition
// with the tables of all reachable nodes. The newest wins, so a lost or restored partition is
// refilled and never empties a node. Sessions of the partition do not wait for this. Thread:
// confined to the first shard. Limits: one batch is being written, kMaxWaiting wait.
#pragma once

#include <deque>
#include <optional>
#include <utility>

#include "broker/access/catalog/history.h"
#include "broker/shard/catalog/catalog_feed.h"
#include "broker/shard/catalog/catalog_peers.h"
#include "broker/shard/catalog/stored_table.h"

namespace skein::catalog {

class CatalogOwner : private shard::Uses<shard::Env, shard::ClusterMap, shard::Journal> {
 public:
  static constexpr size_t kMaxWaiting = 128;

  struct Readiness {
    bool leased = false;     // the node is serving, and the other nodes wait for it
    bool caught_up = false;  // the node's table has every confirmed change
  };

  CatalogOwner(Uses uses, History* history, CatalogPeers* peers, const CatalogFeed* feed)
      : Uses(uses),
        history_(*history),
        peers_(*peers),
        feed_(*feed),
        partition_(uses, kCatalogPartition) {}

  void On(shard::NodeNumber from, Request request);
  void OnPage(session::EntryPage page) { partition_.OnPage(std::move(page)); }
  // Returns true if there is more to do that needs no event.
  bool Run(const Readiness& readiness);

  // No table is newer than this node's.
  bool leads() const { return phase_ == Phase::kLeading; }
  // This node is about to lead or to give the partition away, and no event will signal that.
  bool unsettled() const { return cluster_.IsMine(kCatalogPartition) && !(leads() && Serves()); }
  bool busy() const { return partition_.busy(); }

 private:
  enum class Phase : uint8_t {
    kFollowing,  // another node has the partition, or this one does not serve it yet
    kComparing,  // reads the partition, fetches newer tables, and refills the partition
    kLeading,
  };
  struct Asked {
    shard::NodeNumber from = shard::kNoNode;
    Request request;
  };
  struct Writing {
    Asked asked;
    Step step;
    Table after;
  };

  bool Serves() const { return cluster_.IsServedHere(kCatalogPartition); }
  uint64_t Epoch() const;
  bool IsPublished() const;
  void StepDown();
  bool KnowsAllTables(const Readiness& readiness) const;
  void Compare(const Readiness& readiness);
  void Lead(const Readiness& readiness);
  void Begin(Asked asked, const Readiness& readiness);
  // Returns null if the batch can be written now.
  const char* WhyUnavailable(const Batch& batch, const Readiness& readiness) const;
  void Answer(const Asked& asked, Outcome outcome);
  void Refuse(const Asked& asked, const char* why);

  History& history_;
  CatalogPeers& peers_;
  const CatalogFeed& feed_;
  StoredTable partition_;
  Phase phase_ = Phase::kFollowing;
  uint64_t epoch_ = 0;  // in which this node became the owner
  std::deque<Asked> waiting_;
  std::optional<Writing> writing_;
};

}  // namespace skein::catalog
