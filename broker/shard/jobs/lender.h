// Lets other shards of this node store jobs in the partitions that this shard serves.
//
// Purpose: writes what a Borrower sends, and tells it when that is durable. A hand-over recalls the
// partition and waits for its return. A partition that leaves in any other way ends the process,
// and nothing more becomes durable before that. Thread: confined to the shard. Limits: the
// borrowers' waiting records. Source of the rules: docs/adr/0055.
#pragma once

#include <cstdint>
#include <deque>
#include <map>

#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/groups/job_copies.h"
#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/receipts/pending_receipts.h"

namespace skein::shard::jobs {

class Lender final : public Module, private Uses<Env, Partitions, Journal, Postbox> {
 public:
  Lender(Uses uses, const groups::JobCopies* copies, EndedSessions* ended,
         publish::DedupWindow* window, receipts::PendingReceipts* receipts)
      : Uses(uses), copies_(*copies), ended_(*ended), window_(*window), receipts_(*receipts) {}

  void OnMail(ShardAddress from, LoanRequest request);
  bool DelaysHandover(session::PartitionId partition) override;
  // The records in this shard's own partitions are durable up to here. Journal::durable() also
  // waits for borrowed partitions, so two shards that borrow from each other would wait forever.
  void OnOwnDurable(session::Lsn durable) {
    if (!writes_.empty()) Confirm(durable);
  }

 private:
  struct Loan {
    uint64_t renew_at = 0;  // the key number at which the borrower gets a new range
    bool recalled = false;
  };
  struct Write {
    session::Lsn lsn = {};
    ShardAddress borrower;
    session::Lsn first = {};  // see LoanRequest
  };

  void Lend(ShardAddress to);
  void SendKeyNumbers(ShardAddress to, session::PartitionId partition, LoanAnswer::Kind kind);
  void Apply(ShardAddress from, session::PartitionId partition, LoanEntry* entry);
  void Confirm(session::Lsn durable);

  const groups::JobCopies& copies_;
  EndedSessions& ended_;
  publish::DedupWindow& window_;
  receipts::PendingReceipts& receipts_;
  PerPartition<std::map<ShardId, Loan>> loans_{partitions_};
  std::deque<Write> writes_;  // not durable yet
};

}  // namespace skein::shard::jobs
