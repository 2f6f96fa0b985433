// Holds a retained message's acknowledgement until enough disks have synced the message.
//
// Purpose: a peer answers a retained publish as soon as it has applied it. Behind a turn's
// publishes this shard asks each peer for a sync, which RetainedFeed answers. The first answers
// count, this node's own among them. A status waits for the disks of its will in any case, so a
// round of statuses asks no others. Thread: confined to the shard. Limits: a round lasts only as
// long as one of its publications. Source of the rules: docs/adr/0058.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/acks/doubtful_acks.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/retained_feed.h"

namespace skein::shard::retained {

class RetainedQuorum final : public Module, private Uses<Env, ClusterMap, Journal, Postbox> {
 public:
  RetainedQuorum(Uses uses, publish::AckTracker* tracker, publish::DoubtfulAcks* doubtful,
                 RetainedFeed* feed)
      : Uses(uses), tracker_(*tracker), doubtful_(*doubtful), feed_(*feed) {}

  // Makes the publication wait. Its message has been appended here, and is sent to the peers in
  // this turn. will_partition: all in-sync copies of it have to be among the disks; or
  // kNoPartition.
  void Await(PublicationId number, session::PartitionId will_partition);
  // Returns true if a message would be on too few disks without the peers that start.
  bool NeedsStartingDisks() const;
  // This node may leave for good, so its disk counts no longer. NodeProgress::peers_synced tells
  // when the peers have synced all that they have applied. May be called again.
  void BeginLeave();

  void OnMail(ShardAddress from, const RetainedSynced& answer);
  void OnPeerUp(NodeNumber peer) override { OnPeerDown(peer); }
  void OnPeerDown(NodeNumber peer) override;
  bool OnDurable(session::Lsn /*durable*/) override { return busy_ && Run(); }

 private:
  struct Waiter {
    PublicationId number = kNoPublication;
    session::PartitionId will_partition = kNoPartition;
  };
  // The publications of one turn.
  struct Round {
    std::vector<Waiter> waiters;
    std::vector<ShardAddress> awaited;
    std::vector<ShardAddress> synced;
    std::vector<ShardAddress> spare;     // not asked, because the others have to sync anyway
    session::Lsn lsn = session::kNoLsn;  // of this node's last record for it
    bool needs_all = false;
  };

  // Returns true if another round has begun meanwhile.
  bool Run();
  Round MakeRound() const;
  void Ask(Round round);
  void AskForOpenRound();
  bool KeepsWillOf(const Round& round, ShardAddress shard) const;
  // Returns true if the disks that store the waiters' wills are enough by themselves.
  bool NeedsNoSpare(const Round& round) const;
  void AskSpare(uint64_t number, Round* round);
  void Release(uint64_t number);
  bool HasEnoughDisks(const Round& round) const;
  bool CoversSites(const std::vector<ShardAddress>& some,
                   const std::vector<ShardAddress>& all) const;
  // Counts different zones or machines, but no more than disks_.
  size_t CountSites(const std::vector<ShardAddress>& shards, std::string Site::*name) const;

  publish::AckTracker& tracker_;
  publish::DoubtfulAcks& doubtful_;
  RetainedFeed& feed_;
  const size_t disks_ = std::max({2U, env_.options.copies, env_.options.min_copies});
  bool busy_ = false;                 // there may be a round
  std::optional<Round> open_;         // the peers have not been asked yet
  std::map<uint64_t, Round> rounds_;  // by number
  uint64_t last_number_ = 0;
  uint64_t synced_here_ = 0;  // the last round that this node's disk has answered
};

}  // namespace skein::shard::retained
