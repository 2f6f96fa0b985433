#include "broker/shard/groups/job_reader.h"

#include <algorithm>
#include <utility>

#include "broker/base/check.h"
#include "broker/session/job_labels.h"
#include "broker/shard/queues/stored_queues.h"

namespace skein::shard::groups {

using session::Session;
using session::StoredDelivery;

void JobReader::Skip(uint64_t sequence) {
  SKEIN_CHECK(skipped_.empty() || skipped_.back() <= sequence);
  skipped_.push_back(sequence);
}

void JobReader::PutFirst(StoredDelivery job) {
  if (first_bytes_ >= kMostFirstBytes || suspect_bytes_ >= kMostFirstBytes) return;
  first_bytes_ += job.cost;
  const uint64_t sequence = job.sequence;
  first_.push_back({std::move(job), sequence});
}

JobReader::Job* JobReader::Find(Ring<Job>* jobs, uint64_t sequence) {
  size_t low = 0;
  for (size_t high = jobs->size(); low < high;) {
    const size_t middle = (low + high) / 2;
    if ((*jobs)[middle].entry.sequence < sequence) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low < jobs->size() && (*jobs)[low].entry.sequence == sequence ? &(*jobs)[low] : nullptr;
}

void JobReader::Forget(uint64_t sequence) {
  for (Ring<Job>* const jobs : {&first_, &page_}) {
    if (Job* const job = Find(jobs, sequence)) job->entry.message = {};
  }
  if (const auto found = suspects_.find(sequence); found != suspects_.end())
    found->second.entry.message = {};
}

void JobReader::Rewind() {
  cursor_.Cancel();
  page_.clear();
  skipped_ = {};
  from_ = gaps_ = 0;
}

void JobReader::Reset() {
  Rewind();
  first_.clear();
  suspects_.clear();
  first_bytes_ = suspect_bytes_ = 0;
}

void JobReader::DropPage() {
  cursor_.Cancel();
  if (!page_.empty()) from_ = page_[0].gap_from;
  page_.clear();
}

uint64_t JobReader::Unread(const Session& session) const {
  const uint64_t from = std::max(from_, session.stored.cursor.next());
  const bool stopped = at_most_gaps() || suspect_bytes_ >= kMostFirstBytes;
  return from > last_ || stopped ? 0 : last_ - from + 1;
}

uint64_t JobReader::Left(const Session& session) const {
  return std::min(first_.size() + page_.size() + Unread(session), session.stored.messages);
}

JobReader::Job JobReader::TakeFront() {
  Ring<Job>& jobs = first_.empty() ? page_ : first_;
  Job job = std::move(jobs[0]);
  if (&jobs == &first_) first_bytes_ -= job.entry.cost;
  jobs.pop_front();
  if (jobs.empty()) jobs.clear();
  return job;
}

const StoredDelivery* JobReader::Front(const Session& session) {
  while (!first_.empty() || !page_.empty()) {
    const StoredDelivery& job = (first_.empty() ? page_ : first_)[0].entry;
    const bool sent_and_stored = job.packet_id != 0 && session.stored.messages > 0 &&
                                 job.sequence >= session.stored.cursor.next();
    if (!job.message || !(sent_and_stored || queues::StillWaits(session, job))) {
      TakeFront();
    } else if (max_deliveries_ != 0 && session::IsSuspect(*job.message, max_deliveries_)) {
      suspect_bytes_ += job.cost;
      const uint64_t sequence = job.sequence;
      const bool is_new = suspects_.emplace(sequence, TakeFront()).second;
      SKEIN_CHECK(is_new);
    } else {
      return &job;
    }
  }
  return nullptr;
}

StoredDelivery JobReader::Pop(Session* session) {
  // A declared queue holds nothing but jobs, so no message stays ahead of its page.
  const bool is_oldest = first_.empty() && session->of_queue() && skipped_.empty() &&
                         (suspects_.empty() || suspects_.begin()->first > page_[0].entry.sequence);
  return Leave(session, TakeFront(), is_oldest);
}

StoredDelivery JobReader::Leave(Session* session, Job job, bool is_oldest) {
  if (job.entry.packet_id != 0) return std::move(job.entry);
  if (is_oldest || job.gap_from <= queues::FirstStored(*session)) {
    queues::StoredQueues::SkipTo(session, job.entry.sequence + 1);
  } else {
    session->stored.holes = std::max(session->stored.holes, 1U);
  }
  return std::move(job.entry);
}

JobReader::Job JobReader::TakeSuspect() {
  Job job = std::move(suspects_.extract(suspects_.begin()).mapped());
  suspect_bytes_ -= job.entry.cost;
  return job;
}

bool JobReader::HasSuspect(const Session& session) {
  Front(session);
  for (; !suspects_.empty(); TakeSuspect()) {
    const StoredDelivery& job = suspects_.begin()->second.entry;
    if (job.message && queues::StillWaits(session, job)) return true;
  }
  return false;
}

StoredDelivery JobReader::PopSuspect(Session* session) {
  return Leave(session, TakeSuspect(), /*is_oldest=*/false);
}

std::vector<StoredDelivery> JobReader::Preferred(const Session& session, size_t most) const {
  std::vector<StoredDelivery> jobs;
  const auto add = [&](const StoredDelivery& job) {
    if (job.message && queues::StillWaits(session, job)) jobs.push_back(job);
  };
  for (auto each = suspects_.begin(); each != suspects_.end() && jobs.size() < most; ++each)
    add(each->second.entry);
  for (size_t i = 0; i < std::min(first_.size(), most); ++i)
    add(first_[i].entry);
  return jobs;
}

session::QueueCursor* JobReader::BeginRead(const Session& session, const Terms& terms) {
  if (Front(session) != nullptr || Left(session) == 0 || cursor_.reading()) return nullptr;
  terms_ = terms;
  last_at_read_ = last_;
  cursor_.Seek(std::max(from_, session.stored.cursor.next()));
  return &cursor_;
}

void JobReader::OnPage(const Session& session, CursorPage* page) {
  if (page->stale) return;
  from_ = std::max(page->next, page->end ? last_at_read_ + 1 : 0);
  if (page->end) saw_end_at_ = terms_.now;
  uint64_t gap_from = page->from;
  uint64_t next_to_stay = page->from;
  for (StoredDelivery& entry : page->entries) {
    const uint64_t sequence = entry.sequence;
    const bool waits = entry.packet_id == 0;
    // The filter of a declared queue, and so the name of its group, may have changed.
    if (session.of_queue()) entry.share = terms_.group;
    if (entry.share.text() != terms_.group.text() ||
        !(waits || (terms_.with_sent && entry.qos != Qos::kExactlyOnce)) ||
        std::ranges::binary_search(skipped_, sequence)) {
      gaps_ += std::exchange(next_to_stay, sequence + 1) == sequence ? 0 : 1;
    } else if (Find(&first_, sequence) == nullptr && !suspects_.contains(sequence)) {
      page_.push_back({std::move(entry), gap_from});
    }
    if (waits) gap_from = sequence + 1;
  }
}

}  // namespace skein::shard::groups
