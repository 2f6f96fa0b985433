// The part of a member's stored queue that may hold jobs of one group.
//
// Purpose: finds the jobs in each page of that part. A QoS 2 job that was sent stays with its
// member [MQTT-4.8.2-4]. Thread: confined to the shard. Limits: a queue gets
// QueueTrimmer::kMostHoles gaps at most; the group's jobs after the last gap stay with their
// member.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/session/session.h"

namespace skein::shard::groups {

struct JobRange {
  uint64_t from = 0;
  uint64_t last = 0;
  uint64_t asked_last = 0;  // `last` when the page was asked for
  bool in_run = false;      // the previous waiting message was a job too

  // Returns the sequence at which the next page begins.
  uint64_t BeginPage(const session::Session& member);
  // Returns the page's jobs, which the caller removes from the queue. with_sent: also the QoS 1
  // jobs that the member has not acknowledged.
  std::vector<session::StoredDelivery> TakeJobs(session::Session* member, std::string_view group,
                                                session::QueuePage* page, bool with_sent);
};

}  // namespace skein::shard::groups
