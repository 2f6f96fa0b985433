// The work behind a node's Catalog.
//
// Purpose: keeps the node's table in memory and on disk, publishes it, and decides whether it is
// current (Catalog::IsCurrent()). CatalogFeed follows the owner, and CatalogOwner acts as the
// owner. CatalogRequests and CatalogProposals track submitted batches. Thread: confined to the
// shard; idle on all shards but the first. Source of the rules: docs/adr/0030.
#pragma once

#include <atomic>
#include <optional>
#include <set>
#include <vector>

#include "broker/access/catalog/catalog.h"
#include "broker/shard/catalog/catalog_feed.h"
#include "broker/shard/catalog/catalog_owner.h"
#include "broker/shard/catalog/catalog_proposals.h"
#include "broker/shard/catalog/catalog_requests.h"
#include "broker/shard/catalog/stored_table.h"
#include "broker/shard/kernel/services.h"

namespace skein::catalog {

class CatalogKeeper final
    : public shard::Module,
      private shard::Uses<shard::Env, shard::ClusterMap, shard::Journal, shard::Postbox> {
 public:
  explicit CatalogKeeper(Uses uses);
  CatalogKeeper(const CatalogKeeper&) = delete;

  // Begins to read this node's table. No client may come before it is loaded.
  void OnStart() override;
  bool IsStarting() const override { return catalog_ != nullptr && !loaded_; }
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
    if (catalog_ != nullptr) run_at_ = next_at_ = 0;
  }

  bool OnDurable(session::Lsn /*durable*/) override {
    if (env_.now >= run_at_ || asked_->load(std::memory_order_relaxed)) [[unlikely]]
      return Run();
    return false;
  }
  TimeMs NextWake() const override { return next_at_; }

 private:
  bool current() const { return caught_up_ && env_.now < lease_until_; }
  // The link to the node has ended or is new.
  void OnLink(shard::NodeNumber peer);
  void On(shard::NodeNumber from, Message message);
  // Returns true if there is more to do that needs no event.
  bool Run();
  void DispatchPages();
  void DispatchSubmissions();
  void FollowLease();
  bool Advance();
  void Publish();
  bool Save();
  void SendProposals();

  Catalog* const catalog_;          // null: this shard keeps no catalog
  const std::atomic<bool>* asked_;  // see Catalog
  TimeMs run_at_ = kNever;          // also 0 while the keeper waits for the store
  TimeMs next_at_ = kNever;
  History history_;
  StoredTable disk_;
  CatalogPeers peers_;
  CatalogFeed feed_;
  CatalogOwner owner_;
  CatalogRequests requests_;
  CatalogProposals proposals_;
  bool loaded_ = false;
  bool begun_ = false;
  // The table is current while caught_up_ is set and the lease lasts. The lease's end clears it.
  bool caught_up_ = false;
  TimeMs lease_until_ = 0;
  std::optional<Position> published_;
  std::vector<Write> overlay_;          // the proposals' writes, as last published
  std::set<shard::NodeNumber> linked_;  // newly linked peers, yet to be sent the proposals
};

}  // namespace skein::catalog
