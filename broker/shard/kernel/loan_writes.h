// What a shard has written to borrowed partitions, until their lenders have made it durable.
//
// Purpose: each entry has an LSN of this shard, and the shard's durable LSN stays below the first
// unconfirmed one. So an acknowledgement waits for a borrowed partition as for any other. Owner:
// Journal. Thread: confined to the shard. Limits: those of the journal's waiting records.
#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "broker/shard/topology/loan_mail.h"

namespace skein::shard {

class LoanWrites {
 public:
  void Add(session::PartitionId partition, session::Lsn lsn, LoanEntry entry) {
    const auto [found, added] =
        unsent_.try_emplace(partition, LoanRequest{LoanRequest::Kind::kWrite, partition, lsn});
    found->second.entries.push_back(std::move(entry));
    if (added) unconfirmed_.insert(lsn);
    confirmed_ = std::min(confirmed_, lsn - 1);
  }
  std::map<session::PartitionId, LoanRequest> TakeUnsent() { return std::exchange(unsent_, {}); }
  // first: see LoanRequest.
  void Confirm(session::Lsn first) {
    unconfirmed_.erase(first);
    confirmed_ = idle() ? session::kMaxLsn : *unconfirmed_.begin() - 1;
  }

  bool has_unsent() const { return !unsent_.empty(); }
  bool idle() const { return unconfirmed_.empty(); }
  // No entry up to this LSN waits for its lender.
  session::Lsn confirmed() const { return confirmed_; }

 private:
  std::map<session::PartitionId, LoanRequest> unsent_;
  std::set<session::Lsn> unconfirmed_;
  session::Lsn confirmed_ = session::kMaxLsn;
};

}  // namespace skein::shard
