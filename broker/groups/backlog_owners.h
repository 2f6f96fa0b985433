// Which durable members of shared groups have messages that other members should get.
//
// Purpose: the state of each such membership on this shard, and what a group's routes say of it.
// GroupBacklogs moves the messages; docs/adr/0024 has the reasons. Thread: confined to the shard.
// Limits: one entry for each shared subscription of a durable session that has been offline.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "broker/groups/alarm.h"
#include "broker/groups/job_range.h"
#include "broker/groups/workers.h"
#include "broker/routing/group_weight.h"
#include "broker/shard/services.h"

namespace skein::shard::groups {

// A group's route, decoded.
struct GroupSurvey {
  struct Place {
    routing::Destination to = 0;
    routing::GroupWeight weight;
    bool served = false;  // the destination can take a message now
  };
  std::vector<Place> places;
  uint32_t number = 0;  // see SharedRoute

  routing::GroupTraits traits;
  // The rest covers only the served places. In a stored group, only workers count as connected.
  bool any_ready = false;  // a connected worker does not lag
  routing::GroupWeight sum;
  uint64_t connected_digest = 0;
};

class BacklogOwners : private Uses<Env, ClusterMap, SessionTable, SubscriptionTable, Permissions> {
 public:
  using Handle = routing::SubscriptionHandle;

  enum class State : uint8_t {
    kRestored,   // just loaded; the member's queue is not known yet
    kHolding,    // offline; its messages move when another member is connected
    kReceiving,  // went offline during an ordered move, and gets the rest of that backlog first
    kMoving,     // its messages are moving
    kUnwanted,   // offline, with messages that none of the connected members may have
    kIdle,
  };
  struct Holder : JobRange {
    SessionRef session;
    State state = State::kIdle;
    // Since when the member has been connected or receiving. kNever: since its last CONNECT.
    TimeMs present_since = kNever;
    TimeMs offline_since = 0;
    bool pausing = false;   // see GroupWeight
    bool unwanted = false;  // messages after `last` are unwanted by connected members
  };
  // The memberships of a group that are not idle, by state.
  struct Group {
    std::array<std::set<Handle>, static_cast<size_t>(State::kIdle)> by_state;
    uint64_t unwanted_by = 0;  // digest of the connected members and access rules at kUnwanted
    TimeMs retry_at = kNever;  // the declared queue has new jobs behind its unwanted ones

    const std::set<Handle>& in(State state) const { return by_state[static_cast<size_t>(state)]; }
  };
  using Groups = std::map<std::string, Group, std::less<>>;
  // The pause of a group that keeps its order.
  struct Pause {
    TimeMs since = kNever;
    uint64_t route = 0;  // the RouteChange that announces the pause; 0: not known yet
  };
  // Groups that pause because a member has left: its messages go to the others first.
  using Departures = std::map<std::string, Pause, std::less<>>;

  BacklogOwners(Uses uses, const Workers* workers, Alarm* alarm)
      : Uses(uses), workers_(*workers), alarm_(*alarm) {}

  // Returns false if the cluster may have nodes too old to move backlogs.
  bool BacklogsMove() const {
    return !cluster_.clustered() || env_.ClusterVersion() >= kMovingBacklogsVersion;
  }
  bool IsOrdered(std::string_view group) const;

  // The caller announces the group's route after these three.
  void OnSubscribed(const session::Session& session, routing::FilterId group);
  void OnUnsubscribing(const session::Session& session, routing::FilterId group);
  void OnPresence(const session::Session& session, routing::FilterId group);
  // The member was given a group message. as: its new state, if it is offline and was idle.
  void OnGiven(const routing::Subscriber& member, const session::Session& session, State as) {
    if (!session.connected() || session.stored.moving > 0) OnQueued(member, session, as);
    NoteWaiting(member.handle, session);
  }
  // A member is about to leave. Returns true if its group pauses until its jobs have moved.
  bool BeginDeparture(routing::FilterId group);
  // Once the cluster has work queues, outdates the routes that were announced without their flags.
  void CheckVersion();
  // If the member is a worker, notes that it was connected at the time `at`.
  void NoteWorker(const session::Session& session, routing::FilterId group, TimeMs at);
  // Outdates the routes of the groups whose workers have now been offline for qos0_after.
  void CheckDeserted();

  // Returns null if the member has never held a backlog.
  Holder* Find(Handle member);
  State StateOf(Handle member) const;
  std::string_view GroupOf(Handle member) const;
  void Set(Handle member, State state, bool pausing = false);
  const Groups& groups() const { return groups_; }
  // A caller that removes an entry must announce the group's route.
  Departures& departures() { return departures_; }

  // Returns true if the group keeps its order, and a member here holds or receives its backlog.
  bool HasBacklog(std::string_view group) const { return !groups_.empty() && FindBacklog(group); }
  // The member's rank for new messages of a group with a backlog; see Member::precedence.
  uint8_t PrecedenceOf(Handle member) const;

  // The member's rank for a move that began at `since`: 2 if it has been connected or receiving
  // ever since, 1 if it began to receive later, else 0.
  uint8_t SeniorityOf(Handle member, const session::Session& session, TimeMs since) const;

  // Returns this shard's declared queue of the group, or null.
  const Handle* DeclaredQueueOf(const routing::SharedGroup& group) const {
    const auto found = declared_.find(group.id);
    return found == declared_.end() ? nullptr : &found->second;
  }

  // Returns the encoded weight of this shard's members at `to`, except `without`; 0 if none.
  uint32_t WeightOf(std::string_view group, routing::Destination to,
                    const session::Session* without) const;
  GroupSurvey Survey(std::string_view group) const;

  // Schedules a check of the group, after an event that its backlog may have waited for.
  void Touch(std::string_view group);
  std::set<std::string> TakeTouched() { return std::exchange(touched_, {}); }
  // Members whose routes Set() has outdated.
  std::set<Handle> TakeUnannounced() { return std::exchange(unannounced_, {}); }
  // Connected members for which new jobs may wait.
  std::set<Handle> TakeWaiting() { return std::exchange(waiting_, {}); }

 private:
  void NoteWaiting(Handle member, const session::Session& session) {
    if (session.connected() && session.has_queued() && waiting_.insert(member).second)
      alarm_.SetNow();
  }
  void AddFlags(routing::FilterId group, routing::Destination to, const session::Session* without,
                routing::GroupWeight* weight) const;
  void OnQueued(const routing::Subscriber& member, const session::Session& session, State as);
  TimeMs DesertedAt(routing::FilterId group) const {
    return subscriptions_.GroupAt(group).worker_seen_at + env_.options.qos0_after_ms;
  }
  bool FindBacklog(std::string_view group) const;
  Holder& HolderOf(Handle member, const session::Session& session);
  void Enter(Handle member, State state);

  const Workers& workers_;
  Alarm& alarm_;
  absl::node_hash_map<Handle, Holder> holders_;
  Groups groups_;
  Departures departures_;
  std::set<std::string> touched_;
  std::set<Handle> unannounced_;
  std::set<Handle> waiting_;
  std::map<routing::FilterId, Handle> declared_;
  std::set<std::pair<TimeMs, routing::FilterId>>
      deserting_;             // by DesertedAt(); a group is in it once
  bool lacks_flags_ = false;  // see CheckVersion()
};

}  // namespace skein::shard::groups
