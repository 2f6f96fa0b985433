// Where a publish has to go.
//
// Purpose: matches a message against the routes, and says which shards get it now and for which
// partitions and groups it has to wait. Forwarder carries the plan out. Thread: confined to the
// shard. Limits: one plan at a time.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "broker/shard/acks/hold_queue.h"
#include "broker/shard/groups/paused_groups.h"
#include "broker/shard/groups/share_picker.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/publish/hint_queue.h"

namespace skein::shard::publish {

class Planner : private Uses<Env, ClusterMap, Journal> {
 public:
  Planner(Uses uses, Fanout* fanout, const HoldQueue* hold, const HintQueue* hints,
          groups::SharePicker* picker, groups::PausedGroups* paused)
      : Uses(uses),
        fanout_(*fanout),
        hold_(*hold),
        hints_(*hints),
        picker_(*picker),
        paused_(*paused) {}

  // Where a message has to go.
  struct Part {
    ShardAddress to;
    DeliveryScope scope;
    std::vector<std::string> groups;
    TimeMs retained_at = 0;  // see ForwardedPublish
    bool awaited = true;     // false: a node that starts only retains it
  };
  struct Plan {
    std::vector<Part> parts;  // of other shards
    Part here;
    bool all_here = true;  // this shard's subscribers may all have it now
    // Durable sessions of these, and a member of these groups, have to wait.
    PartitionSet held;
    std::vector<HoldQueue::Group> held_groups;
    PartitionSet skipped;  // not served, and QoS 0 does not wait for them

    bool starved = false;       // a partition with subscribers has too few copies
    bool unrouted = false;      // it is kept for ClusterMap::routes_missing()
    bool queues_qos0 = false;   // a destination may queue a QoS 0 message
    bool only_streams = false;  // it leaves for no subscriber

    // Resets what MakePlan() sets; `parts` keeps its memory.
    void Clear() {
      parts.clear();
      here.scope.all = here.scope.transient = false;
      here.scope.partitions.Clear();
      here.groups.clear();
      all_here = true;
      held.Clear();
      held_groups.clear();
      skipped.Clear();
      starved = unrouted = queues_qos0 = only_streams = false;
    }
    bool leaves() const { return !parts.empty() || waits() || unrouted; }
    bool waits() const { return !held.empty() || !held_groups.empty(); }
  };
  // node_only: not to other nodes. Holds until the next call.
  Plan& MakePlan(const mqtt::Message& message, bool node_only);
  // The same for an envelope, which goes to one partition whatever the routes say.
  Plan& PlanEnvelope(session::PartitionId partition, const mqtt::Message& envelope);
  // Why the publisher cannot be promised what the plan says; nothing: it can.
  std::optional<DropReason> WhyNoPromise(const Plan& plan, const mqtt::Message& message) const;
  // A shard that serves no partition has no outbox, as on a node that has just started. It holds
  // a message of so many bytes through a move or a failover, but not for an offline partition.
  bool MayWaitWithoutOutbox(const Plan& plan, uint64_t bytes) const;
  // No part of the plan has to wait for an owner or for a slow link.
  bool LeavesAtOnce(const Plan& plan) const;
  // Every peer is to retain it, as this node has at that time. needs_skipped: the peers that start
  // have to answer, too.
  void PlanRetained(TimeMs retained_at, bool needs_skipped) {
    for (const ShardAddress partner : cluster_.partners()) {
      Part& part = PartFor(partner);
      part.awaited = !cluster_.other(partner).skipped || needs_skipped || !part.scope.empty() ||
                     !part.groups.empty();
    }
    // Whichever shard there comes first: no replay may give the older value behind this one.
    for (Part& part : plan_.parts) {
      if (part.to.node() != cluster_.self().node()) part.retained_at = retained_at;
    }
  }

  // --- for a plan that the caller makes itself
  Plan& plan() { return plan_; }
  Part& PartFor(ShardAddress to);
  // Plans a job for the ordered queue in that partition. Another shard gets it as a part of its
  // own.
  void PlanQueue(session::PartitionId partition, std::string_view group);
  // The partitions of the streams that keep a message. Every node knows them without routes.
  PartitionSet StreamsOf(const mqtt::Message& message) const;
  // True if the message is held while the partition is not served.
  bool WaitsFor(session::PartitionId partition, const mqtt::Message& message) const {
    return message.qos() != Qos::kAtMostOnce || cluster_.queuing_qos0().Has(partition);
  }

 private:
  void PlanPartition(session::PartitionId partition, const mqtt::Message& message);
  void PlanGroup(const routing::RouteTable::SharedRoute& route, const mqtt::Message& message);
  void PlanUnservedQueues(const mqtt::Message& message);
  void PlanUnrouted();
  void PlanStreams(const mqtt::Message& message, bool node_only);

  Fanout& fanout_;
  const HoldQueue& hold_;
  const HintQueue& hints_;
  groups::SharePicker& picker_;
  groups::PausedGroups& paused_;
  Plan plan_;
  routing::RouteTable::Matches matches_;
};

}  // namespace skein::shard::publish
