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
#include <set>
#include <vector>

#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/missed_writes.h"

namespace skein::shard::retained {

class RetainedFeed final : public Module, private Uses<Env, ClusterMap, Journal, Postbox> {
 public:
  RetainedFeed(Uses uses, MissedWrites* missed) : Uses(uses), missed_(*missed) {
    if (cluster_.clustered()) env_.ports.retained->RememberExpired();
  }

  // What is retained, or removed, here without being published.
  void Announce(const mqtt::MessagePtr& message) {
    env_.ports.progress->recent_writes.Add(*message, {.published = false});
    mail_.PostToPeers(RetainedChange{.message = message, .announced = true});
  }
  // Call after Announce() if the message will not be published after all.
  void AnnounceAsMissed(const mqtt::MessagePtr& message) {
    missed_.OnWithheld(message);
    mail_.PostToPeers(RetainedChange{.message = message, .repair = true, .announced = true});
  }
  // Retains the message as written at its received_at(). Returns the number of the record that has
  // to be durable.
  session::Lsn Retain(const mqtt::MessagePtr& stamped);
  // The same for a peer's publish. Returns kNoLsn if the answer need not wait for the disk. Unless
  // the peer then asks for a sync, the record waits up to kGatherMs for others.
  static constexpr TimeMs kGatherMs = 100;
  session::Lsn RetainFrom(ShardAddress from, const ForwardedPublish& publish);
  // A publish that this node has retained, with the time under which it is kept.
  void NotePublished(const mqtt::Message& kept, RecentWrites::Source source = {}) {
    env_.ports.progress->recent_writes.Add(kept, source);
  }
  // From now on no record waits.
  void BeginStop() {
    stopping_ = true;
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
    return false;
  }
  TimeMs NextWake() const override { return std::min(sweep_at_, append_at_); }
  bool OnDurable(session::Lsn /*durable*/) override {
    if (!syncs_.empty()) AnswerSyncs();
    return false;
  }
  void OnPeerUp(NodeNumber /*peer*/) override { links_changed_at_ = env_.now; }
  void OnPeerDown(NodeNumber peer) override;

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
  // It should have come by itself: long ago, and no link was down or broke since it was written.
  bool IsLate(const mqtt::Message& message) const;
  void Gather(const mqtt::MessagePtr& stamped);
  void AppendGathered();
  // Returns true if the store has taken it. The caller then appends its record.
  bool Merge(const mqtt::MessagePtr& message, bool repair);

  MissedWrites& missed_;
  TimeMs links_changed_at_ = 0;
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
