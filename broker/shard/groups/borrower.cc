#include "broker/shard/groups/borrower.h"

#include "broker/base/check.h"

namespace skein::shard::groups {

bool Borrower::Ask() {
  if (!asking_ && env_.now >= retry_at_) {
    distance_ = 0;
    AskNext();
  }
  return asking_;
}

void Borrower::AskNext() {
  while (++distance_ < env_.options.count) {
    const auto shard = static_cast<ShardId>((env_.options.id + distance_) % env_.options.count);
    if (!MayLend(shard)) continue;
    asking_ = true;
    return mail_.Post({env_.options.node, shard}, LoanRequest{LoanRequest::Kind::kBorrow});
  }
  asking_ = false;
  retry_at_ = env_.now + kRetryMs;
}

bool Borrower::MayLend(ShardId shard) const {
  for (session::PartitionId id = shard; id < cluster_.partitions(); id += env_.options.count) {
    if (cluster_.IsMine(id)) return true;
  }
  return false;
}

// The lender sends a new range when half of the last one is used.
uint64_t Borrower::NewKeyNumber(session::PartitionId partition) {
  Loan& loan = loans_[partition];
  SKEIN_CHECK(loan.key_number < loan.key_limit);
  return ++loan.key_number;
}

void Borrower::OnMail(ShardAddress from, const LoanAnswer& answer) {
  switch (answer.kind) {
    case LoanAnswer::Kind::kDeclined:
      return AskNext();
    case LoanAnswer::Kind::kGranted:
      asking_ = false;
      cluster_.Enter(answer.partition, Partition::kBorrowed);
      [[fallthrough]];
    case LoanAnswer::Kind::kKeyNumbers:
      if (!journal_.IsBorrowed(answer.partition)) return;
      loans_[answer.partition] = {from, answer.key_number,
                                  answer.key_number + LoanAnswer::kKeyRange};
      return;
    case LoanAnswer::Kind::kDurable:
      return journal_.loan_writes().Confirm(answer.first);
    case LoanAnswer::Kind::kRecalled:
      recalled_.Add(answer.partition);
      poll_at_ = env_.now;
      return;
  }
}

void Borrower::SendWrites() {
  for (auto& [partition, request] : journal_.loan_writes().TakeUnsent())
    mail_.Post(loans_[partition].lender, std::move(request));
}

void Borrower::ReturnRecalled() {
  PartitionSet(recalled_).ForEach([this](session::PartitionId partition) {
    if (!vacate_(partition)) return;
    SendWrites();
    mail_.Post(loans_[partition].lender, LoanRequest{LoanRequest::Kind::kReturn, partition});
    cluster_.Enter(partition, Partition::kUnmanaged);
    recalled_.Remove(partition);
  });
  poll_at_ = recalled_.empty() ? kNever : env_.now + kPollMs;
}

}  // namespace skein::shard::groups
