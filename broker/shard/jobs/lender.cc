#include "broker/shard/jobs/lender.h"

#include <utility>
#include <variant>

#include "broker/base/overloaded.h"

namespace skein::shard::jobs {

void Lender::OnMail(ShardAddress from, LoanRequest request) {
  if (request.kind == LoanRequest::Kind::kBorrow) return Lend(from);
  if (request.kind == LoanRequest::Kind::kReturn) {
    loans_[request.partition].erase(from.shard());
    return;
  }
  if (!journal_.MayWrite(request.partition)) return;  // the node is deposed
  for (LoanEntry& entry : request.entries)
    Apply(from, request.partition, &entry);
  writes_.push_back({journal_.last(), from, request.first});
}

void Lender::Lend(ShardAddress to) {
  for (session::PartitionId id = env_.options.id; id < env_.options.partitions;
       id += env_.options.count) {
    if (copies_.TakesMembers(id) && !loans_[id].contains(to.shard()))
      return SendKeyNumbers(to, id, LoanAnswer::Kind::kGranted);
  }
  mail_.Post(to, LoanAnswer{LoanAnswer::Kind::kDeclined});
}

void Lender::SendKeyNumbers(ShardAddress to, session::PartitionId partition,
                            LoanAnswer::Kind kind) {
  journal_.SkipEarlierKeyNumbers();
  const uint64_t used = journal_.key_number();
  journal_.SkipKeyNumbers(used + LoanAnswer::kKeyRange);
  loans_[partition][to.shard()].renew_at = used + (LoanAnswer::kKeyRange / 2);
  mail_.Post(to, LoanAnswer{kind, partition, used});
}

void Lender::Apply(ShardAddress from, session::PartitionId partition, LoanEntry* entry) {
  const auto append = [&](LoanRecord& record) {
    if (auto* const connected = std::get_if<session::Connected>(&record.body)) {
      connected->client_id = record.client_id;
      if (record.key.number >= loans_[partition][from.shard()].renew_at)
        SendKeyNumbers(from, partition, LoanAnswer::Kind::kKeyNumbers);
    }
    journal_.Append(record.key, record.body);
  };
  std::visit(
      Overloaded{
          append,
          [&](const LoanReceipt& each) { receipts_.Add(partition, each.client_id, each.message); },
          [&](const LoanDedupId& dedup) { window_.Remember(dedup.id, partition); },
          [&](const session::SessionImage& queue) { ended_.RestoreQueue(queue); },
      },
      *entry);
}

void Lender::Confirm(session::Lsn durable) {
  for (; !writes_.empty() && writes_.front().lsn <= durable; writes_.pop_front()) {
    const Write& write = writes_.front();
    mail_.Post(write.borrower,
               LoanAnswer{.kind = LoanAnswer::Kind::kDurable, .first = write.first});
  }
}

bool Lender::DelaysHandover(session::PartitionId partition) {
  for (auto& [shard, loan] : loans_[partition]) {
    if (!std::exchange(loan.recalled, true))
      mail_.Post({env_.options.node, shard}, LoanAnswer{LoanAnswer::Kind::kRecalled, partition});
  }
  return !loans_[partition].empty();
}

}  // namespace skein::shard::jobs
