// The work behind a node's Catalog.
//
// Purpose: keeps the node's table in memory and on its disk, publishes it, and opens and closes the
// gate; its parts follow the owner (CatalogFeed), are the owner (CatalogOwner), and see submitted
// batches through (CatalogRequests, CatalogProposals). Below cluster version 2 it sends and writes
// nothing. Thread: confined to the shard; on all but the first one it does nothing. Source of the
// rules: docs/adr/0030.
#pragma once

#include <atomic>
#include <memory>

#include "broker/shard/services.h"

namespace skein::catalog {

class CatalogKeeper final
    : public shard::Module,
      private shard::Uses<shard::Env, shard::ClusterMap, shard::Journal, shard::Postbox> {
 public:
  explicit CatalogKeeper(Uses uses);
  ~CatalogKeeper();

  // Begins to read this node's table. No client may come before loaded().
  void OnStart() override;
  bool loaded() const;
  void OnRecovered() override;
  // The gate is closed, and a linked node has a newer table or has not said which it has.
  bool IsBehind() const;
  // After the shard's last turn: answers the batches that are still open.
  void Stop();

  void OnPeerUp(shard::NodeNumber peer) override { OnLink(peer); }
  void OnPeerDown(shard::NodeNumber peer) override { OnLink(peer); }
  void OnMail(shard::ShardAddress from, const shard::CatalogMail& mail);
  // Something has changed in the cluster, or a second has passed.
  void Check() {
    if (work_ != nullptr) run_at_ = next_at_ = 0;
  }

  bool OnDurable(session::Lsn /*durable*/) override {
    if (env_.now >= run_at_ || asked_->load(std::memory_order_relaxed)) [[unlikely]]
      return Run();
    return false;
  }
  TimeMs NextWake() const override { return next_at_; }

 private:
  // The link to the node has ended or is new.
  void OnLink(shard::NodeNumber peer);
  // Returns true if there is more to do that needs no event.
  bool Run();
  class Work;

  std::unique_ptr<Work> work_;      // null: this shard keeps no catalog
  const std::atomic<bool>* asked_;  // see Catalog
  TimeMs run_at_ = kNever;          // 0 also while the store is to wake the shard
  TimeMs next_at_ = kNever;
};

}  // namespace skein::catalog
