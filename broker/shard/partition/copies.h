// The copies of this shard's partitions on other nodes, and those that it keeps for them.
//
// Purpose: brings rows, links, mail and the store's progress to the parts of replication
// (LogSender, SnapshotSender, LogReceiver, PayloadExchange, RowProposer), and says how far the
// shard's records are durable. All that follows for sessions is Handover's. Thread: confined to the
// shard. Limits: those of the parts. Source of the rules: docs/adr/0015.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/shard/partition/copy_table.h"
#include "broker/shard/partition/log_receiver.h"
#include "broker/shard/partition/log_sender.h"
#include "broker/shard/partition/payload_exchange.h"
#include "broker/shard/partition/row_proposer.h"
#include "broker/shard/partition/snapshot_sender.h"
#include "broker/shard/replication/commit_queue.h"

namespace skein::shard::partition {

class Copies final
    : public Module,
      private Uses<Env, ClusterMap, Partitions, Journal, Postbox, SessionTable, Quota> {
 public:
  static constexpr TimeMs kLookMs = 50;

  explicit Copies(Uses uses) : Uses(uses) {}

  // Partitions have copies, and can have another owner.
  bool used() const { return env_.ports.logs != nullptr; }
  // Reads what the logs have, and applies the rows that are known.
  void OnStart() override;
  bool IsStarting() const override { return !table_.all_noted() || any_whole(); }
  const CopyTable& table() const { return table_; }

  void OnRow(const PlacedRow& placed);
  void OnPeerUp(NodeNumber peer) override { OnLink(peer); }
  void OnPeerDown(NodeNumber peer) override { OnLink(peer); }
  void OnMail(ShardAddress from, CopiedFrame copied);
  void OnMail(ShardAddress from, CopiedState copied);
  void OnMail(ShardAddress from, const PayloadWanted& wanted) { exchange_.On(from, wanted); }
  void OnMail(ShardAddress from, const PayloadSent& sent) { exchange_.On(from, sent); }
  void OnMail(ShardAddress from, const CopyAnswer& answer);

  // Takes what the store has done. Returns the last record that is durable wherever it has to be.
  session::Lsn OnStore() { return used() ? Release() : journal_.store().durable(); }
  bool OnTurn() override {
    if (env_.now >= look_at_) CheckAll();
    return false;
  }
  bool OnDurable(session::Lsn /*durable*/) override { return any_whole(); }
  TimeMs NextWake() const override { return look_at_; }
  void CheckInvariants() const override {
    if (!deposed()) table_.CheckInvariants();
  }
  // Something may have to be done about a partition.
  void CheckWithin(TimeMs ms) {
    if (used()) look_at_ = std::min(look_at_, env_.now + ms);
  }

  // Partitions of ours all of whose log is complete, since last asked: they can be loaded.
  PartitionSet TakeWhole() { return std::exchange(table_.whole(), {}); }
  bool any_whole() const { return !table_.whole().empty(); }
  // Those of ours that another node should own and could at once.
  const PartitionSet& heirs() const { return heirs_; }
  // Who that is; kNoNode: nobody now.
  NodeNumber HeirOf(session::PartitionId partition) const {
    return proposer_.HeirOf(table_[partition]);
  }
  // Asks for it, if all records up to `last` are complete. Nothing is appended to the partition
  // from now on. False: not now.
  bool Give(session::PartitionId partition, NodeNumber to, session::Lsn last) {
    return table_.synced() >= last && table_[partition].IsWhole() &&
           proposer_.Give(&table_[partition], to);
  }
  // Until the answer has come.
  bool IsGiven(session::PartitionId partition) const {
    return table_[partition].proposal.given_to != kNoNode;
  }
  // Somebody else has taken what this node served, which it did not give: all that it believes may
  // be wrong, and its process has to begin anew.
  bool deposed() const { return deposed_; }

 private:
  // The link to the node has ended or is new.
  void OnLink(NodeNumber peer);
  // Null: it is not this shard's business.
  LocalCopy* Find(session::PartitionId partition);
  void Receive(PayloadExchange::Copied copied);
  // This node has its payloads.
  void Store(PayloadExchange::Copied copied);
  // The partition has had another owner. False: this node was deposed.
  bool StepDown(LocalCopy* copy, NodeNumber by);
  // Enough others have it, and nobody wants it here.
  bool IsSpare(const LocalCopy& copy) const;
  session::Lsn Release();
  void AddCommit(const replication::Written& written);
  void OnSynced(session::Lsn lsn);
  void CheckAll();

  CopyTable table_{*this};
  LogSender sender_{*this, &table_};
  SnapshotSender snapshots_{*this, &table_, &sender_};
  LogReceiver receiver_{*this, &table_};
  PayloadExchange exchange_{*this};
  RowProposer proposer_{*this, &table_};
  replication::CommitQueue commits_;
  PartitionSet heirs_;
  TimeMs look_at_ = kNever;
  bool deposed_ = false;
  std::vector<replication::Written> written_;
};

}  // namespace skein::shard::partition
