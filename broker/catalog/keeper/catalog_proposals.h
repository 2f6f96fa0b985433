// Provisional changes: bans that are set or lifted, until they are committed.
//
// Purpose: every node that hears of one stores it, decides by it, passes it on to nodes that it
// links with, and submits it when there is an owner. A receipt in the catalog makes that happen
// once, however late a node returns with it. Thread: confined to the first shard. Limits: kMaxOpen
// proposals; beyond kMaxReceipts an arbitrary receipt goes for each new one.
#pragma once

#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "broker/catalog/history.h"
#include "broker/catalog/keeper/catalog_peers.h"
#include "broker/catalog/keeper/catalog_requests.h"

namespace skein::catalog {

class CatalogProposals : private shard::Uses<shard::Env, shard::ClusterMap, shard::Journal> {
 public:
  static constexpr size_t kMaxOpen = 200'000;
  static constexpr size_t kMaxReceipts = 200'000;
  static constexpr TimeMs kRetryMs = 200;
  // So long an answer waits for the commit, if the owner is linked.
  static constexpr TimeMs kCommitMs = 1'000;

  CatalogProposals(Uses uses, const History* history, CatalogPeers* peers,
                   CatalogRequests* requests)
      : Uses(uses), history_(*history), peers_(*peers), requests_(*requests) {}

  void Restore(const std::vector<session::StoredEntry>& stored);
  // A batch with Batch::provisional.
  void Submit(const Batch& batch, CatalogRequests::Done done);
  void On(const std::vector<Proposal>& proposals);
  // The peer has made its first report on a link.
  void Tell(shard::NodeNumber peer);

  // Drops what is committed. True: Overlay() has changed since the last call.
  bool Prune();
  // What the proposals do to the committed table.
  std::vector<Write> Overlay() const;
  // current: this node's gate is open.
  void Run(bool current);
  // The shard stops.
  void Abandon();
  bool idle() const { return open_.empty() && answers_.empty(); }
  bool changed() const { return changed_; }
  // Answers may wait for the disk.
  bool busy() const { return !answers_.empty(); }

 private:
  using Name = std::pair<Kind, std::string>;
  struct Answer {
    CatalogRequests::Done done;
    session::Lsn lsn = 0;
    TimeMs until = 0;
    std::vector<uint64_t> ids = {};
  };

  // False: it is known, superseded or committed.
  bool Add(const Proposal& proposal);
  template <class Predicate>
  void DropIf(std::vector<Proposal>* proposals, const Predicate& predicate);
  void Send(shard::NodeNumber to, const std::vector<Proposal>& proposals);
  std::optional<Entry> ReceiptOf(uint64_t id) const;
  // The entry that the proposal erases; none: there is none, or it has not seen this one.
  std::optional<Entry> ErasedBy(const Proposal& proposal) const;
  void AddToBatch(const Proposal& proposal, Batch* batch) const;
  void SubmitSome();
  void OnRejected(const Change& change, const absl::Status& why);
  void Record(const session::RecordBody& body);

  const History& history_;
  CatalogPeers& peers_;
  CatalogRequests& requests_;
  std::map<Name, std::vector<Proposal>> open_;
  Position pruned_;  // the table when Prune() last looked
  bool changed_ = false;
  TimeMs submit_at_ = 0;  // kNever: a batch is on its way
  std::deque<Answer> answers_;
};

}  // namespace skein::catalog
