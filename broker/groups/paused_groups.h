// New messages for shared groups whose backlog is finishing a move in order.
//
// Purpose: while a backlog moves, new messages queue behind it at its holder. So that this ends,
// the holder pauses the group at last (GroupWeight::pausing): the group's copy of each new message
// then waits here, on its publisher's shard, unacknowledged. It goes on when the pause is over and
// what this shard sent to the group before has been answered. Thread: confined to the shard.
// Limits: kMostMessages, kMostMs, and this shard's part of Limits::max_held_bytes; at these,
// messages go on at once, to the holder.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/groups/alarm.h"
#include "broker/groups/backlog_owners.h"
#include "broker/publish/ack_tracker.h"
#include "broker/shard/services.h"

namespace skein::shard::groups {

class PausedGroups : private Uses<Env, ClusterMap> {
 public:
  static constexpr size_t kMostMessages = 16'384;
  static constexpr TimeMs kMostMs = 3'000;
  static constexpr TimeMs kLookMs = 2;

  struct Held {
    mqtt::MessagePtr message;
    DedupId dedup;
    PublicationId number = kNoPublication;  // AckTracker awaits one answer for it
    TimeMs since = 0;
  };
  using Messages = std::map<std::string, std::vector<Held>, std::less<>>;  // by group

  PausedGroups(Uses uses, BacklogOwners* owners, publish::AckTracker* tracker, Alarm* alarm)
      : Uses(uses), owners_(*owners), tracker_(*tracker), alarm_(*alarm) {}

  bool any() const { return !groups_.empty(); }
  void Pause(std::string_view group);
  // Also pauses it here if its route says so.
  bool IsPaused(const routing::RouteTable::SharedRoute& route);

  // Keeps the message for those of the groups that are paused, and takes them out. False: none is.
  bool Hold(const Held& held, std::vector<std::string>* groups);
  // What may go on now; the caller sends it, and answers for it.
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
