// The work behind a node's Catalog.
//
// Purpose: keeps the node's table in memory and on disk, publishes it, and decides whether it is
// current (Catalog::IsCurrent()). CatalogFeed follows the owner, and CatalogOwner acts as the
// owner. CatalogRequests and CatalogProposals track submitted batches. Below cluster version 2 the
// keeper sends and writes nothing. Thread: confined to the shard; idle on all shards but the first.
// Source of the rules: docs/adr/0030.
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
  // The table is not current, and a linked node has a newer table or has not reported yet.
  bool IsBehind() const;
  // After the shard's last turn: answers the batches that are still open.
  void Stop();

  void OnPeerUp(shard::NodeNumber peer) override { OnLink(peer); }
  void OnPeerDown(shard::NodeNumber peer) override { OnLink(peer); }
  void OnMail(shard::ShardAddress from, const shard::CatalogMail& mail);
  // Schedules a run. Call it when the cluster has changed, and once a second.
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
  TimeMs run_at_ = kNever;          // also 0 while the keeper waits for the store
  TimeMs next_at_ = kNever;
};

}  // namespace skein::catalog
