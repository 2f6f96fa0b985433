// A publish on its way to other shards, neither lost nor doubled.
//
// Purpose: sends a message to the shards, partitions and shared groups that Planner has found,
// and sees to what cannot be delivered now: a partition that moves, an owner that is gone, a link
// that broke before the answer came. Such a part waits in memory, then on the disk, and goes to
// whoever owns the partition next, before anything newer. Thread: confined to the shard. Limits:
// those of HoldQueue and HintQueue.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/acks/doubtful_acks.h"
#include "broker/shard/acks/hold_queue.h"
#include "broker/shard/groups/paused_groups.h"
#include "broker/shard/groups/share_picker.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/publish/hint_queue.h"
#include "broker/shard/publish/job_search.h"
#include "broker/shard/publish/planner.h"
#include "broker/shard/receipts/receipts.h"
#include "broker/shard/retained/retained.h"
#include "broker/shard/schedule/schedule.h"

namespace skein::shard::publish {

class Forwarder final : public Module, private Uses<Env, ClusterMap, Journal, Postbox, Tracing> {
 public:
  Forwarder(Uses uses, Fanout* fanout, AckTracker* tracker, HoldQueue* hold, HintQueue* hints,
            DedupWindow* window, JobSearch* search, groups::SharePicker* picker,
            receipts::Receipts* receipts, retained::Retained* retained, DoubtfulAcks* doubtful,
            groups::PausedGroups* paused, schedule::Schedule* schedule)
      : Uses(uses),
        fanout_(*fanout),
        tracker_(*tracker),
        hold_(*hold),
        hints_(*hints),
        window_(*window),
        search_(*search),
        picker_(*picker),
        receipts_(*receipts),
        retained_(*retained),
        doubtful_(*doubtful),
        schedule_(*schedule),
        planner_(*this, fanout, hold, hints, picker, paused) {}

  using Part = Planner::Part;
  using Plan = Planner::Plan;
  Planner& planner() { return planner_; }

  // The other nodes have had their time to tell their routes.
  void Begin() {
    begun_ = true;
    CheckUnrouted();
  }
  // What still waits for a partition may end with this process.
  void BeginStop();
  bool begun() const { return begun_; }
  // Half of the room is left to messages that are acknowledged.
  bool MayHoldQos0(const Plan& plan) const {
    return hints_.HasRoom(env_.limits.max_outbox_bytes / 2, hold_.bytes()) ||
           planner_.MayWaitWithoutOutbox(plan, env_.PartOf(env_.limits.max_held_bytes) / 2);
  }
  // No Receive Maximum bounds the QoS 0 messages whose answers are awaited, so this function does.
  bool MayAwaitQos0() const;
  // Sends the parts of others, and holds what has to wait; the gate, for what goes to the disk at
  // once. number: the publication that they answer for; none: nobody waits, and what would have to
  // is dropped.
  void Send(const Plan& plan, const mqtt::MessagePtr& message, const DedupId& dedup,
            PublicationId number, Gate* gate);
  // Sends it to a member of a shared group that is not on a shard of the trail. False: there is
  // none.
  bool SendToGroup(const mqtt::MessagePtr& message, const DedupId& dedup, PublicationId number,
                   std::string_view group, GroupTrail trail);

  // The same when no member here can have it, or when somebody may have it already: then all who
  // can be reached are asked first, one after the other.
  bool PassToGroup(const mqtt::MessagePtr& message, const DedupId& dedup, PublicationId number,
                   std::string_view group, GroupTrail trail);

  // A publish that another shard matched to this one.
  void OnMail(ShardAddress from, ForwardedPublish mail);
  // Nobody knows whether what its shards have not answered is safe.
  void OnPeerDown(NodeNumber peer) override;
  // Sends what was held and can go, and puts on the disk what has waited for too long; then what is
  // on the disk and can go. True: more can go at once.
  bool OnTurn() override {
    return (!hold_.empty() || !hints_.empty() || !cluster_.routes_missing().empty()) &&
           RunWaiting();
  }

  DoubtfulAcks& doubtful() { return doubtful_; }

 private:
  session::Lsn KeepUnrouted(const Plan& plan, const mqtt::MessagePtr& message, uint64_t dedup_id);
  // Decides ClusterMap::keeps_unrouted().
  void CheckUnrouted();
  void SendGroupPart(ShardAddress to, std::string_view group, const mqtt::MessagePtr& message,
                     const DedupId& dedup, PublicationId number, GroupTrail trail) {
    SendPart({to, {}, {std::string(group)}}, message, dedup, number,
             trail.empty() ? nullptr : &trail);
  }
  void SendPart(const Part& part, const mqtt::MessagePtr& message, const DedupId& dedup,
                PublicationId number, GroupTrail* trail = nullptr);
  // For a group that has ended because its queue has got another `from`. Else it does nothing.
  void SendToSuccessor(const mqtt::MessagePtr& message, uint64_t dedup_id, PublicationId number,
                       std::string_view group);
  void AskToReturnJob(ForwardedPublish* mail);
  // Takes out of its scope what this shard does not serve, or not before something that comes
  // again.
  PartitionSet TakeUnserved(ShardAddress from, ForwardedPublish* mail);
  void OnEnvelope(const Asker& asker, ForwardedPublish* mail);
  // Sends on what is for groups that no member here can have; the opener's answer of what it
  // returns stands for this shard's own part. `unserved` goes back to the asker with the answer.
  Asker PassOn(ForwardedPublish* mail, const Asker& asker, const PartitionSet& unserved);
  bool RunWaiting();
  void RunHeld();
  // What of an entry can go, goes. late: partitions whose messages go to the disk now.
  void RunEntry(PublicationId number, HoldQueue::Entry* entry, const PartitionSet& late);
  PartitionSet LatePartitions() const;
  void SendHint(const HintQueue::Hint& hint);
  // Plans it for those that match in the partitions of its pass.
  void RouteHint(const HintQueue::Hint& hint);
  // Sends all parts of Planner::plan(), that for this shard, too.
  void SendPlanned(const mqtt::MessagePtr& message, const DedupId& dedup, PublicationId number);

  Fanout& fanout_;
  AckTracker& tracker_;
  HoldQueue& hold_;
  HintQueue& hints_;
  DedupWindow& window_;
  JobSearch& search_;
  groups::SharePicker& picker_;
  receipts::Receipts& receipts_;
  retained::Retained& retained_;
  DoubtfulAcks& doubtful_;
  schedule::Schedule& schedule_;
  Planner planner_;
  routing::RouteTable::Matches matches_;
  uint64_t seen_version_ = 0;  // ClusterMap::version() when what is held was looked at
  TimeMs look_at_ = 0;         // when that is due whatever the map says
  bool begun_ = false;
};

}  // namespace skein::shard::publish
