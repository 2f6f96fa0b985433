#include "broker/shard/receipts/pending_receipts.h"

#include <string>
#include <utility>

#include "broker/shard/receipts/receipt.h"

namespace skein::shard::receipts {

using session::PartitionId;

void PendingReceipts::Add(PartitionId partition, std::string_view client_id,
                          mqtt::MessagePtr receipt) {
  const auto* const backlog = backlogs_.Find(partition);
  if (bytes_ > kMaxBytes && backlog != nullptr && (*backlog)->refused) return ReportLost(client_id);
  const session::SessionKey key{partition, journal_.NewKeyNumber()};
  const session::Lsn lsn = entries_.Put({.kind = EntryKind::kWill,
                                         .key = key,
                                         .client_id = std::string(client_id),
                                         .will = receipt,
                                         .due = env_.now});
  Enqueue({key, std::move(receipt), lsn});
}

void PendingReceipts::RestoreEntry(const session::ClientEntry& entry) {
  if (entry.kind == EntryKind::kWill && IsReceipt(*entry.will)) Enqueue({entry.key, entry.will});
}

void PendingReceipts::Enqueue(Stored stored) {
  std::shared_ptr<Backlog>& backlog = backlogs_[stored.key.partition];
  if (backlog == nullptr) backlog = std::make_shared<Backlog>();
  backlog->bytes += stored.receipt->cost();
  bytes_ += stored.receipt->cost();
  backlog->waiting.push_back(std::move(stored));
}

void PendingReceipts::ReportLost(std::string_view client_id) {
  env_.stats.receipts_lost.Add();
  if (env_.now < next_warning_) return;
  next_warning_ = env_.now + kWarnEveryMs;
  env_.Log(LogLevel::kError, "receipt.lost", {{"client_id", client_id}, {"pending_bytes", bytes_}});
}

bool PendingReceipts::PublishDue() {
  bool more = false;
  backlogs_.ForEach([&](PartitionId partition, const std::shared_ptr<Backlog>& backlog) {
    if (recovered_ && cluster_.IsServedHere(partition)) more |= PublishSlice(backlog);
  });
  bytes_ = 0;
  backlogs_.ForEach([this](PartitionId partition, const std::shared_ptr<Backlog>& backlog) {
    bytes_ += backlog->bytes;
    if (backlog->bytes == 0) backlogs_.Erase(partition);
  });
  env_.stats.receipts_pending_bytes.Set(static_cast<int64_t>(bytes_));
  return more;
}

bool PendingReceipts::PublishSlice(const std::shared_ptr<Backlog>& backlog) {
  std::deque<Stored>& waiting = backlog->waiting;
  for (size_t left = kSlice; left > 0; --left) {
    if (waiting.empty() || waiting.front().lsn > journal_.durable()) return false;
    if (backlog->refused && env_.now < backlog->retry_at) return false;
    backlog->retry_at = env_.now + kRetryMs;
    const Stored stored = std::move(waiting.front());
    waiting.pop_front();
    Publish(stored, backlog);
  }
  return true;
}

void PendingReceipts::Publish(const Stored& stored, const std::shared_ptr<Backlog>& backlog) {
  if (cluster_.clustered() && !cluster_.MayPromise(env_.now))
    return OnAnswer(stored, /*refused=*/true, backlog.get());
  const auto done = [this, stored, weak = std::weak_ptr(backlog)](bool refused) {
    if (const std::shared_ptr<Backlog> alive = weak.lock()) OnAnswer(stored, refused, alive.get());
  };
  publish_(stored.receipt, done);
}

void PendingReceipts::OnAnswer(const Stored& stored, bool refused, Backlog* backlog) {
  backlog->refused = refused;
  // At the back, so that a receipt for other subscribers gets the next try.
  if (refused || !journal_.MayWrite(stored.key.partition))
    return backlog->waiting.push_back(stored);
  backlog->bytes -= stored.receipt->cost();
  entries_.Erase(EntryKind::kWill, stored.key);
}

}  // namespace skein::shard::receipts
