// Asks other shards for jobs, while this shard's workers have room.
//
// Purpose: the worker's side of a pull. A shard with waiting jobs sends one JobNotice. When a
// worker has room, this shard answers with a JobRequest, and gets the jobs as a GroupOffer. Several
// shards with jobs are asked in turn. Only a worker that TakesSuspect() asks for any. Thread:
// confined to the shard. Limits: one open request a group, for kPatienceMs at most. A notice ends
// if it is not renewed.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/groups/job_copies.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::jobs {

class JobPuller final : public Module,
                        private Uses<Env, ClusterMap, Postbox, ConnectionTable, SessionTable,
                                     SubscriptionTable, Permissions> {
 public:
  static constexpr TimeMs kPatienceMs = 1'000;

  JobPuller(Uses uses, groups::Workers* workers, const groups::BacklogOwners* owners,
            const groups::JobCopies* copies, groups::Alarm* alarm)
      : Uses(uses), workers_(*workers), owners_(*owners), copies_(*copies), alarm_(*alarm) {}

  void OnMail(ShardAddress from, const JobNotice& notice);
  // If the workers could take none of the jobs, the next request waits: the same jobs would come.
  void OnOffer(ShardAddress from, const GroupOffer& offer, const GroupAnswer& answer);
  void OnPeerDown(NodeNumber peer) override;
  // A worker with Session::awaits_room may have room now.
  void OnRoom(session::Session* worker);
  void Run();

 private:
  struct Source {
    ShardAddress shard;
    JobNotice::Kind kind = JobNotice::Kind::kWaiting;
    bool only_suspects = false;
    TimeMs heard_at = 0;
  };
  struct Group {
    std::vector<Source> sources;  // in the order of their notices
    ShardAddress asked;           // empty: no request is open
    TimeMs asked_at = 0;
    TimeMs rests_until = 0;
    uint8_t hold_back = 0;  // of the last notice
  };
  struct Room {
    uint32_t jobs = 0;
    uint32_t suspects = 0;
    uint32_t behind_queues = 0;  // the windows of workers that work off a queue of their own
  };

  void Schedule(const std::string& name);
  void Pull(const std::string& name, Group* group);
  // Fills `workers_here_` with the members that can be given jobs.
  void ListWorkers(const routing::SharedGroup& group);
  // Also sets Session::awaits_room, and chooses the worker to hold back.
  Room RoomOf(const std::string& name, uint8_t hold_back);

  groups::Workers& workers_;
  const groups::BacklogOwners& owners_;
  const groups::JobCopies& copies_;
  groups::Alarm& alarm_;
  std::map<std::string, Group, std::less<>> groups_;
  std::set<std::string> due_;
  std::vector<session::Session*> workers_here_;  // reused, so that a pull allocates nothing
  TimeMs poll_at_ = 0;
};

}  // namespace skein::shard::jobs
