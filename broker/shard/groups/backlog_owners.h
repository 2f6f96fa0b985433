// Which members of shared groups have jobs that other members should get.
//
// Purpose: the table of this shard's backlogs, and what a group's routes say of them. GroupBacklogs
// acts on them. Thread: confined to the shard. Limits: one entry for each shared subscription whose
// session has been offline or busy.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "broker/routing/group_weight.h"
#include "broker/shard/groups/alarm.h"
#include "broker/shard/groups/backlog.h"
#include "broker/shard/groups/workers.h"
#include "broker/shard/kernel/services.h"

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
  routing::GroupWeight sum;
  uint64_t connected_digest = 0;
};

class BacklogOwners : private Uses<Env, ClusterMap, SessionTable, SubscriptionTable, Permissions> {
 public:
  using Handle = routing::SubscriptionHandle;

  using State = Backlog::State;
  using Backlogs = std::map<uint64_t, Backlog*>;  // by the session's token
  // The backlogs of a group that are not idle.
  struct Group {
    std::array<Backlogs, static_cast<size_t>(State::kIdle)> by_state;
    std::set<uint64_t> ended;  // the queues of EndedSessions that wait for a request

    const Backlogs& in(State state) const { return by_state[static_cast<size_t>(state)]; }
  };
  using Groups = std::map<std::string, Group, std::less<>>;
  using Routes =
      std::set<std::tuple<uint64_t, SessionSlot, std::string>>;  // a member and its group
  // Groups that pause because a member has left: its messages go to the others first.
  using Departures = std::map<std::string, Pause, std::less<>>;

  BacklogOwners(Uses uses, const Workers* workers, Alarm* alarm)
      : Uses(uses), workers_(*workers), alarm_(*alarm) {}

  // Returns true for an ordered group without a declared queue: its backlogs move (docs/adr/0024).
  bool IsOrdered(std::string_view group) const;

  // The caller announces the group's route after these three.
  void OnSubscribed(const session::Session& session, routing::FilterId group);
  void OnUnsubscribing(const session::Session& session, routing::FilterId group);
  void OnPresence(const session::Session& session, routing::FilterId group);
  // The session has left the group, and may have jobs of it up to the sequence `last`.
  void OnLeft(const session::Session& session, std::string_view group, uint64_t last);
  void OnSessionEnd(const session::Session& session);
  // See StoredQueues::OnOutdated.
  void OnOutdated(const session::Session& session, uint64_t sequence);
  // The member was given a group message. as: its new state, if it is offline and was idle;
  // kUnwanted: no other connected member may have the message.
  void OnGiven(std::string_view group, const session::Session& session, State as) {
    if (session.has_queued()) OnQueued(group, session, as);
  }
  // A member is about to leave. Returns true if its group pauses until its jobs have moved.
  bool BeginDeparture(routing::FilterId group);
  // Looks at all members again, because their groups may have become ordered queues or ceased to
  // be.
  void ReviewMembers();
  // If the member is a worker, notes that it was connected at the time `at`.
  void NoteWorker(const session::Session& session, routing::FilterId group, TimeMs at);
  // Outdates the routes of the groups whose workers have now been offline for qos0_after.
  void CheckDeserted();

  // Returns null if the session has never held a backlog of the group.
  Backlog* Find(uint64_t token, std::string_view group);
  const Backlog* Find(const session::Session& session, std::string_view group) const;
  session::Session& SessionOf(const Backlog& backlog) const {
    return sessions_[backlog.session.slot];
  }
  State StateOf(Handle member) const;
  bool Has(std::string_view group, State state) const;
  size_t Count(const session::Session& session, State state) const;
  bool HasJobsInTransit(const session::Session& session, std::string_view group) const;
  static State StateWithoutJobs(const Backlog& backlog);
  // Changes when other members may want the jobs that were unwanted.
  uint64_t DigestOf(const GroupSurvey& survey) const {
    return survey.connected_digest + permissions_.epoch();
  }

  void Set(Backlog* backlog, State state);
  void SetTakesNew(Backlog* backlog, bool takes_new);
  // Makes all jobs in the member's queue available again.
  void Restart(Backlog* backlog, const GroupSurvey& survey);
  void Erase(Backlog* backlog);
  // A Group stays valid until this call.
  void EraseIfIdle(const std::string& group);
  void CheckInvariants() const;
  Groups& groups() { return groups_; }
  const Groups& groups() const { return groups_; }
  // A caller that removes an entry must announce the group's route.
  Departures& departures() { return departures_; }

  // Returns true if the group keeps its order, and a member here holds or receives its backlog.
  bool HasBacklog(std::string_view group) const { return !groups_.empty() && FindBacklog(group); }
  // The member's rank for new messages of a group with a backlog; see Member::precedence.
  uint8_t PrecedenceOf(Handle member) const;
  bool TakesNew(Handle queue) const;  // see Backlog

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
  void Touch(std::string_view group, TimeMs at = 0);
  std::set<std::string> TakeTouched() { return std::exchange(touched_, {}); }
  // The routes that have changed here, and that the caller has to announce.
  Routes TakeUnannounced() { return std::exchange(unannounced_, {}); }
  // The workers of ordered queues that have come, gone or changed, each with its queue's name.
  void NoteChange(std::string_view group, const session::Session& session);
  Routes TakeChangedWorkers() { return std::exchange(changed_workers_, {}); }

 private:
  void NoteWaiting(std::string_view group, const session::Session& session,
                   State as = State::kBusy);
  void Outdate(std::string_view group, const session::Session& session);
  void AddFlags(routing::FilterId group, routing::Destination to, const session::Session* without,
                routing::GroupWeight* weight) const;
  void OnQueued(std::string_view group, const session::Session& session, State as);
  TimeMs DesertedAt(routing::FilterId group) const {
    return subscriptions_.GroupAt(group).worker_seen_at + env_.options.qos0_after_ms;
  }
  bool FindBacklog(std::string_view group) const;
  const Backlog* Find(Handle member) const;
  Backlog& BacklogOf(const session::Session& session, std::string_view group);
  void UpdateLagging(session::Session* session);

  const Workers& workers_;
  Alarm& alarm_;
  // By the session's token, and by group.
  absl::node_hash_map<uint64_t, std::map<std::string, Backlog, std::less<>>> backlogs_;
  Groups groups_;
  Departures departures_;
  std::set<std::string> touched_;
  Routes unannounced_;
  Routes changed_workers_;
  std::map<routing::FilterId, Handle> declared_;
  std::set<std::pair<TimeMs, routing::FilterId>>
      deserting_;  // by DesertedAt(); a group is in it once
};

}  // namespace skein::shard::groups
