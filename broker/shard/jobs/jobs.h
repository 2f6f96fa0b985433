// Owns the parts that move jobs between the backlogs of shared groups and their workers.
//
// Purpose: builds those parts, and runs them when their common alarm is due. The folder `groups`
// has the state that a publish needs; this one has what happens to a job afterwards. Thread:
// confined to the shard.
#pragma once

#include <functional>

#include "broker/shard/groups/groups.h"
#include "broker/shard/jobs/ack_deadlines.h"
#include "broker/shard/jobs/backlog_receiver.h"
#include "broker/shard/jobs/dead_letter_replays.h"
#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/jobs/group_backlogs.h"
#include "broker/shard/jobs/job_failures.h"
#include "broker/shard/jobs/job_purges.h"
#include "broker/shard/jobs/lender.h"
#include "broker/shard/jobs/ordered_workers.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/publish/dispatcher.h"
#include "broker/shard/queues/queues.h"

namespace skein::shard::jobs {

class Jobs final : public Module {
 public:
  // The parts of other subjects that jobs use. They outlive this object.
  struct Neighbours {
    clients::Access* access;
    publish::Sender* sender;
    publish::AckTracker* tracker;
    publish::DedupWindow* window;
    publish::Deliverer* deliverer;
    publish::JobSearch* search;
    publish::Dispatcher* dispatcher;
    receipts::Receipts* receipts;
    receipts::PendingReceipts* pending_receipts;
    queues::Queues* queues;
    groups::Groups* groups;
    routes::RouteReplica* routes;
  };

  Jobs(const ShardState::Services& uses, const TimeMs* now, const Neighbours& with,
       BacklogReceiver::DeadLettersOf dead_letters_of,
       std::function<void(Connection& worker, EndCause cause)> close);

  JobPuller& puller() { return puller_; }
  BacklogReceiver& receiver() { return receiver_; }
  GroupOffers& offers() { return offers_; }
  EndedSessions& ended() { return ended_; }
  Lender& lender() { return lender_; }
  OrderedQueues& ordered_queues() { return ordered_queues_; }
  const OrderedQueues& ordered_queues() const { return ordered_queues_; }
  OrderedWorkers& ordered_workers() { return ordered_workers_; }
  const OrderedWorkers& ordered_workers() const { return ordered_workers_; }
  GroupBacklogs& backlogs() { return backlogs_; }
  JobFailures& failures() { return failures_; }
  DeadLetterReplays& replays() { return replays_; }
  JobPurges& purges() { return purges_; }

  // The session can take more jobs.
  void OnRoom(session::Session* worker) {
    puller_.OnRoom(worker);
    ordered_workers_.OnRoom(*worker);
  }
  void TakePages();

  bool OnTurn() override {
    if (alarm_.at() <= now_) Run();
    return false;
  }
  TimeMs NextWake() const override { return alarm_.at(); }

 private:
  void Run();

  const TimeMs& now_;
  groups::Alarm& alarm_;
  publish::Dispatcher& dispatcher_;

  // In the order in which they use each other.
  JobPuller puller_;
  BacklogReceiver receiver_;
  GroupOffers offers_;
  EndedSessions ended_;
  Lender lender_;
  JobTaker taker_;
  OrderedMoves moves_;
  OrderedQueues ordered_queues_;
  OrderedWorkers ordered_workers_;
  AckDeadlines deadlines_;
  GroupBacklogs backlogs_;
  JobFailures failures_;
  DeadLetterReplays replays_;
  JobPurges purges_;
};

}  // namespace skein::shard::jobs
