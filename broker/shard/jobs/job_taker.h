// Takes the next jobs out of a backlog, and starts their transit to other members.
//
// Purpose: the one way in which jobs leave a session that lives on. Jobs in the member's memory are
// the oldest, so they go first. Thread: confined to the shard. Limits: a batch has a page at most,
// and kReads pages are read at a time.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::jobs {

class JobTaker : private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable, Tracing> {
 public:
  static constexpr size_t kReads = 32;

  JobTaker(Uses uses, groups::BacklogOwners* owners, EndedSessions* ended,
           publish::Deliverer* deliverer)
      : Uses(uses), owners_(*owners), ended_(*ended), deliverer_(*deliverer) {}

  // Returns false while the backlog's partition is loading or leaving.
  bool MayTake(const groups::Backlog& backlog) const;
  // Returns false if the backlog has no job that could meet the demand now.
  bool HasJobs(groups::Backlog* backlog, const Demand& demand = {}) const;
  bool HasSuspects(groups::Backlog* backlog) const {
    return backlog->jobs.HasSuspect(owners_.SessionOf(*backlog));
  }
  // Returns false if it has taken nothing. The group is touched when a page or a transit has ended.
  bool Take(groups::Backlog* backlog, const Demand& demand);
  void TakePages();

 private:
  void OnPage(groups::Backlog* backlog, CursorPage* page);
  bool HasUnsearchedMemory(const groups::Backlog& backlog) const;
  bool TakeFromMemory(groups::Backlog* backlog, const Demand& demand);
  bool TakeFromPage(groups::Backlog* backlog, const Demand& demand);
  template <class Jobs>
  void Send(groups::Backlog* backlog, const Jobs& jobs, const Demand& demand);

  groups::BacklogOwners& owners_;
  EndedSessions& ended_;
  publish::Deliverer& deliverer_;
  PageReads<groups::Backlog*> pages_{
      &journal_.queues(), {EndedSessions::kPageMessages, EndedSessions::kPageBytes, kReads}};
};

}  // namespace skein::shard::jobs
