// Which members of a shared group can take a job, and which groups keep their jobs on disk.
//
// Purpose: the terms of docs/adr/0024, for delivery and for `explain`. A job is a group's message
// with QoS 1 or 2, and a worker is a member with QoS 1 or 2. A group is stored if one of its
// workers is durable. Only workers get the jobs of a stored group, until it is deserted: it has no
// declared queue, and no worker has been connected for qos0_after. Then its connected members with
// QoS 0 get the new jobs. Thread: confined to the shard.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/algorithm/container.h"
#include "absl/container/flat_hash_map.h"
#include "broker/shard/groups/job_window.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/delivery_policy.h"

namespace skein::shard::groups {

// A worker lags when it has had no room for so long.
inline constexpr TimeMs kLagMs = 100;

inline constexpr std::string_view kDesertedText =
    "no member with QoS 1 or 2 has been connected for shared_subscriptions.qos0_after, so members "
    "with QoS 0 get the new jobs, which are not stored";

inline bool IsWorker(const routing::Subscriber& member) {
  return member.qos() != Qos::kAtMostOnce;
}

// Returns true if `fits` accepts all filters of the session. A worker with another subscription
// does not inherit its queue's protection from quotas, or any client could.
template <class Fits>
bool WorksOnlyFor(const SubscriptionTable& subscriptions, const session::Session& session,
                  Fits fits) {
  return session.shares && !session.subscriptions.empty() &&
         absl::c_all_of(session.subscriptions,
                        [&](const auto& each) { return fits(subscriptions.text(each.first)); });
}

class Workers : private Uses<Env, ClusterMap, ConnectionTable, SessionTable, SubscriptionTable> {
 public:
  explicit Workers(Uses uses) : Uses(uses) {}

  bool IsStored(const routing::SharedGroup& group);
  // Returns true if the group is deserted, and was so already at the time `at`.
  bool IsDeserted(const routing::SharedGroup& group, TimeMs at);
  bool IsDeserted(const routing::RouteTable::SharedRoute& route, TimeMs at) const;
  // Returns true if a connected member with QoS 0 takes a new job, so that it enters no queue.
  bool PassesQueues(std::string_view group);
  // Returns why the group's members with QoS 0 get no jobs; empty: they do get jobs.
  std::string WhyQos0Starves(const routing::SharedGroup& group);

  // Returns true if a job would be sent to the member at once.
  bool IsReady(const session::Session& member) const {
    const Connection* const connection = publish::ServingConnection(connections_, member);
    return connection != nullptr && publish::HasRoom(*connection, env_.limits) &&
           member.SendsAtOnce(connection->send_window(), env_.limits);
  }
  // The same for one job, which also has to fit its declared queue's window.
  bool IsReadyFor(const session::Session& member, std::string_view group,
                  const mqtt::Message& job) const {
    return IsReady(member) && FitsJobWindow(env_, member, group, job);
  }
  // Returns how many jobs of the group would be sent to the member at once.
  uint32_t RoomOf(const session::Session& member, std::string_view group) const;
  // Returns true if the member has acknowledged a message within kLagMs.
  bool IsAcknowledging(const session::Session& member) const;
  // Returns true if one more job may wait with the connected member. With a declared queue, that is
  // only for a short burst: the queue's bounds do not see such a job.
  bool MayBuffer(const session::Session& member, std::string_view group) const;

  // The worker gets no job of any declared queue but a suspect, until this group holds back another
  // or none (0). That does not apply while it cannot take one. See JobNotice::hold_back.
  void HoldBack(const std::string& group, uint64_t token);
  bool IsHeldBack(const session::Session& worker) const {
    const auto is_it = [&worker](const auto& each) { return each.second == worker.token(); };
    return !held_back_.empty() && absl::c_any_of(held_back_, is_it) &&
           IsolationOf(env_, worker) != Isolation::kOutlasted;
  }

 private:
  bool HasWaitedOut(std::string_view group, TimeMs worker_seen_at, TimeMs at) const;

  std::map<std::string, uint64_t> held_back_;  // a session's token, by group
  // Of a single shard, which keeps no routes.
  absl::flat_hash_map<routing::FilterId, bool> stored_;
  uint64_t version_ = 0;  // of the subscriptions that stored_ describes
};

}  // namespace skein::shard::groups
