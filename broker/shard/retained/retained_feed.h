// Retained messages for the other nodes of the cluster.
//
// Purpose: every node holds all retained messages. A publish that is retained goes to all of them
// (Planner::PlanRetained), and its acknowledgement waits for some of their disks
// (RetainedQuorum). The receiver keeps what it knows better: see RetainedStore::Merge().
// AntiEntropy finds what a node has missed. Thread: confined to the shard. Limits: beyond
// Limits::max_waiting_bytes of unsynced records, a publish is answered only after its sync.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/outdated_topics.h"

namespace skein::shard::retained {

class RetainedFeed final : public Module, private Uses<Env, ClusterMap, Journal, Postbox> {
 public:
  RetainedFeed(Uses uses, OutdatedTopics* outdated) : Uses(uses), outdated_(*outdated) {
    if (cluster_.clustered()) env_.ports.retained->RememberExpired();
  }

  // What is retained, or removed, here without being published.
  void Announce(const mqtt::MessagePtr& message) {
    env_.ports.progress->recent_writes.Add(*message, {.published = false});
    mail_.PostToPeers(RetainedChange{.message = message, .announced = true});
  }
  // Call after Announce() if the message will not be published after all.
  void AnnounceAsMissed(const mqtt::MessagePtr& message) {
    ReportToSubscribers(message, /*lost=*/true);
    mail_.PostToPeers(RetainedChange{.message = message, .repair = true, .announced = true});
  }
  // Retains the message as written at its received_at(). Returns the number of the record that has
  // to be durable.
  session::Lsn Retain(const mqtt::MessagePtr& stamped);
  // The same for a peer's publish. Returns kNoLsn if the answer need not wait for the disk. Unless
  // the peer then asks for a sync, the record waits up to kGatherMs for others.
  static constexpr TimeMs kGatherMs = 100;
  session::Lsn RetainFrom(ShardAddress from, const ForwardedPublish& publish);
  // Call before and after a publish is retained here. See OutdatedTopics::OnSkipped() and
  // MayHaveRaced(). to_all_owners: their own stores may lack the value that is replaced.
  void ReportIfReplacing(const mqtt::MessagePtr& message, const DedupId& dedup,
                         bool to_all_owners = false);
  void ReportIfRaced(const mqtt::MessagePtr& message) {
    if (outdated_.MayHaveRaced(*message)) ReportMissed(message, /*lost=*/false);
  }
  // A publish that this node has retained, with the time under which it is kept.
  void NotePublished(const mqtt::Message& kept, RecentWrites::Source source = {}) {
    env_.ports.progress->recent_writes.Add(kept, source);
  }
  // These partitions were not served, and have missed a retained message for good. Their next
  // owners are told.
  void NoteSkipped(std::string_view topic, const PartitionSet& partitions);
  // From now on no record and no skipped topic waits.
  void BeginStop() {
    stopping_ = true;
    seen_version_ = 0;
    AppendGathered();
  }
  // See RetainedQuorum::BeginLeave().
  void SetLeaving() { leaving_ = true; }
  bool leaving() const { return leaving_; }

  // Call once a second. The first shard drops expired messages, a slice at a time.
  void Sweep();

  bool OnTurn() override {
    if (env_.now >= sweep_at_) Sweep();
    if (env_.now >= append_at_) AppendGathered();
    if (!skipped_.empty()) ReportSkipped();
    return false;
  }
  TimeMs NextWake() const override { return std::min(sweep_at_, append_at_); }
  bool OnDurable(session::Lsn /*durable*/) override {
    if (!syncs_.empty()) AnswerSyncs();
    return false;
  }
  void OnPeerUp(NodeNumber /*peer*/) override { links_changed_at_ = env_.now; }
  void OnPeerDown(NodeNumber peer) override;
  void OnPartitionLeft(session::PartitionId partition) override { left_at_[partition] = env_.now; }

  // What a peer says.
  void OnMail(ShardAddress from, const RetainedChange& change);
  void OnMail(ShardAddress from, const RetainedSync& sync);

 private:
  struct Sync {
    ShardAddress asker;
    session::Lsn lsn = session::kNoLsn;
    RetainedSynced answer;
  };

  void AnswerSyncs();
  void ReportSkipped();
  // It should have come by itself: long ago, and no link was down or broke since it was written.
  bool IsLate(const mqtt::Message& message) const;
  void Gather(const mqtt::MessagePtr& stamped);
  void AppendGathered();
  // Returns true if the store has taken it. The caller then appends its record.
  bool Merge(const mqtt::MessagePtr& message, bool repair);
  // Returns false if an outbox may have its publish for this node's sessions.
  bool IsLost(const mqtt::Message& missed) const {
    return env_.ports.placement != nullptr || missed.received_at() > started_at_;
  }
  // Tells the shards of this node that have subscribers, or may have had them at that time.
  void ReportMissed(const mqtt::MessagePtr& message, bool lost);
  // The same, and also tells the owners to come.
  void ReportToSubscribers(const mqtt::MessagePtr& message, bool lost);
  // Call after ReportMissed(). Tells the owners to come of the partitions that have subscribers.
  void ReportToNextOwners(std::string_view topic,
                          absl::FunctionRef<bool(session::PartitionId)> also_if_served);
  bool HasLinkJustFailed(NodeNumber peer) const;
  void NoteMissed(const mqtt::Message& message, bool lost);

  OutdatedTopics& outdated_;
  const TimeMs started_at_ = env_.now;
  routing::RouteTable::Matches matches_;
  std::set<std::pair<session::PartitionId, std::string>> skipped_;  // with the topics
  std::map<session::PartitionId, TimeMs> left_at_;  // when each last left this shard
  uint64_t seen_version_ = 0;                       // of the ClusterMap, at the last report
  TimeMs links_changed_at_ = 0;
  std::map<NodeNumber, TimeMs> link_failed_at_;
  TimeMs sweep_at_ = kNever;
  std::deque<Sync> syncs_;          // by lsn
  uint64_t refusals_ = 0;           // messages for which there was no room
  std::set<ShardAddress> refused_;  // these have sent such a message since their last RetainedSync
  std::vector<mqtt::MessagePtr> gathered_;  // merged, and without a record yet
  uint64_t gathered_bytes_ = 0;
  TimeMs append_at_ = kNever;
  bool stopping_ = false;
  bool leaving_ = false;
};

}  // namespace skein::shard::retained
