// Lends the jobs of this shard's ordered queues to their workers, lane by lane.
//
// Purpose: the queue's side of docs/adr/0069. A job stays in its queue until a worker has finished
// it, so the store alone keeps the order. Loans are in memory only. Whenever they may be wrong, a
// new epoch begins: all loans end, and all shards report which lanes their workers still hold.
// When a queue's order changes, it lends no more, and ends here once its loans have ended. So no
// running job is repeated, unless it takes longer than kMostWaitMs.
// Thread: confined to the shard. Limits: those of Lanes. An epoch waits kMostWaitMs for the
// cluster, and kAnswerMs for the reports. Lanes pass at most kMostPassed jobs of other lanes.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/session/queue_ids.h"
#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/jobs/inherited_jobs.h"
#include "broker/shard/jobs/lanes.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::jobs {

class OrderedQueues final
    : public Module,
      private Uses<Env, ClusterMap, Journal, Postbox, SessionTable, SubscriptionTable, Quota> {
 public:
  static constexpr TimeMs kMostWaitMs = 8'000;
  static constexpr TimeMs kAnswerMs = 3'000;
  // A job that all workers have declined is offered again after so long.
  static constexpr TimeMs kRetryMs = 5'000;
  // Each of them may leave a gap, which the queue's row has to list.
  static constexpr uint64_t kMostPassed = groups::JobReader::kMostGaps;

  OrderedQueues(Uses uses, groups::BacklogOwners* owners, publish::Deliverer* deliverer,
                queues::StoredQueues* stored, receipts::Receipts* receipts, GroupOffers* offers,
                EndedSessions* ended, groups::Alarm* alarm)
      : Uses(uses),
        owners_(*owners),
        deliverer_(*deliverer),
        stored_(*stored),
        receipts_(*receipts),
        offers_(*offers),
        ended_(*ended),
        alarm_(*alarm) {}

  // Begins to lend the jobs of an ordered queue, unless that has begun.
  void Serve(const session::Session& queue);
  // The job has left the queue in another way: dropped, expired or withdrawn.
  void OnRemoved(const session::Session& queue, uint64_t sequence);
  // `replace` ends a session, and makes an empty one if it was a declared queue's. The jobs that an
  // ordered queue has lent move to the new session.
  void Purge(std::string_view client_id, absl::FunctionRef<void()> replace);
  // Returns true if the session is a queue whose jobs are lent, so that nobody may pull them.
  bool Lends(const session::Session& session) const {
    return session.of_queue() && queues_.contains(session::QueueNameOf(session.client_id()));
  }
  // Returns null if this shard does not lend the queue's jobs.
  const Lanes* LanesOf(std::string_view name) const;

  void Run();
  void OnMail(ShardAddress from, const LaneReport& report);
  void OnRecovered() override { RestoreInheritedJobs(env_, &sessions_); }
  void OnPartitionLoaded(session::PartitionId /*partition*/) override {
    RestoreInheritedJobs(env_, &sessions_);
  }
  void OnPeerUp(NodeNumber peer) override;
  void OnPeerDown(NodeNumber peer) override;
  void OnRedefined(const Definitions& before) override;
  void OnPartitionLeaving(session::PartitionId /*partition*/) override { EndUnserved(); }
  void OnPartitionLeft(session::PartitionId /*partition*/) override { EndUnserved(); }
  void CheckEverything() const override;
  void TakePages();

 private:
  using Result = LaneReport::Result;

  enum class Phase : uint8_t { kAwaitsCluster, kAwaitsReports, kLending };
  struct Shard {
    bool reported = false;
    uint64_t received = 0;  // see LaneOffer
  };
  struct Queue {
    std::string name;
    SessionRef session;
    session::SessionKey key;
    ShareStrategy strategy = ShareStrategy::kHashTopic;  // it gives a job its lane
    TimeMs ends_at = kNever;  // at the latest; set while another strategy is in force
    bool due = true;
    uint64_t seen = 0;  // the session's last sequence at the last turn

    Phase phase = Phase::kAwaitsCluster;
    uint64_t epoch = 0;
    TimeMs begins_at = 0;  // the earliest time of the next epoch
    TimeMs waits_until = 0;
    TimeMs asked_at = 0;
    std::map<ShardAddress, Shard> shards;
    PartitionSet covered;  // by their reports

    Lanes lanes;
    session::QueueCursor cursor;
    TimeMs retry_at = 0;
    std::map<uint64_t, uint64_t> renumbered;  // by LentJob::id: the sequences after a purge
    std::map<uint64_t, uint32_t> deliveries;  // of failed jobs: the number of the next one
    std::map<uint64_t, Result> unmatched;     // of earlier loans, until a page shows their jobs

    // A worker's session may have stored a QoS 2 job below this sequence.
    uint64_t doubt_below = 0;
    TimeMs doubt_since = 0;
    std::vector<uint64_t> doubts;  // the jobs that nobody has been asked about yet
    TimeMs asks_at = 0;            // kNever: an answer is awaited. Unless it is 0, no job is lent.

    uint64_t logged_excess = 0;
  };

  // Returns null if this shard may no longer lend the queue's jobs.
  session::Session* SessionOf(const Queue& queue) const;
  std::string_view GroupOf(const session::Session& session) const {
    return subscriptions_.text(session.subscriptions.begin()->first);
  }
  void EndUnserved();
  void Poll(Queue* queue, session::Session* session);

  // --- epochs
  void EndLoans(Queue* queue);
  void Restart(Queue* queue);
  void AskForReports(Queue* queue);
  // polls: the owners of the partitions that no report covers are asked again.
  void AwaitReports(Queue* queue, bool polls);

  // --- jobs
  void Lend(Queue* queue, session::Session* session);
  void Read(Queue* queue, const session::Session& session);
  struct Fetched {
    Queue* queue;
    uint64_t last;  // the queue's last sequence at that time
  };
  void OnPage(Queue* queue, uint64_t last, CursorPage* page);
  void AskAboutDoubts(Queue* queue, const session::Session& session);
  void OnAnswerAboutDoubts(Queue* queue, const std::vector<uint64_t>& asked,
                           const std::vector<GroupOffers::Fate>& fates);
  void OnResult(Queue* queue, session::Session* session, ShardAddress from, const Result& result);
  // The same as Settle() for a waiting job, and a result of an earlier epoch.
  bool SettleEarlier(Queue* queue, session::Session* session, const Result& result,
                     session::StoredDelivery* job);
  void CountFailure(Queue* queue, session::Session* session, const Result& result,
                    session::StoredDelivery* job);
  // Applies a result to the stored job. Returns true if the job has left the queue.
  bool Settle(Queue* queue, session::Session* session, const Result& result,
              session::StoredDelivery* job);

  groups::BacklogOwners& owners_;
  publish::Deliverer& deliverer_;
  queues::StoredQueues& stored_;
  receipts::Receipts& receipts_;
  GroupOffers& offers_;
  EndedSessions& ended_;
  groups::Alarm& alarm_;
  std::map<std::string, Queue, std::less<>> queues_;  // by name
  PageReads<Fetched> pages_{
      &journal_.queues(),
      {EndedSessions::kPageMessages, EndedSessions::kPageBytes, EndedSessions::kPages}};
  TimeMs poll_at_ = 0;
};

}  // namespace skein::shard::jobs
