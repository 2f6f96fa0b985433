// New messages for shared groups whose backlog is finishing a move in order.
//
// Purpose: while a backlog moves, new messages queue behind it at its holder. To let the move
// finish, the holder finally pauses the group (GroupWeight::pausing). The group's copy of each new
// message then waits here, on the publisher's shard, unacknowledged. It is released when the pause
// is over and this shard's earlier messages to the group are answered. Thread: confined to the
// shard. Limits: kMostMessages, kMostMs, and this shard's part of Limits::max_held_bytes. At a
// limit, messages go to the holder at once.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/groups/alarm.h"
#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::groups {

class PausedGroups : private Uses<Env, ClusterMap> {
 public:
  static constexpr size_t kMostMessages = 16'384;
  static constexpr TimeMs kMostMs = 3'000;
  static constexpr TimeMs kPollMs = 2;

  struct Held {
    mqtt::MessagePtr message;
    DedupId dedup;
    PublicationId number = kNoPublication;  // AckTracker awaits one answer for this entry
    TimeMs since = 0;
  };
  using Messages = std::map<std::string, std::vector<Held>, std::less<>>;  // by group

  PausedGroups(Uses uses, BacklogOwners* owners, publish::AckTracker* tracker, Alarm* alarm)
      : Uses(uses), owners_(*owners), tracker_(*tracker), alarm_(*alarm) {}

  bool any() const { return !groups_.empty(); }
  void Pause(std::string_view group);
  // Also pauses the group on this shard if its route is marked as pausing.
  bool IsPaused(const routing::RouteTable::SharedRoute& route);

  // Holds the message for paused groups, and erases them from `groups`. Returns true if it did.
  bool Hold(const Held& held, std::vector<std::string>* groups);
  // Returns the messages to release now. The caller sends them and answers AckTracker.
  Messages TakeDue();

 private:
  bool IsOverBound() const;

  BacklogOwners& owners_;
  publish::AckTracker& tracker_;
  Alarm& alarm_;
  Messages groups_;
  size_t messages_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace skein::shard::groups
