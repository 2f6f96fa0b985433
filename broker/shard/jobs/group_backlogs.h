// Lets workers pull the jobs that wait on this shard.
//
// Purpose: the holder's side of a pull (docs/adr/0024). Each shard with workers gets one JobNotice,
// and each JobRequest is answered with a batch or with JobNotice::Kind::kNone. If the group has a
// declared queue, workers pull only from there, and the other backlogs return to it. While suspects
// wait there, one shard is told to hold a worker back. Thread: confined to the shard. Limits: one
// request for each shard and group; kMostInTransit batches of a backlog. A session has at most
// kMostLeft groups that it has left; it keeps the jobs of more.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/shard/jobs/ack_deadlines.h"
#include "broker/shard/jobs/job_taker.h"
#include "broker/shard/jobs/ordered_moves.h"
#include "broker/shard/jobs/ordered_queues.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/route_sync/route_replica.h"

namespace skein::shard::jobs {

class GroupBacklogs final
    : public Module,
      private Uses<Env, ClusterMap, Journal, Postbox, SessionTable, SubscriptionTable> {
 public:
  // If no worker is connected, an offline one's jobs return to the declared queue after so long.
  static constexpr TimeMs kReconnectMs = 1'000;
  // In an ordered group, the jobs behind a leaving member's window wait so long for its DISCONNECT.
  static constexpr TimeMs kLeavingMs = 1'000;
  static constexpr TimeMs kOverdueMs = 2'000;  // see JobNotice::Kind
  static constexpr TimeMs kKeepPageMs = 10'000;
  // Unwanted jobs are tried again after so long, and later if they are many: a try rewrites them.
  static constexpr TimeMs kRetryMs = 30'000;
  // A worker that is held back may never run dry. So if no suspect leaves for so long, none is held
  // back for equally long, and then another for twice as long.
  static constexpr TimeMs kHoldBackMs = 10'000;
  static constexpr uint32_t kMostInTransit = 64;
  static constexpr size_t kMostLeft = 256;
  static constexpr size_t kGroupsATurn = 1'000;

  GroupBacklogs(Uses uses, const groups::Workers* workers, groups::BacklogOwners* owners,
                JobTaker* taker, OrderedMoves* ordered, OrderedQueues* queues, EndedSessions* ended,
                AckDeadlines* deadlines, routes::RouteReplica* routes, groups::Alarm* alarm)
      : Uses(uses),
        workers_(*workers),
        owners_(*owners),
        taker_(*taker),
        ordered_(*ordered),
        queues_(*queues),
        ended_(*ended),
        deadlines_(*deadlines),
        routes_(*routes),
        alarm_(*alarm) {}

  // Returns true if the session may hold jobs of the group. The caller then records that it has
  // left the group (SubscriptionOptions::left).
  bool OnUnsubscribing(session::Session& session, routing::FilterId group);
  void OnResubscribed(const session::Session& session, std::string_view group) {
    owners_.NoteChange(group, session);
  }
  void OnMail(ShardAddress from, const JobRequest& request);
  void OnPeerDown(NodeNumber peer) override;
  void OnRedefined(const Definitions& before) override;
  void Run();

 private:
  using Group = groups::BacklogOwners::Group;
  using State = groups::Backlog::State;

  struct Notice {
    JobNotice mail;
    TimeMs sent_at = 0;
  };
  // The shard that lets one of its workers run dry, for the suspects.
  struct HoldBack {
    ShardAddress shard;  // empty: none does
    uint8_t round = 0;   // see JobNotice::hold_back
    TimeMs lasts = kHoldBackMs / 2;
    TimeMs until = 0;  // without a shard: the end of the pause
  };
  // The shards with a group's workers.
  struct Pullers {
    std::vector<Demand> asking;  // in the order of their requests
    std::map<ShardAddress, Notice> notified;
    TimeMs quiet_since = kNever;  // the first notice after the last request
    HoldBack hold_back;
  };

  // A group may have got a declared queue, or lost it.
  void EndForeignStates(const std::string& name, const Group& group);
  void PollGroups();
  void CheckGroup(const std::string& name, bool polled);
  // Makes the changes of state that no event causes.
  void Review(groups::Backlog* backlog, const groups::GroupSurvey& survey);
  void ReviewConnected(groups::Backlog* backlog);
  void ReviewHolder(groups::Backlog* backlog, const groups::GroupSurvey& survey);
  void ReviewLeft(groups::Backlog* backlog);
  // Returns true if the jobs leave without a request: for the declared queue, or by their keys.
  bool IsHandedOver(const groups::Backlog& backlog, const groups::GroupSurvey& survey) const;
  // Returns the backlog that workers pull from next, or null.
  groups::Backlog* NextToPull(const Group& group, const groups::GroupSurvey& survey);
  void Serve(const std::string& name, const Group& group, const groups::GroupSurvey& survey);
  // Call when a demand has been answered, and suspects still wait.
  void BeginHoldBack(const Demand& demand, HoldBack* hold_back) const;
  void ReviewHoldBack(const groups::GroupSurvey& survey, HoldBack* hold_back) const;
  // backlog: null if only ended sessions have jobs.
  void Notify(const std::string& name, groups::Backlog* backlog, const groups::GroupSurvey& survey,
              Pullers* pullers);

  const groups::Workers& workers_;
  groups::BacklogOwners& owners_;
  JobTaker& taker_;
  OrderedMoves& ordered_;
  OrderedQueues& queues_;
  EndedSessions& ended_;
  AckDeadlines& deadlines_;
  routes::RouteReplica& routes_;
  groups::Alarm& alarm_;
  std::map<std::string, Pullers> pullers_;  // by group
  TimeMs poll_at_ = 0;
  std::string polled_up_to_;  // empty: no pass over the groups is under way
  size_t polled_ = 0;         // backlogs visited in this pass
};

}  // namespace skein::shard::jobs
