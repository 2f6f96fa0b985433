#include "broker/shard/kernel/queue_reader.h"

#include "broker/base/check.h"
#include "broker/routing/topic.h"
#include "broker/session/job_labels.h"
#include "broker/shard/kernel/journal.h"

namespace skein::shard {

void QueueReader::Read(const session::SessionKey& queue, session::Lsn after,
                       session::QueueCursor* cursor, PageBudget* budget, Handler handler,
                       session::StreamRange range) {
  SKEIN_CHECK(!cursor->reading() && budget->free_reads > 0);
  --budget->free_reads;
  Pending& read = pending_.try_emplace({queue, ++last_token_}, cursor).first->second;
  read.budget = budget;
  read.handler = std::move(handler);
  store_->ReadQueue(
      {queue, last_token_, read.from, budget->messages, budget->bytes, after, std::move(range)});
}

// The record of a PUBACK may be deferred (docs/adr/0043). A refill of the client's window begins
// behind the sent messages, so it does not force that write.
void QueueReader::Read(const session::Session& session, session::Lsn after,
                       session::QueueCursor* cursor, PageBudget* budget, Handler handler) {
  const bool behind_sent = session.stored.messages > 0 && cursor->next() >= session.stored.oldest;
  if (!behind_sent) after = journal_->AppendDeferred(session.key);
  Read(session.key, after, cursor, budget, std::move(handler));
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

// Out of line, so that a turn without pages pays nothing for them.
[[gnu::noinline]] void QueueReader::CallHandlers() {
  for (session::QueuePage& arrived : pages_) {
    const auto node = pending_.extract({arrived.key, arrived.token});
    SKEIN_CHECK(!node.empty()) << "the store sent a page that nobody has asked for";
    Pending& read = node.mapped();
    ++read.budget->free_reads;
    session::QueueCursor* const cursor = read.link.Release();
    if (cursor == nullptr) continue;
    if (!read.stale) cursor->Seek(arrived.next);
    if (!read.omitted.empty()) {
      std::erase_if(arrived.entries,
                    [&read](const auto& entry) { return read.omitted.contains(entry.sequence); });
    }
    for (session::StoredDelivery& job : arrived.entries) {
      if (job.of_queue) FollowQueue(&job);
      if (!lent_.empty() &&
          lent_.contains({arrived.key.partition, arrived.key.number, job.sequence}))
        job.packet_id = kLentId;
      if (job.delivery != 0 && job.message)
        job.message = session::WithLabels(*job.message, {job.delivery});
    }
    CursorPage page{std::move(arrived), read.from, read.stale};
    read.handler(&page);
  }
  pages_.clear();
}

}  // namespace skein::shard
