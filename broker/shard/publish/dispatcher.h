// All that is published on a shard: by clients, wills, operators and the broker itself.
//
// Purpose: retains a message, gives it to this shard's subscribers (Fanout) and sends it to those
// of others (Forwarder), and says what its acknowledgement has to wait for. A message that cannot
// be promised to everybody who has subscribed is refused before anybody is given it. Thread:
// confined to the shard. Limits: those of the parts.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/groups/paused_groups.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/publish/forwarder.h"
#include "broker/shard/receipts/receipts.h"
#include "broker/shard/retained/retained.h"

namespace skein::shard::publish {

class Dispatcher
    : private Uses<Env, ClusterMap, Journal, Postbox, SubscriptionTable, Quota, Tracing> {
 public:
  Dispatcher(Uses uses, Fanout* fanout, Forwarder* forwarder, AckTracker* tracker,
             receipts::Receipts* receipts, retained::Retained* retained,
             groups::PausedGroups* paused, schedule::Schedule* schedule)
      : Uses(uses),
        fanout_(*fanout),
        forwarder_(*forwarder),
        tracker_(*tracker),
        receipts_(*receipts),
        retained_(*retained),
        paused_(*paused),
        schedule_(*schedule),
        dedup_salt_(env_.ports.random()) {}

  struct Options {
    DedupId dedup = {};
    PublicationId number = kNoPublication;  // if it is open already
    bool node_only = false;                 // not for subscribers on other nodes
    bool anyhow = false;  // nobody can be told of a refusal: whoever can have it gets it
    // Of a will. It is retained as of this time, even on a full disk.
    TimeMs retain_at = 0;
    NodeNumber client_owner = kNoNode;  // from EdgeRouter: the node of the publisher's session
    // The partition that stores the publisher's retained will, if that has the message's topic.
    session::PartitionId will_partition = kNoPartition;
    bool from_store = false;  // it is removed there in a later commit, so a crash may repeat it

    // It is refused, and not counted, unless all its destinations can take it now.
    bool at_edge() const { return client_owner != kNoNode; }
  };
  struct Outcome {
    bool matched = false;        // somebody, here or elsewhere, wants it
    bool retained_full = false;  // it asked to be retained and there is no room
    bool refused = false;        // nobody has been given it
  };
  // gate: what an acknowledgement has to wait for; null if nobody waits, as at QoS 0.
  Outcome Publish(const mqtt::MessagePtr& message, Gate* gate, const Options& options);
  Outcome Publish(const mqtt::MessagePtr& message, Gate* gate) {
    return Publish(message, gate, Options());
  }
  // For whoever is no client: done is called once, when the message is safe with all who are to
  // have it, or refused; maybe before the call returns.
  Outcome Publish(const mqtt::MessagePtr& message, const Options& options,
                  std::function<void(bool refused)> done);

  // Returns true if a client or a queue wants the message that Publish() has just taken.
  // Connectors, rules and streams only observe it. Of a scheduled message that is not known yet,
  // so it counts as wanted.
  bool FindsReceiver(const Outcome& outcome, const mqtt::Message& message);
  // A caller by HTTP asks whether a device gets its message. To a device, a connector is a
  // subscriber.
  bool IsWanted(const Outcome& outcome, const mqtt::Message& message, bool http) {
    return http ? FindsReceiver(outcome, message) : outcome.matched;
  }

  struct RoomVerdict {
    std::optional<FullQueue> refused;
    bool nearly_full = false;  // the client should be throttled
  };
  // To be asked before Publish() while Quota::tight. It counts nothing.
  // own: a session of this shard whose queue does not count, or null.
  RoomVerdict JudgeRoom(std::string_view topic, Qos qos, uint64_t cost,
                        const session::Session* own = nullptr);
  // Returns true if there is a refusal, and counts it.
  bool CountRefusal(const RoomVerdict& room);
  bool LacksRoomFor(const mqtt::Message& message) {
    return quota_.tight && CountRefusal(JudgeRoom(message.topic(), message.qos(), message.cost()));
  }

  // Gives one message to a member of a shared group, wherever it is; done as above. False: the
  // group has no members, and done is not called.
  bool GiveToGroup(const mqtt::MessagePtr& message, const DedupId& dedup, std::string_view group,
                   std::function<void(bool refused)> done);
  bool HasMembers(std::string_view group) const;
  // Sends what has waited for the end of a group's pause.
  void ResumeGroups();

  // Retains a message that is delivered to nobody. False: there is no room.
  bool Retain(const mqtt::MessagePtr& message, Gate* gate) {
    return retained_.Store(message, gate);
  }

  // Names a QoS 2 message that nobody but us sends.
  uint64_t NewDedupId() { return (dedup_salt_ += 0x9E3779B97F4A7C15) | 1; }

  // Finding out who gets a message to the topic takes more than limits.max_match_steps: somebody
  // has made wildcard filters for that. To be asked before Publish().
  bool ExceedsMatchSteps(std::string_view topic);
  // The same, and counted.
  bool CostsTooMuch(std::string_view topic);

 private:
  // A message on its way through the stages of PublishEverywhere().
  struct Passage {
    const mqtt::MessagePtr& message;
    const Options& options;
    Forwarder::Plan& plan;
    Gate* gate = nullptr;
    PublicationId number = kNoPublication;
    bool sliced = false;  // see Fanout::Match()
    Outcome outcome = {};
    std::optional<Gate> unanswered =
        {};  // of QoS 0 that is held behind older messages, or is queued
  };

  // Of the fullest queue, on any shard or node, that a message with QoS 1 or 2 would have to enter.
  routing::Fullness FullnessFor(std::string_view topic, uint64_t cost, const session::Session* own);
  Outcome Refuse(const mqtt::Message& message, DropReason reason, Gate* gate);
  // Publish() for a message that one of its checks could concern. Most need only Route().
  Outcome PublishWithChecks(const mqtt::MessagePtr& message, Gate* gate, const Options& options);
  Outcome Route(const mqtt::MessagePtr& message, Gate* gate, const Options& options) {
    return cluster_.has_others() ? PublishEverywhere(message, gate, options)
                                 : PublishHere(message, gate, options);
  }
  Outcome PublishWithIdentity(const mqtt::Message& message, Gate* gate, const Options& options);
  // Takes it to the partition in which it waits.
  Outcome PublishEnvelope(const mqtt::MessagePtr& envelope, Gate* gate, const Options& options);
  Outcome PublishHere(const mqtt::MessagePtr& message, Gate* gate, const Options& options);
  // Its part after the match, where a group's copy may have to wait, or has waited before a crash.
  bool DeliverBesidePause(Publication* publication, const Options& options, bool sliced);
  // False: no member can have it.
  bool SendToGroup(const groups::PausedGroups::Held& held, std::string_view group, Gate* gate);
  Outcome PublishEverywhere(const mqtt::MessagePtr& message, Gate* gate, const Options& options);
  // Its stages.
  void RetainEverywhere(Passage* passage);
  void SendToOthers(Passage* passage);
  void DeliverHere(Passage* passage);
  // Returns true if QoS 0 can be followed to its queues like QoS 1, so that a partition that moves
  // loses none. Reports the loss if the message would have to wait and cannot.
  bool FollowsQos0(const Forwarder::Plan& plan, const mqtt::Message& message);
  // PublishEverywhere() for a QoS 1 message that gets receipts.
  Outcome PublishOnce(const mqtt::MessagePtr& message, Gate* gate, Options options);
  void IssueNoSubscriber(const mqtt::MessagePtr& message, Gate* gate, const Options& options);
  void TraceMatched(const mqtt::Message& message, const Forwarder::Plan* plan);
  void TraceDropped(const mqtt::Message& message, DropReason reason);

  Fanout& fanout_;
  Forwarder& forwarder_;
  AckTracker& tracker_;
  receipts::Receipts& receipts_;
  retained::Retained& retained_;
  groups::PausedGroups& paused_;
  schedule::Schedule& schedule_;
  uint64_t dedup_salt_;
};

}  // namespace skein::shard::publish
