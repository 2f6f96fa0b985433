#include "broker/shard/kernel/queue_reader.h"

#include "broker/base/check.h"
#include "broker/routing/topic.h"
#include "broker/session/job_labels.h"
#include "broker/shard/kernel/journal.h"

namespace skein::shard {

uint64_t QueueReader::Read(const session::SessionKey& queue, session::Lsn after,
                           session::QueueCursor* cursor, PageBudget* budget,
                           session::StreamRange range) {
  SKEIN_CHECK(!cursor->reading() && budget->free_reads > 0);
  --budget->free_reads;
  Pending& read = pending_.try_emplace({queue, ++last_token_}, cursor).first->second;
  read.budget = budget;
  store_->ReadQueue(
      {queue, last_token_, read.from, budget->messages, budget->bytes, after, std::move(range)});
  return last_token_;
}

// The record of a PUBACK may be deferred (docs/adr/0003). A refill of the client's window begins
// behind the sent messages, so it does not force that write.
uint64_t QueueReader::Read(const session::Session& session, session::Lsn after,
                           session::QueueCursor* cursor, PageBudget* budget) {
  const bool behind_sent = session.stored.messages > 0 && cursor->next() >= session.stored.oldest;
  if (!behind_sent) after = journal_->AppendDeferred(session.key);
  return Read(session.key, after, cursor, budget);
}

void QueueReader::MarkStale(const session::SessionKey& queue) {
  const auto end = pending_.upper_bound({queue, UINT64_MAX});
  for (auto read = pending_.lower_bound({queue, 0}); read != end; ++read)
    read->second.stale = true;
}

void QueueReader::Omit(const session::SessionKey& queue, uint64_t sequence) {
  const auto end = pending_.upper_bound({queue, UINT64_MAX});
  for (auto read = pending_.lower_bound({queue, 0}); read != end; ++read)
    read->second.omitted.insert(sequence);
}

void QueueReader::SetLent(const session::SessionKey& queue, uint64_t sequence, bool lent) {
  if (lent) {
    lent_.insert({queue.partition, queue.number, sequence});
  } else {
    lent_.erase({queue.partition, queue.number, sequence});
  }
}

void QueueReader::FollowQueue(session::StoredDelivery* job) const {
  const std::string_view group = job->share.text();
  const DeclaredQueue* const queue = FindQueue(declared_, routing::ParseFilter(group).share_name);
  if (queue != nullptr && !queue->HasGroup(group)) job->share = routing::ShareRef(queue->Group());
}

void QueueReader::FindNextBudget() {
  const auto read = pending_.find({pages_[next_].key, pages_[next_].token});
  SKEIN_CHECK(read != pending_.end()) << "the store sent a page that nobody has asked for";
  next_budget_ = read->second.budget;
}

std::optional<CursorPage> QueueReader::TakeNext() {
  session::QueuePage arrived = std::move(pages_[next_]);
  if (++next_ < pages_.size()) {
    FindNextBudget();
  } else {
    pages_.clear();
    next_ = 0;
    next_budget_ = nullptr;
  }
  const auto node = pending_.extract({arrived.key, arrived.token});
  Pending& read = node.mapped();
  ++read.budget->free_reads;
  session::QueueCursor* const cursor = read.link.Release();
  if (cursor == nullptr) return std::nullopt;
  if (!read.stale) cursor->Seek(arrived.next);
  if (!read.omitted.empty()) {
    std::erase_if(arrived.entries,
                  [&read](const auto& entry) { return read.omitted.contains(entry.sequence); });
  }
  for (session::StoredDelivery& job : arrived.entries) {
    if (job.of_queue) FollowQueue(&job);
    if (!lent_.empty() && lent_.contains({arrived.key.partition, arrived.key.number, job.sequence}))
      job.packet_id = kLentId;
    if (job.delivery != 0 && job.message)
      job.message = session::WithLabels(*job.message, {job.delivery});
  }
  return CursorPage{std::move(arrived), read.from, read.stale};
}

}  // namespace skein::shard
