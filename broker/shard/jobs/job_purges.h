// Deletes the jobs of a group that wait with this shard's workers, for an operator.
//
// Purpose: some jobs of a declared queue wait in its workers' own queues. Running jobs
// and the workers' other messages stay. Thread: confined to the shard. Limits: jobs in memory end
// at once, and stored ones a page at a time. A worker whose partition moves keeps the rest.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "broker/shard/groups/alarm.h"
#include "broker/shard/jobs/queue_walker.h"

namespace skein::shard::jobs {

class JobPurges : private Uses<Env, ClusterMap, Journal, SessionTable, SubscriptionTable, Quota> {
 public:
  JobPurges(Uses uses, queues::StoredQueues* stored, publish::Deliverer* deliverer,
            groups::Alarm* alarm)
      : Uses(uses),
        stored_(*stored),
        deliverer_(*deliverer),
        alarm_(*alarm),
        walker_(uses, deliverer, {.messages = 1'024, .bytes = uint64_t{1} << 20, .free_reads = 8}) {
  }

  void Begin(const std::string& group);
  void Run();
  void TakePages() { walker_.TakePages(); }

 private:
  void BeginWalk(const std::string& group, const session::Session& worker);
  void End(session::Session* worker, const session::StoredDelivery& job);

  queues::StoredQueues& stored_;
  publish::Deliverer& deliverer_;
  groups::Alarm& alarm_;
  QueueWalker walker_;
  // By group and the worker's token.
  std::map<std::pair<std::string, uint64_t>, QueueWalk> walks_;
};

}  // namespace skein::shard::jobs
