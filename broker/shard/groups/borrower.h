// Borrows a partition from another shard of this node, to store the jobs of transient workers.
//
// Purpose: a shard may serve no partition, or be about to hand its last one over. It then asks the
// node's other shards in turn (Lender). It sends the lender what Journal appends to the borrowed
// partition, and never reads that partition. It vacates and returns a partition that is recalled.
// Thread: confined to the shard. Limits: one open request; after all shards have declined, none is
// asked for kRetryMs. Source of the rules: docs/adr/0055.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "broker/shard/kernel/services.h"

namespace skein::shard::groups {

class Borrower final : public Module, private Uses<Env, ClusterMap, Partitions, Journal, Postbox> {
 public:
  // Moves this shard's jobs out of the partition. Is called again until it returns true.
  using Vacate = std::function<bool(session::PartitionId)>;

  Borrower(Uses uses, Vacate vacate) : Uses(uses), vacate_(std::move(vacate)) {}

  // Asks for one more partition, unless a request is open. Returns false if no shard has one.
  bool Ask();
  bool asking() const { return asking_; }
  // Returns a key number that no other shard uses in the borrowed partition.
  uint64_t NewKeyNumber(session::PartitionId partition);
  // Returns true if all that was written is durable.
  bool idle() const { return journal_.loan_writes().idle(); }

  void OnMail(ShardAddress from, const LoanAnswer& answer);
  bool OnTurn() override {
    if (poll_at_ != kNever) ReturnRecalled();
    return false;
  }
  bool OnDurable(session::Lsn /*durable*/) override {
    if (journal_.loan_writes().has_unsent()) SendWrites();
    return false;
  }
  TimeMs NextWake() const override { return poll_at_; }

 private:
  static constexpr TimeMs kRetryMs = 1'000;
  static constexpr TimeMs kPollMs = 20;

  struct Loan {
    ShardAddress lender;
    uint64_t key_number = 0;  // the last that was used
    uint64_t key_limit = 0;
  };

  void AskNext();
  bool MayLend(ShardId shard) const;
  void SendWrites();
  void ReturnRecalled();

  const Vacate vacate_;
  PerPartition<Loan> loans_{partitions_};
  PartitionSet recalled_;
  TimeMs poll_at_ = kNever;  // kNever: no partition is recalled
  bool asking_ = false;
  ShardId distance_ = 0;  // from this shard to the one that was asked last
  TimeMs retry_at_ = 0;
};

}  // namespace skein::shard::groups
