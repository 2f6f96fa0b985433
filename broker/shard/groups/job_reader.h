// Reads the jobs of one group from a session's stored queue, the oldest first.
//
// Purpose: keeps one page ahead, so that a worker's request waits for no disk. A QoS 2 job that was
// sent stays with its session [MQTT-4.8.2-4]. Suspects can be set aside, so that other jobs pass
// them. Thread: confined to the shard. Limits: one page, and kMostFirstBytes each of jobs that go
// first and of suspects; at that many suspects, no page is read. Jobs leave gaps between the
// session's other messages; reading stops at kMostGaps of them.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "broker/base/ring.h"
#include "broker/shard/kernel/queue_reader.h"

namespace skein::shard::groups {

class JobReader {
 public:
  static constexpr uint64_t kMostFirstBytes = uint64_t{4} << 20;
  static constexpr uint64_t kMostGaps = uint64_t{1} << 20;

  // max_deliveries: of the declared queue.
  void SetSuspectsAside(uint32_t max_deliveries) { max_deliveries_ = max_deliveries; }
  // The queue may have jobs up to this sequence, and has none below `first`.
  void Extend(uint64_t last) { last_ = last; }
  void StartAt(uint64_t first) { from_ = first; }
  // The queue's newest job is left out until Rewind().
  void Skip(uint64_t sequence);
  // The queue's newest job is returned before those of the pages.
  void PutFirst(session::StoredDelivery job);
  // Somebody else has removed this message from the queue.
  void Forget(uint64_t sequence);
  void Rewind();
  // As Rewind(), and forgets the suspects and the jobs that go first.
  void Reset();
  // Frees the page. Its jobs are read again.
  void DropPage();

  bool has_skipped() const { return !skipped_.empty(); }
  bool has_set_aside() const { return !suspects_.empty(); }
  bool at_most_gaps() const { return gaps_ >= kMostGaps; }
  // When the last page was asked for that reached the end of the queue.
  TimeMs saw_end_at() const { return saw_end_at_; }
  // Returns an upper bound of the jobs that Front() can reach.
  uint64_t Left(const session::Session& session) const;

  // Returns null if no job has been read ahead.
  const session::StoredDelivery* Front(const session::Session& session);
  // Needs Front(). The caller removes the job from the queue.
  session::StoredDelivery Pop(session::Session* session);
  // The same two for the suspects that Front() has passed.
  bool HasSuspect(const session::Session& session);
  session::StoredDelivery PopSuspect(session::Session* session);
  // Returns up to `most` suspects and as many jobs that go first. They may be anywhere in the
  // store.
  std::vector<session::StoredDelivery> Preferred(const session::Session& session,
                                                 size_t most) const;

  struct Terms {
    routing::ShareRef group;
    bool with_sent = false;  // also the QoS 1 jobs that the client has not acknowledged
    TimeMs now = 0;
  };
  // Returns the cursor at which the next page has to be read, or null if no page is needed. The
  // session must stay until OnPage(), or until Rewind().
  session::QueueCursor* BeginRead(const session::Session& session, const Terms& terms);
  void OnPage(const session::Session& session, CursorPage* page);

 private:
  struct Job {
    session::StoredDelivery entry;  // without a message: it was forgotten
    uint64_t gap_from = 0;          // no message waits from this sequence up to the job
  };

  uint64_t Unread(const session::Session& session) const;
  static Job* Find(Ring<Job>* jobs, uint64_t sequence);
  Job TakeFront();
  Job TakeSuspect();
  static session::StoredDelivery Leave(session::Session* session, Job job, bool is_oldest);

  uint64_t from_ = 0;
  uint64_t last_ = 0;
  session::QueueCursor cursor_;
  Terms terms_;  // of the cursor's read
  uint64_t last_at_read_ = 0;
  // All three ascend.
  Ring<Job> first_;
  Ring<Job> page_;
  std::vector<uint64_t> skipped_;
  std::map<uint64_t, Job> suspects_;  // by sequence
  uint32_t max_deliveries_ = 0;       // 0: no job is set aside
  uint64_t first_bytes_ = 0;
  uint64_t suspect_bytes_ = 0;
  uint64_t gaps_ = 0;
  TimeMs saw_end_at_ = 0;
};

}  // namespace skein::shard::groups
