// Owns what a publish needs to know of shared groups: members, backlogs and pauses.
//
// Thread: confined to the shard.
#pragma once

#include <utility>

#include "broker/shard/groups/alarm.h"
#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/groups/borrower.h"
#include "broker/shard/groups/job_copies.h"
#include "broker/shard/groups/member_chooser.h"
#include "broker/shard/groups/paused_groups.h"
#include "broker/shard/groups/share_picker.h"
#include "broker/shard/groups/workers.h"
#include "broker/shard/kernel/state.h"

namespace skein::shard::groups {

class Groups {
 public:
  Groups(ShardState* state, const clients::Access* access, publish::AckTracker* tracker,
         Borrower::Vacate vacate, JobCopies::SendAway send_away)
      : borrower_(state->services, std::move(vacate)),
        copies_(state->services, &borrower_, std::move(send_away)),
        workers_(state->services),
        owners_(state->services, &workers_, &alarm_),
        picker_(
            state->env.shares, &state->cluster, state->env.ports.random,
            [this](const auto& route, TimeMs at) { return workers_.IsDeserted(route, at); },
            state->env.options.queues),
        paused_(state->services, &owners_, tracker, &alarm_),
        chooser_(state->services, access, &picker_, &owners_, &workers_, &copies_) {}

  Borrower& borrower() { return borrower_; }
  JobCopies& copies() { return copies_; }
  Alarm& alarm() { return alarm_; }
  Workers& workers() { return workers_; }
  BacklogOwners& owners() { return owners_; }
  SharePicker& picker() { return picker_; }
  PausedGroups& paused() { return paused_; }
  MemberChooser& chooser() { return chooser_; }
  const BacklogOwners& owners() const { return owners_; }
  const Borrower& borrower() const { return borrower_; }

 private:
  // In the order in which they use each other.
  Borrower borrower_;
  JobCopies copies_;
  Alarm alarm_;
  Workers workers_;
  BacklogOwners owners_;
  SharePicker picker_;
  PausedGroups paused_;
  MemberChooser chooser_;
};

}  // namespace skein::shard::groups
