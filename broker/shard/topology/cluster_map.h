// Who is there, and who has which partition, as one shard knows it.
//
// Purpose: the other shards of this node and of its peers that can be reached, the members of the
// cluster, and for each partition its owner and whether a message can go there now. Only this class
// decides that; it sends nothing. Thread: confined to the shard. Limits: kMaxNodes nodes of
// kMaxShardsANode shards; without a cluster there are no partitions here, and all sessions are with
// the shard that partition modulo shards names.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "broker/routing/route_table.h"
#include "broker/session/store.h"
#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/options.h"
#include "broker/shard/topology/partition.h"
#include "broker/shard/topology/partition_set.h"
#include "broker/shard/topology/shard_address.h"

namespace skein::shard {

// What every shard knows of a partition, whoever owns it.
struct PartitionView {
  PartitionRow row;
  // The last row whose owner says on the present link that it serves the partition, which may be
  // heard before or after the row itself. This shard's own partitions have a Partition::State.
  PartitionRow served;
  PartitionRow claimed;   // the same, whether it serves it or not
  uint32_t servings = 0;  // how often an owner has said so: each time it has to hear all claims
  // What its durable sessions subscribe to is in the route table, though its owner may be offline.
  bool routes_known = false;

  // What this shard has on its way to its durable sessions:
  uint32_t unanswered = 0;  // publications that were sent
  uint32_t settling = 0;    // of these, those that went to an owner before this one
  uint32_t held = 0;        // publications that wait in memory, see HoldQueue
  bool hinted = false;      // there are some on the disk, see HintQueue
  uint64_t moved_at = 0;    // ClusterMap::moves() when it got its present owner
};

class ClusterMap {
 public:
  ClusterMap(const ShardOptions& options, Partitions* own);

  ShardAddress self() const { return {node_, shard_}; }
  bool clustered() const { return !partitions_.empty(); }
  // There are others who may have subscribers.
  bool has_others() const { return shards_ > 1 || clustered(); }

  // --- shards and nodes ---
  struct Other {
    bool up = false;
    bool retained_syncs = false;  // see LinkUp
    bool skipped = false;         // its node starts, and no acknowledgement waits for it
    bool routes_known = false;    // all that it had when its link came up
    bool resyncing = false;       // it tells its routes again
    uint64_t routes_told = 0;     // by it, as numbered there, to this shard
    uint64_t routes_applied = 0;  // of ours, by its node; see SetRoutesApplied()
    TimeMs stall_told_at = 0;     // see RelayCredit::stalled
    // Of these it was told that a publish was not served, and has not said that it knows it.
    PartitionSet stopped;
  };
  // Those that can be reached, in the order of their addresses.
  const std::vector<ShardAddress>& others() const { return others_; }
  // What a node has to know once is told to one of its shards: to this one's partner there. All
  // that can be reached, one a peer.
  const std::vector<ShardAddress>& partners() const { return partners_; }
  ShardAddress PartnerAt(NodeNumber peer) const {
    return {peer, static_cast<ShardId>(shard_ % ShardsOf(peer))};
  }
  // Whether this shard is the partner of that one, of a peer.
  bool IsPartnerOf(ShardAddress other) const { return other.shard() % shards_ == shard_; }
  // Needs an address that has been up.
  Other& other(ShardAddress address) { return table_[address.index()]; }
  const Other& other(ShardAddress address) const { return table_[address.index()]; }
  bool IsUp(ShardAddress address) const {
    return address.index() < table_.size() && table_[address.index()].up;
  }
  bool IsUp(NodeNumber node) const { return node == node_ || IsUp(ShardAddress(node, 0)); }
  // How many shards the node has; 0: it was never seen.
  ShardId ShardsOf(NodeNumber node) const {
    if (node == node_) return shards_;
    return node < shards_of_.size() ? shards_of_[node] : ShardId{0};
  }
  void PeerUp(NodeNumber node, ShardId shards);
  void PeerDown(NodeNumber node);
  // For a peer that is up, and whose link has LinkUp::retained_syncs.
  void SetRetainedSyncs(NodeNumber node, Site site);
  // Needs this node or such a peer.
  const Site& SiteOf(NodeNumber node) const { return sites_.at(node); }
  // See routes::Enlistment: this shard skips a peer, or no longer; and no peer skips this node.
  void SetSkipped(NodeNumber node, bool skipped);
  void SetEnlisted() { enlisted_ = true; }
  bool enlisted() const { return enlisted_; }
  // Subscriptions may have been acknowledged without this node. Only an owner that serves its
  // partition has told all of them since.
  void DoubtUnservedRoutes();
  // All routes of a shard's transient sessions are known, and those of some partitions.
  void SetRoutesKnown(ShardAddress address, const PartitionSet& partitions);

  // It does not take what is sent to it as fast as it is published: those who publish to it wait.
  void SetSlow(NodeNumber node, bool slow) {
    if (slow_.size() <= node) slow_.resize(node + size_t{1});
    slow_[node] = slow;
  }
  bool IsSlow(NodeNumber node) const { return node < slow_.size() && slow_[node]; }

  // The cluster's state does not count it as a member, whether it is linked or not.
  void SetRefused(NodeNumber node, bool refused);
  bool IsEvicted(NodeNumber node) const { return refused_.contains(node); }
  const absl::flat_hash_set<NodeNumber>& evicted() const { return refused_; }
  // It has said that it stops or leaves, and may still be draining.
  void SetAnnouncedStop(NodeNumber node, bool planned);
  bool HasAnnouncedStop(NodeNumber node) const { return planned_stops_.contains(node); }
  // It is no member because it was stopped on purpose.
  bool HasStoppedAsPlanned(NodeNumber node) const {
    return HasAnnouncedStop(node) && IsEvicted(node);
  }
  // It is not there, and will not be back in a moment.
  bool IsGone(NodeNumber node) const {
    return !IsUp(node) && (refused_.contains(node) ||
                           std::find(members_.begin(), members_.end(), node) == members_.end());
  }

  // Who belongs to the cluster and lives, as the coordinator has it. From now on, what needs
  // everybody waits also for those that cannot be reached. some_away: see MembersChanged.
  void SetMembers(std::vector<NodeNumber> members, bool some_away);
  // Whether the others count on this node, and until when at least.
  void SetLease(bool counted, TimeMs until, TimeMs confirmed_until = kNever);
  bool counted() const { return counted_; }
  TimeMs confirmed_until() const { return counted_ ? confirmed_until_ : 0; }
  void SetExcused(std::vector<NodeNumber> excused);
  // Nobody knows yet whether this node or an unlinked peer is out. The other one's transient
  // subscribers miss what is published meanwhile, so its acknowledgement waits.
  bool InDoubt(TimeMs now) const { return counted_ && (any_unlinked_ || now >= confirmed_until_); }
  const std::vector<NodeNumber>& members() const { return members_; }
  bool AllMembersUp() const;
  bool AllNodesUp() const { return !some_away_ && AllMembersUp(); }
  // Every member is there with all of its routes.
  bool Joined() const;
  // A whole table is arriving at this shard.
  bool AwaitsTables() const;
  // The others count on this node, and it knows the routes of all partitions whose owners are up.
  bool Settled() const;
  // The number of this shard's last RouteChange.
  uint64_t route_sequence() const { return route_sequence_; }
  uint64_t NextRouteSequence() { return ++route_sequence_; }
  // All peers that are not skipped have applied this shard's route changes up to `sequence`, and
  // all of their shards know it.
  bool RoutesApplied(uint64_t sequence);
  void SetRoutesApplied(ShardAddress by, uint64_t sequence) {
    const uint64_t before = std::exchange(other(by).routes_applied, sequence);
    if (by == PartnerAt(by.node())) {
      applied_changed_ = true;
    } else if (before == 0 && !other(by).skipped) {
      --unaware_;
    }
  }
  // What is published can be promised to everybody who has subscribed: the cluster counts on us,
  // and we know who has, or keep it for the partitions of which we do not. Without a lease each
  // member must have told that on its present link.
  bool MayPromise(TimeMs now) const {
    return (now < counted_until_ || (unserved_.empty() ? AllMembersUp() : Joined())) &&
           (routes_missing_.empty() || keeps_unrouted_);
  }
  // The same, and no subscriber is unknown.
  bool KnowsAllRoutes(TimeMs now) const {
    return enlisted_ && MayPromise(now) && routes_missing_.empty();
  }
  // Partitions that have been offline since this node joined: any message may be for them.
  const PartitionSet& routes_missing() const { return routes_missing_; }
  // Every message is kept for those, see HintQueue. It ends when the node has to join again.
  bool keeps_unrouted() const { return keeps_unrouted_; }
  void SetKeepsUnrouted(bool keeps) { keeps_unrouted_ = keeps; }

  // --- partitions ---
  size_t partitions() const { return partitions_.size(); }
  PartitionView& partition(session::PartitionId id) { return partitions_[id]; }
  const PartitionView& partition(session::PartitionId id) const { return partitions_[id]; }
  NodeNumber OwnerOf(session::PartitionId id) const {
    return clustered() ? partitions_[id].row.node : node_;
  }
  // This node owns it; this shard does.
  bool IsMine(session::PartitionId id) const { return OwnerOf(id) == node_; }
  bool IsHere(session::PartitionId id) const { return id % shards_ == shard_ && IsMine(id); }
  bool IsOwnerUp(session::PartitionId id) const {
    return OwnerOf(id) != kNoNode && IsUp(OwnerOf(id));
  }
  // The node is its owner, or has a copy that is in sync.
  bool IsInSync(session::PartitionId id, NodeNumber node) const;
  void SetCopies(session::PartitionId id, const replication::Row& row) {
    if (id < rows_.size() && row.epoch >= rows_[id].epoch) rows_[id] = row;
  }
  // The shard that this node has for it, whoever owns it.
  bool IsOurPart(session::PartitionId id) const { return id % shards_ == shard_; }
  // None: it has no owner, or one that was never seen.
  ShardAddress OwnerShard(session::PartitionId id) const;
  // The same if that node were the owner.
  ShardAddress ShardAt(NodeNumber node, session::PartitionId id) const;
  // Its owner can be reached, and serves it.
  bool IsServed(session::PartitionId id) const;
  // This shard serves it.
  bool IsServedHere(session::PartitionId id) const { return own_[id].Is(Partition::kServing); }
  // This shard serves it, or its owner has said that it does. Needs clustered().
  bool IsSaidToBeServed(session::PartitionId id) const {
    const PartitionView& view = partitions_[id];
    return (view.row.node != kNoNode && view.served == view.row) || IsServedHere(id);
  }
  bool ServesAnyHere() const;
  // What is done to the session now is not lost: it is transient, or its partition is served here.
  bool Serves(const session::SessionKey& key) const {
    return key.number == 0 || IsServedHere(key.partition);
  }
  // Its owner is there and has not begun to serve it, or is about to hand it over.
  bool IsMoving(session::PartitionId id) const;
  // Its owner or an in-sync copy can be reached, so it is served or soon will be.
  bool HasReachableCopy(session::PartitionId id) const;
  // A new publication can go there at once; all before it have.
  bool IsOpen(session::PartitionId id) const {
    const PartitionView& partition = partitions_[id];
    return partition.held == 0 && !partition.hinted && TakesHeld(id);
  }
  // What was held for it can go there.
  bool TakesHeld(session::PartitionId id) const {
    return partitions_[id].settling == 0 && IsServed(id);
  }

  // Those for which nothing can be promised now, see PlacedRow::starved.
  const PartitionSet& starved() const { return starved_; }
  void SetStarved(session::PartitionId id, bool starved) { starved_.Set(id, starved); }
  // Partitions that may have a session with queue_qos0, by this node's rules.
  const PartitionSet& queuing_qos0() const { return queuing_qos0_; }
  void SetQueuingQos0(const PartitionSet& partitions) { queuing_qos0_ = partitions; }

  // A row with a higher epoch. False: nothing new.
  bool SetRow(session::PartitionId id, const PartitionRow& row);
  // The next state of a partition that this shard owns, has owned or borrows.
  void Enter(session::PartitionId id, Partition::State state);
  // What another shard has said.
  void SetServing(session::PartitionId id, const PartitionRow& row, bool serving);
  // Counts a publication that was sent to `id`, and that it was answered.
  void CountSent(session::PartitionId id) { ++partitions_[id].unanswered; }
  void CountAnswered(session::PartitionId id, uint64_t sent_at);
  // Its owner did not serve a publication: what is on its way has to be answered before anything
  // more is sent.
  void NoteStopped(session::PartitionId id);
  // Those of `partitions` for which that is over, to be told to their owner: something is sent.
  PartitionSet Resume(const PartitionSet& partitions);
  // Counts changes of owners, in the order in which they were heard.
  uint64_t moves() const { return moves_; }
  // Moves whenever a partition may have become open.
  uint64_t version() const { return version_; }
  void NoteOpened() { ++version_; }
  // Some partition is not served.
  bool unserved() const { return !unserved_.empty(); }

  // --- as destinations of routes: an address stands for the transient sessions there ---
  static routing::Destination ToRoute(ShardAddress address) { return address.index(); }
  static routing::Destination ToRoute(session::PartitionId id) { return kPartitionBit | id; }
  static bool IsPartition(routing::Destination to) { return (to & kPartitionBit) != 0; }
  static session::PartitionId PartitionOf(routing::Destination to) { return to & ~kPartitionBit; }
  static ShardAddress AddressOf(routing::Destination to) { return ShardAddress::At(to); }
  static routing::Destination DestinationOf(ShardAddress from, const RouteChange& change) {
    return change.partition == kNoPartition ? ToRoute(from) : ToRoute(change.partition);
  }
  // See NodeRoutes::Version; 0: nobody else ever speaks of the destination.
  uint64_t VersionOf(routing::Destination to) const {
    return IsPartition(to) ? partitions_[PartitionOf(to)].row.epoch : 0;
  }
  // Who has its sessions now; none: as for OwnerShard().
  ShardAddress ShardOf(routing::Destination to) const {
    return IsPartition(to) ? OwnerShard(PartitionOf(to)) : AddressOf(to);
  }
  // Nothing that is published for it has to wait.
  bool IsReady(routing::Destination to) const {
    return !IsPartition(to) || IsOpen(PartitionOf(to));
  }
  // Where this shard's session is, for routes.
  routing::Destination RouteTo(const session::SessionKey& key) const {
    return clustered() && key.number != 0 ? ToRoute(key.partition) : ToRoute(self());
  }

 private:
  static constexpr routing::Destination kPartitionBit = routing::Destination{1} << 15;
  static_assert(kMaxNodes * kMaxShardsANode <= kPartitionBit);

  // After a change of what IsServed() looks at.
  void Refresh();
  void Refresh(session::PartitionId id);
  void ListOthers();
  void FindUnlinked();

  Partitions& own_;
  const NodeNumber node_;
  const ShardId shard_;
  const ShardId shards_;
  std::vector<Other> table_;  // by address
  std::vector<ShardAddress> others_;
  std::vector<ShardAddress> partners_;
  // What all of these have applied; looked up again when one has said more.
  uint64_t applied_ = 0;
  size_t unaware_ = 0;  // other shards of peers that do not know this one yet
  bool applied_changed_ = true;
  std::vector<ShardId> shards_of_;  // by node
  std::vector<bool> slow_;          // by node
  std::vector<NodeNumber> members_;
  absl::flat_hash_set<NodeNumber> refused_;
  absl::flat_hash_set<NodeNumber> planned_stops_;
  std::vector<NodeNumber> excused_;
  bool any_unlinked_ = false;  // a member that is neither evicted nor excused
  bool await_members_ = false;
  bool some_away_ = false;
  bool counted_ = true;
  bool enlisted_ = false;
  bool keeps_unrouted_ = false;
  TimeMs counted_until_ = kNever;
  TimeMs confirmed_until_ = kNever;        // see LeaseChanged
  std::vector<PartitionView> partitions_;  // empty: there is no cluster
  PartitionSet unserved_;
  PartitionSet starved_;
  PartitionSet queuing_qos0_;
  PartitionSet stopped_;         // since something was sent for them
  PartitionSet routes_missing_;  // of a partition whose owner is not there to tell them
  uint64_t route_sequence_ = 0;
  uint64_t moves_ = 0;
  uint64_t version_ = 0;
  absl::flat_hash_map<NodeNumber, Site> sites_;
  std::vector<replication::Row> rows_;  // empty: there is no coordinator
};

}  // namespace skein::shard
