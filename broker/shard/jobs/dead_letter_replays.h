// Moves a declared queue's dead letters to the end of that queue, for an operator.
//
// Purpose: both sessions are in one partition, so a letter moves in one commit. A replayed job
// begins with its first delivery again. Thread: confined to the shard. Limits: a replay waits while
// the queue is at a bound. It ends when the partition moves; the other letters then stay.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/jobs/queue_walker.h"

namespace skein::shard::jobs {

class DeadLetterReplays
    : private Uses<Env, ClusterMap, Journal, SessionTable, SubscriptionTable, Quota> {
 public:
  DeadLetterReplays(Uses uses, queues::StoredQueues* stored, publish::Deliverer* deliverer,
                    groups::BacklogOwners* owners, groups::Alarm* alarm)
      : Uses(uses),
        stored_(*stored),
        deliverer_(*deliverer),
        owners_(*owners),
        alarm_(*alarm),
        walker_(uses, deliverer, {.messages = 256, .bytes = uint64_t{1} << 20}) {}

  // Replays the oldest letters of the session, `most` more than an earlier replay still owes.
  // Returns how many these are together.
  uint64_t Begin(const session::Session& letters, uint64_t most);
  // Replays one letter, if it is still there.
  void BeginOne(const session::Session& letters, uint64_t sequence);
  void Run();
  void TakePages() { walker_.TakePages(); }

 private:
  using Step = QueueWalk::Step;

  struct Replay {
    uint64_t left = 0;
    QueueWalk walk;
  };

  // only: the sequence of a single letter, or 0 for the oldest ones.
  Replay& BeginWalk(const session::Session& letters, uint64_t only);
  // Returns null if the queue is not declared any more.
  session::Session* QueueOf(const session::Session& letters);
  bool HasRoom(const session::Session& queue) const;
  Step Move(session::Session* letters, const session::StoredDelivery& letter, bool oldest,
            uint64_t* left);

  queues::StoredQueues& stored_;
  publish::Deliverer& deliverer_;
  groups::BacklogOwners& owners_;
  groups::Alarm& alarm_;
  QueueWalker walker_;
  // By the token of the letters' session, and `only`.
  std::map<std::pair<uint64_t, uint64_t>, Replay> replays_;
};

}  // namespace skein::shard::jobs
