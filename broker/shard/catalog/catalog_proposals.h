// Provisional changes: bans that are set or lifted, until they are committed.
//
// Purpose: every node that hears of a proposal stores it, enforces it, sends it to newly linked
// nodes, and submits it when there is an owner. A receipt in the catalog ensures that it commits
// only once, however late a node returns with it. Thread: confined to the first shard. Limits:
// kMaxOpen proposals; beyond kMaxReceipts each new receipt displaces an arbitrary one.
#pragma once

#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "broker/access/catalog/history.h"
#include "broker/shard/catalog/catalog_peers.h"
#include "broker/shard/catalog/catalog_requests.h"

namespace skein::catalog {

class CatalogProposals : private shard::Uses<shard::Env, shard::ClusterMap, shard::Journal> {
 public:
  static constexpr size_t kMaxOpen = 200'000;
  static constexpr size_t kMaxReceipts = 200'000;
  static constexpr TimeMs kRetryMs = 200;
  // How long an answer waits for the commit, if the owner is linked.
  static constexpr TimeMs kCommitMs = 1'000;

  CatalogProposals(Uses uses, const History* history, CatalogPeers* peers,
                   CatalogRequests* requests)
      : Uses(uses), history_(*history), peers_(*peers), requests_(*requests) {}

  void Restore(const std::vector<session::StoredEntry>& stored);
  // The batch must have Batch::provisional set.
  void Submit(const Batch& batch, CatalogRequests::Done done);
  void On(const std::vector<Proposal>& proposals);
  // Sends all open proposals. Call it after the peer's first report on a link.
  void SendOpen(shard::NodeNumber peer);

  // Drops committed proposals. Returns true if Overlay() has changed since the last call.
  bool Prune();
  // Returns the writes that the proposals apply on top of the committed table.
  std::vector<Write> Overlay() const;
  // current: this node's table is current, see Catalog::IsCurrent().
  void Run(bool current);
  // Answers all waiting callers with kUnknown, because the shard stops.
  void Abandon();
  bool idle() const { return open_.empty() && answers_.empty(); }
  bool changed() const { return changed_; }
  // Answers may wait for the disk.
  bool busy() const { return !answers_.empty(); }

 private:
  using Name = std::pair<Kind, std::string>;
  struct Answer {
    CatalogRequests::Done done;
    session::Lsn lsn = {};
    TimeMs until = 0;
    std::vector<uint64_t> ids = {};
  };

  // Returns false if the proposal is already known, superseded or committed.
  bool Add(const Proposal& proposal);
  template <class Predicate>
  void DropIf(std::vector<Proposal>* proposals, const Predicate& predicate);
  void Send(shard::NodeNumber to, const std::vector<Proposal>& proposals);
  std::optional<Entry> ReceiptOf(uint64_t id) const;
  // Returns the entry that the proposal erases, if it exists and the proposal has seen it.
  std::optional<Entry> ErasedBy(const Proposal& proposal) const;
  void AddToBatch(const Proposal& proposal, Batch* batch) const;
  void SubmitSome();
  void OnRejected(const Change& change, const absl::Status& why);
  void Record(const session::RecordBody& body);

  const History& history_;
  CatalogPeers& peers_;
  CatalogRequests& requests_;
  std::map<Name, std::vector<Proposal>> open_;
  Position pruned_;  // the table's position at the last Prune()
  bool changed_ = false;
  TimeMs submit_at_ = 0;  // kNever: a batch is on its way
  std::deque<Answer> answers_;
};

}  // namespace skein::catalog
