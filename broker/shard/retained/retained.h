// Retained messages: the entrance of this folder (docs/adr/0058).
//
// Purpose: owns the parts, and passes each event to those that it concerns.
//   RetainedWriter       stores what is published here
//   RetainedFeed         stores what the peers publish
//   RetainedQuorum       delays the acknowledgement until enough disks have the message
//   AntiEntropy          finds what a node has missed
//   RetainedReplay       sends the stored values to a new subscription
//   RetainedCorrections  sends the stored value to a subscriber that has an outdated one
// Thread: confined to the shard. Limits: those of the parts.
#pragma once

#include <algorithm>
#include <string_view>
#include <utility>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/acks/doubtful_acks.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/anti_entropy.h"
#include "broker/shard/retained/outlet.h"
#include "broker/shard/retained/retained_corrections.h"
#include "broker/shard/retained/retained_feed.h"
#include "broker/shard/retained/retained_quorum.h"
#include "broker/shard/retained/retained_replay.h"
#include "broker/shard/retained/retained_writer.h"

namespace skein::shard::retained {

class Retained final : public Module,
                       private Uses<Env, ClusterMap, Partitions, Journal, Postbox, ConnectionTable,
                                    SessionTable, SubscriptionTable, Tracing> {
 public:
  Retained(Uses uses, publish::AckTracker* tracker, publish::DoubtfulAcks* doubtful)
      : Uses(uses),
        tracker_(*tracker),
        writer_(uses),
        corrections_(uses),
        feed_(uses, &corrections_.missed()),
        quorum_(uses, tracker, doubtful, &feed_),
        anti_entropy_(uses),
        replay_(uses, &corrections_.outdated()) {}

  // --- writes

  // A message with the retain flag that is published on this shard.
  struct Publish {
    const mqtt::MessagePtr& message;
    Gate* gate = nullptr;  // what its acknowledgement waits for; null: nobody waits
    DedupId dedup = {};
    bool is_will = false;
    TimeMs retain_at = 0;  // not 0: it is retained as of this time, even on a full disk
    session::PartitionId will_partition = kNoPartition;  // see RetainedQuorum::Await()
    PartitionSet skipped = {};                           // see Planner::Plan
  };
  // Retains the message. Returns the time under which the peers are to store it, or 0 if there is
  // no room. If its acknowledgement has to wait for the peers' disks, opens *number if necessary.
  TimeMs OnPublish(const Publish& publish, PublicationId* number);
  // A part of such a publish from another shard. unserved: what was taken out of its scope. Returns
  // the record that the answer has to wait for.
  session::Lsn OnForwarded(ShardAddress from, const ForwardedPublish& part,
                           const PartitionSet& unserved);
  // Retains a message on all nodes, and delivers it to nobody. Returns false if there is no room.
  bool Store(const mqtt::MessagePtr& message, Gate* gate);
  // The same for a will that is published later, whatever room there is.
  void StoreWill(const mqtt::MessagePtr& will);
  // That will is not published after all.
  void OnWillWithheld(const mqtt::MessagePtr& will) { feed_.AnnounceAsMissed(will); }
  // Tells the peers what this node says about itself below $SYS.
  void Announce(const mqtt::MessagePtr& message) { feed_.Announce(message); }
  bool NeedsStartingDisks() const { return quorum_.NeedsStartingDisks(); }

  // --- deliveries of messages with the retain flag

  // Before and after a publish goes to this shard's subscribers.
  void OnDelivering(const Delivery& delivery) { corrections_.OnDelivering(delivery); }
  void OnDelivered(const mqtt::Message& message, const DeliveryScope* scope, const DedupId& dedup,
                   const PartitionSet& given) {
    corrections_.OnDelivered(message, scope, dedup, given);
  }
  // The session's queue or connection has not taken the message.
  void OnDropped(const mqtt::Message& message, const session::Session& session) {
    if (corrections_.outdated().IsAway(session))
      corrections_.outdated().OnAway(message.topic(), session);
  }
  // A QoS 1 message is sent again after a reconnect.
  void OnResent(const mqtt::Message& message, const session::Session& session) {
    corrections_.outdated().OnResent(message, session);
  }
  // The shard stops while the message waits for these partitions.
  void OnStranded(const mqtt::Message& message, const PartitionSet& partitions) {
    corrections_.missed().TellOwners(message.topic(), partitions);
  }
  // Sends this turn's corrections and replays. Returns true if more can be sent at once.
  bool Send(Outlet* outlet) {
    const bool more = corrections_.Send(outlet);
    return replay_.BeginTurn(outlet) || more;
  }

  // --- sessions

  RetainedReplay& replay() { return replay_; }
  void OnSubscribed(const session::Session& session, routing::SubscriptionHandle handle) {
    corrections_.known().OnSubscribed(session);
    corrections_.unfinished().OnSubscribed(session, handle);
  }
  // The same for a subscription that is loaded, or that the broker makes.
  void OnSubscriptionRestored(const session::Session& session) {
    corrections_.known().OnSubscribed(session);
  }
  // The session has a new connection, whose CONNACK may have to wait.
  void OnAttached(const session::Session& session) { corrections_.outdated().OnReturning(session); }
  // The session's client has its CONNACK.
  void OnResumed(const session::Session& session) {
    corrections_.outdated().OnBack(session);
    replay_.OnResumed(session);
  }
  // A durable session's connection has ended. orderly: by its client's DISCONNECT.
  void OnDisconnected(const session::Session& session, bool orderly) {
    corrections_.outdated().OnDisconnected(session, orderly);
  }
  // Returns true if a replay or a correction may still bring the session the topic's stored value.
  bool MaySend(std::string_view topic, const session::Session& session) const {
    return replay_.IsReplaying(session) || corrections_.IsPending(topic, session);
  }

  // --- partitions and the node

  // The partition is not served any more. If the hand-over fails, call OnHandOverFailed().
  void OnHandOver(session::PartitionId partition, NodeNumber target) {
    corrections_.failures().HandOver(partition, target);
  }
  void OnHandOverFailed(session::PartitionId partition) {
    corrections_.failures().Resume(partition);
  }
  // Call these before ClusterMap hears that the owner has been replaced, or is unreachable.
  void OnOwnerLost(session::PartitionId partition) {
    corrections_.failures().OnOwnerLost(partition);
  }
  void OnOwnerUnlinked(session::PartitionId partition) {
    corrections_.failures().OnOwnerUnlinked(partition);
  }
  // Call once a second.
  void Beat();
  void BeginLeave() { quorum_.BeginLeave(); }
  void BeginStop();
  bool idle() const { return corrections_.idle(); }

  // --- as a module. It comes before those that hand partitions over or send held publishes.

  // A module of its own, because it asks the peers after this turn's messages have been sent.
  RetainedQuorum& quorum() { return quorum_; }

  bool OnTurn() override {
    feed_.OnTurn();
    corrections_.missed().OnTurn();
    return anti_entropy_.OnTurn();
  }
  bool OnDurable(session::Lsn durable) override { return feed_.OnDurable(durable); }
  TimeMs NextWake() const override {
    return std::min({corrections_.NextWake(), feed_.NextWake(), anti_entropy_.NextWake()});
  }
  void OnStart() override { corrections_.failures().OnStart(); }
  void OnRecovered() override;
  void OnPeerUp(NodeNumber peer) override;
  void OnPeerDown(NodeNumber peer) override;
  void RestoreStoredEntry(session::PartitionId partition,
                          const session::StoredEntry& stored) override {
    corrections_.known().RestoreStoredEntry(partition, stored);
  }
  void OnPartitionLoaded(session::PartitionId partition) override {
    corrections_.failures().OnPartitionLoaded(partition);
  }
  bool DelaysHandover(session::PartitionId partition) override {
    return corrections_.failures().AwaitsReview(partition) ||
           anti_entropy_.DelaysHandover(partition);
  }
  void OnPartitionLeft(session::PartitionId partition) override {
    corrections_.OnPartitionLeft(partition);
  }
  void CheckEverything() const override { corrections_.CheckEverything(); }

  void OnMail(ShardAddress from, const RetainedChange& mail) { feed_.OnMail(from, mail); }
  void OnMail(ShardAddress from, const RetainedSync& mail) { feed_.OnMail(from, mail); }
  void OnMail(ShardAddress /*from*/, RetainedOwed mail) {
    corrections_.failures().OnMail(std::move(mail));
  }
  void OnMail(ShardAddress from, const RetainedDigestMail& mail) {
    anti_entropy_.OnMail(from, mail);
  }
  void OnMail(ShardAddress from, const RetainedQuestion& mail) { anti_entropy_.OnMail(from, mail); }
  void OnMail(ShardAddress from, const RetainedAnswer& mail) { anti_entropy_.OnMail(from, mail); }

 private:
  // Returns the message as it is stored, or null.
  mqtt::MessagePtr Write(const Publish& publish);

  publish::AckTracker& tracker_;
  RetainedWriter writer_;
  RetainedCorrections corrections_;
  RetainedFeed feed_;
  RetainedQuorum quorum_;
  AntiEntropy anti_entropy_;
  RetainedReplay replay_;
};

}  // namespace skein::shard::retained
