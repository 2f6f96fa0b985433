// Who subscribes where: what this shard's sessions add to the node's routes, and what peers tell.
//
// Purpose: notes in the node's routes who subscribes here, tells the peers, and notes what they
// tell. A transient session's filter leads to its shard; a durable one's to its partition, wherever
// that is, so a change of owner changes no route. Each shard speaks to its partner at each peer
// (ClusterMap): what that has noted all shards there see. TableSender sends whole tables, and
// StaleRoutes removes what they no longer have. Thread: confined to the shard. Limits: those of
// subscriptions.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/routing/fullness.h"
#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/route_sync/route_counts.h"
#include "broker/shard/route_sync/unwanted_routes.h"

namespace skein::shard::routes {

class RouteReplica final
    : public Module,
      private Uses<Env, ClusterMap, Partitions, Postbox, SessionTable, SubscriptionTable, Quota> {
 public:
  RouteReplica(Uses uses, groups::BacklogOwners* owners) : Uses(uses), owners_(*owners) {}

  // A session of this shard has subscribed; or is about to unsubscribe, or to end.
  void OnSubscribed(const session::Session& session, routing::FilterId filter);
  void OnUnsubscribing(const session::Session& session, routing::FilterId filter);
  // It is about to change the options of a subscription.
  void OnUpdating(const session::Session& session, routing::FilterId filter) {
    if (!subscriptions_.IsPlain(filter)) owners_.NoteWorker(session, filter, env_.now);
  }
  // It has connected, or is offline: its shared groups prefer members who can have a message now.
  void OnPresence(const session::Session& session);
  // What BacklogOwners has to say of a shared group there has changed.
  void OnGroup(std::string_view group, routing::Destination to);
  // Session::fullness has changed; or, while it is not kNone, one subscription has.
  void OnFullness(const session::Session& session);
  void OnFullness(const session::Session& session, routing::FilterId filter);
  // The filter has entered or left Quota::refused_filters. While it is there, it has a marked route
  // to this shard, even without a subscriber.
  void OnRefusedFilter(std::string_view filter);
  // The routes of the sessions that are loaded from now until OnPartitionLoaded() are announced
  // only if some node has others.
  void BeginLoading(session::PartitionId partition) { loading_[partition] = {.began = env_.now}; }
  // Its sessions are loaded. Call until kEnough, so that OnPartitionLoaded() has one slice at most
  // to announce. kNone: it waits for the peers to say what they have (for kAnswersMs at most), or
  // to apply the earlier slices.
  enum class Announced : uint8_t { kNone, kSome, kEnough };
  static constexpr TimeMs kAnswersMs = 100;
  Announced AnnounceSlice(session::PartitionId partition);
  void OnPartitionLoaded(session::PartitionId partition) override {
    if (cluster_.clustered() && EndLoading(partition)) unclaimed_.Add(partition);
  }
  // The other side of that: `owner` does not serve the partition yet.
  void TellKnown(ShardAddress owner, session::PartitionId partition);
  // No partition is loading any more: withdraws the routes of those that came which none of their
  // sessions has. recovered: the shard's start is over.
  void ClaimLoaded(bool recovered);
  // Nobody waits for the withdrawals of a session that has ended. They leave with the next other
  // change, after kGatherMs, or at this call.
  static constexpr TimeMs kGatherMs = 250;
  void SendWithdrawals();
  bool OnTurn() override {
    if (env_.now >= withdraw_at_) SendWithdrawals();
    if (!slice_.empty()) ApplySlice();
    return unwanted_.searching() && ClaimSlice();
  }
  TimeMs NextWake() const override { return withdraw_at_; }
  void OnPartitionLeaving(session::PartitionId /*partition*/) override { SendWithdrawals(); }
  void OnPartitionLeft(session::PartitionId partition) override {
    unclaimed_.Remove(partition);
    unwanted_.Cancel(partition);
  }
  void OnPeerUp(NodeNumber /*peer*/) override { had_partners_ = true; }
  void OnPeerDown(NodeNumber peer) override;

  void OnMail(ShardAddress from, const RouteReset& reset);
  void OnMail(ShardAddress from, const RouteChange& change);
  void OnMail(ShardAddress from, const RouteReady& ready);
  void OnMail(ShardAddress from, const RoutesKnown& known);
  void OnMail(ShardAddress from, const RouteApplied& applied) {
    cluster_.SetRoutesApplied(from, applied.sequence);
  }
  static void OnMail(ShardAddress /*from*/, const RouteMarker& /*marker*/) {
    SKEIN_CHECK(false) << "RouteMerger takes the markers";
  }
  // What the shard told is known to be wrong here: until it has told all again nothing is applied.
  void BeginResync(ShardAddress from) { cluster_.other(from).resyncing = true; }

 private:
  using Key = std::pair<routing::FilterId, routing::Destination>;

  struct Loading {
    std::vector<routing::FilterId> untold;
    uint64_t digest = 0;  // of these
    bool told = false;    // another route of it was, so that digests say nothing
    absl::flat_hash_map<NodeNumber, uint64_t> known;
    TimeMs began = 0;
  };

  struct Progress {
    uint64_t applied = 0;  // a route sequence
    TimeMs since = 0;
  };

  bool AwaitsSlowPeer();
  bool AllHaveRoutesOf(session::PartitionId partition, const Loading& loading);
  void AnnounceUntold(session::PartitionId partition, Loading* loading);
  // Returns true if some node has other routes of the partition than its sessions have.
  bool EndLoading(session::PartitionId partition);
  // Of a plain route that some session here has: that of the fullest.
  uint32_t PlainWeightOf(const Key& route) const;
  // True: the route's weight has changed.
  bool Mark(const session::Session& session, routing::FilterId filter, routing::Fullness fullness);
  routing::RouteTable::Update UpdateOf(std::string_view filter, routing::Destination to,
                                       uint32_t weight) const;
  void Set(std::string_view filter, routing::Destination to, uint32_t weight);
  // Sets this shard's route. Returns nothing if another shard speaks for the destination.
  std::optional<RouteChange> SetOwn(std::string_view filter, routing::Destination to,
                                    uint32_t weight);
  void Announce(std::string_view filter, routing::Destination to, uint32_t weight);
  void WithdrawLater(std::string_view filter, routing::Destination to);
  void Send(RouteChange change);
  void ApplySlice();
  // One slice of the work of ClaimLoaded(). Returns true if more is left.
  bool ClaimSlice();
  // What the owner of a partition tells counts, and others only while it is silent.
  bool Believes(ShardAddress from, session::PartitionId partition, bool added) const;
  void Applied(ShardAddress from, uint64_t sequence);

  groups::BacklogOwners& owners_;
  bool had_partners_ = false;  // some peer was linked since the start, and may have told routes
  absl::flat_hash_map<NodeNumber, Progress> progress_;  // of peers that have been behind
  std::vector<RouteChange> withdrawals_;
  TimeMs withdraw_at_ = kNever;
  std::vector<NodeRoutes::Entry> slice_;  // keyed routes of a whole table, set together
  PartitionSet unclaimed_;
  UnwantedRoutes unwanted_{*this, &owners_};
  RouteCounts counts_{*this};
  // Plain subscriptions of sessions that are full, and how many of each fullness a route has.
  absl::flat_hash_map<std::pair<SessionSlot, routing::FilterId>, routing::Fullness> marks_;
  absl::flat_hash_map<Key, std::array<uint32_t, routing::kFullnessCount>> marked_routes_;
  PerPartition<Loading> loading_{partitions_};
};

}  // namespace skein::shard::routes
