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
#include "broker/routing/group_weight.h"
#include "broker/shard/services.h"

namespace skein::shard::groups {

// A group's route, decoded.
struct GroupSurvey {
  struct Place {
    routing::Destination to = 0;
    routing::GroupWeight weight;
    bool served = false;  // it can take a message now
  };
  std::vector<Place> places;
  uint32_t number = 0;  // see SharedRoute

  // These count the places that are served.
  routing::GroupWeight sum;
  uint64_t connected_digest = 0;
};

class BacklogOwners : private Uses<Env, ClusterMap, SessionTable, SubscriptionTable, Permissions> {
 public:
  using Handle = routing::SubscriptionHandle;

  enum class State : uint8_t {
    kRestored,   // it was just loaded; its queue is not known yet
    kHolding,    // offline; its messages move when another member is connected
    kReceiving,  // it went offline while a backlog was moving in order: it gets the rest first
    kMoving,     // its messages are moving
    kUnwanted,   // offline, with messages that none of the connected members may have
    kIdle,
  };
  struct Holder {
    SessionRef session;
    State state = State::kIdle;
    // Sequences in its queue: no message that may move is outside of these.
    uint64_t from = 0;
    uint64_t last = 0;
    // It has been connected or receiving ever since; kNever: since its last CONNECT.
    TimeMs present_since = kNever;
    bool pausing = false;   // see GroupWeight
    bool unwanted = false;  // it has such messages behind `last`
  };
  // The memberships of a group that are not idle, by state.
  struct Group {
    std::array<std::set<Handle>, static_cast<size_t>(State::kIdle)> by_state;
    uint64_t unwanted_by = 0;  // a digest of the connected members and the access rules then

    const std::set<Handle>& in(State state) const { return by_state[static_cast<size_t>(state)]; }
  };
  using Groups = std::map<std::string, Group, std::less<>>;
  // A group that keeps its order is paused from some time on.
  struct Pause {
    TimeMs since = kNever;
    uint64_t route = 0;  // the RouteChange that says so; 0: not known yet
  };
  // By group: a transient member has left, and what it had goes to the others first.
  using Departures = std::map<std::string, Pause, std::less<>>;

  BacklogOwners(Uses uses, Alarm* alarm) : Uses(uses), alarm_(*alarm) {}

  // False: the cluster may have nodes that know nothing of it.
  bool BacklogsMove() const {
    return !cluster_.clustered() || env_.ClusterVersion() >= kMovingBacklogsVersion;
  }
  bool KeepsOrder(std::string_view group) const;

  // The caller announces the group's route after these three.
  void OnSubscribed(const session::Session& session, routing::FilterId group);
  void OnUnsubscribing(const session::Session& session, routing::FilterId group);
  void OnPresence(const session::Session& session, routing::FilterId group);
  // A member was given a message of its group. as: its state then, if it is offline and was idle.
  void OnGiven(const routing::Subscriber& member, const session::Session& session, State as) {
    if (!session.connected() || session.stored.moving > 0) OnQueued(member, session, as);
  }

  // Null: it has never held anything.
  Holder* Find(Handle member);
  State StateOf(Handle member) const;
  void Set(Handle member, State state, bool pausing = false);
  const Groups& groups() const { return groups_; }
  // Whoever takes one out announces the group's route.
  Departures& departures() { return departures_; }

  // Some member here holds or receives the backlog of this group, which keeps its order.
  bool HasBacklog(std::string_view group) const { return !groups_.empty() && FindBacklog(group); }
  // For new messages of such a group; see Member::precedence.
  uint8_t PrecedenceOf(Handle member) const;

  // For messages of a move that began then: 2 if it has been connected or receiving since, 1 if it
  // has been receiving later.
  uint8_t SeniorityOf(Handle member, const session::Session& session, TimeMs since) const;

  // Of this shard's members at the destination; 0: there is none but `without`.
  uint32_t WeightOf(std::string_view group, routing::Destination to,
                    const session::Session* without) const;
  GroupSurvey Survey(std::string_view group) const;

  // Something has happened that the group's backlog may have waited for.
  void Touch(std::string_view group);
  std::set<std::string> TakeTouched() { return std::exchange(touched_, {}); }
  // Members whose routes Set() has outdated.
  std::set<Handle> TakeUnannounced() { return std::exchange(unannounced_, {}); }

 private:
  void OnQueued(const routing::Subscriber& member, const session::Session& session, State as);
  bool FindBacklog(std::string_view group) const;
  Holder& HolderOf(Handle member, const session::Session& session);
  std::string_view GroupOf(Handle member) const;
  void Enter(Handle member, State state);

  Alarm& alarm_;
  absl::node_hash_map<Handle, Holder> holders_;
  Groups groups_;
  Departures departures_;
  std::set<std::string> touched_;
  std::set<Handle> unannounced_;
};

}  // namespace skein::shard::groups
