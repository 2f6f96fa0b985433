// One node's decisions about membership.
//
// Purpose: whether this node is a member, may acknowledge, is ready, steps aside, has drained or
// has left; which peers it evicts; and which changes of rows it writes. The runner (Coordinator, or
// the simulator) calls Step() about ten times a second and carries the effects out. If store_due(),
// the runner then lets Wish() edit the cluster's state and writes the result by compare-and-swap.
// If read_due() as well, it reads the state first. Thread: confined; no I/O and no clock. Source of
// the rules: docs/adr/0026.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/base/log.h"
#include "cluster/coordinator/ack_lease.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/failure_detector.h"
#include "cluster/coordinator/fitness.h"
#include "cluster/coordinator/member_feed.h"
#include "cluster/coordinator/missing_copies.h"
#include "cluster/coordinator/probation.h"
#include "cluster/coordinator/queue_room.h"
#include "cluster/coordinator/row_changes.h"
#include "cluster/coordinator/row_feed.h"

namespace skein::cluster {

// A process goes through these phases in order, and may skip some.
enum class NodePhase : uint8_t {
  kStarting,  // links to the members and waits to become one; lets no client in
  kServing,
  kAside,  // was evicted or has stepped aside: no clients, no links, until it can start anew
  kEnded,  // see Fate
};

// What an operator wants of the node; each intent includes the earlier ones.
enum class Intent : uint8_t {
  kStay,
  kStop,   // other nodes own its partitions
  kDrain,  // other nodes also have its copies and its clients
  kLeave,  // its name and number are free
};

enum class Fate : uint8_t {
  kRestart,   // start a new process, which inherits no in-memory state
  kReplaced,  // another process has joined with this node's id
  kLeft,
};

struct MembershipOptions {
  std::string node;
  NodeEntry self;  // as Register() takes it
  CopyPolicy policy;
  TimeMs lease_ms = 5'000;  // cluster.lease_seconds
  TimeMs evict_ms = 3'000;  // cluster.evict_after
  uint32_t evictions = 0;   // consecutive evictions of this node's earlier processes
  Logger* log = nullptr;
  // A PodDisruptionBudget counts ready nodes, so one node reports not ready while copies are
  // missing.
  bool guards_budget = false;
};

struct Observation {
  TimeMs now = 0;   // by the clock of the links and the shards
  TimeMs wall = 0;  // milliseconds since 1970
  std::vector<PeerLink> links;
  bool serving = false;  // the shards let clients in
  DiskHealth disk;
  bool emptied = true;  // the shards have sent their clients away, if a drain has told them to
  bool lacks_retained = false;  // see shard::NodeProgress
  QueueLoad queues = {};
  bool peers_synced = true;  // see shard::NodeProgress
};

struct MembershipEffects {
  std::vector<shard::ClusterEvent> for_shards;  // send each to all shards, in order, first
  std::optional<std::vector<Member>> links;     // the nodes to link to, and this node itself
  std::vector<shard::NodeNumber> end_links;
  NodeReport report;        // for the peers
  bool probe_disk = false;  // make a synced write, so that DiskHealth says something
  std::optional<Fate> fate;
};

// What probes and operators are shown.
struct NodeView {
  NodePhase phase = NodePhase::kStarting;
  Intent intent = Intent::kStay;
  bool counted = false;      // the others count it as a member, as far as it knows
  bool may_promise = false;  // the node acknowledges publishes
  bool drained = false;      // the node owns no partition, and has disconnected its clients
  bool handed_over = false;  // for Intent::kStop: waiting is of no further use
  bool has_heirs = false;    // other nodes could own partitions
  std::string not_ready;     // a further reason why the node is not ready, or empty
  std::string unfit;         // why the node is unfit, if it stays since the cluster needs it
  RowFeed::Counts counts;
  bool clock_disputed = false;  // while true, nothing expires on this node
  TimeMs store_silent_ms = 0;   // how long the store has not answered; 0: it answers
  std::map<shard::NodeNumber, std::string> reasons;  // why nodes are offline, as far as known
  std::vector<std::string> missing_copies;           // see MissingCopies::Explain()
  QueueLoads queues;
};

class MembershipCore {
 public:
  static constexpr TimeMs kReadMs = 1'000;  // between reads: that is how others hear of a new node
  static constexpr TimeMs kPauseMs = 500;   // before a store that did not answer is asked again

  // state: the newest that the runner knows, with this node in it; outlives the core.
  MembershipCore(MembershipOptions options, const ClusterState* state);

  MembershipEffects Step(Observation observation);
  NodeView View() const;
  // For MembershipOptions of the next process, after Fate::kRestart.
  uint32_t evictions() const { return probation_.evictions(); }
  const FailureDetector& detector() const { return detector_; }

  // --- from the shards, see shard::Placement
  void Ask(session::PartitionId partition, const replication::Change& change);
  void OnLag(shard::NodeNumber node, TimeMs ms) { detector_.OnLag(node, ms); }
  void OnOrphan(session::PartitionId partition, uint64_t log_end) { logs_[partition] = log_end; }
  void OnCopyGivenUp(session::PartitionId partition, shard::NodeNumber to, std::string why) {
    missing_.OnGivenUp(partition, to, std::move(why));
  }
  void OnRefusing() { refusing_until_ = now_ + kReadMs + kPauseMs; }
  // One partition has shown that the data directory is older than a copy. Other partitions may lack
  // their last frames unnoticed, so the node leaves the in-sync sets of all of them.
  void OnReverted() { reverted_ = true; }
  // Another node has taken a partition that a shard still served.
  void OnDeposed() { deposed_ = true; }
  // Records an operator's intent, which cannot be withdrawn.
  void Intend(Intent intent) { intent_ = std::max(intent_, intent); }

  // --- the store
  bool store_due() const { return phase_ != NodePhase::kEnded && now_ >= write_at_; }
  // A write without an answer may have been carried out: the next attempt begins with a read.
  bool read_due() const { return silent_since_ != 0 || now_ >= read_due_at_; }
  // began: the time of the last Step() before the read.
  void OnRead(TimeMs began);
  // Applies this node's changes to a copy of the newest state. The runner calls it again if the
  // write conflicts.
  void Wish(ClusterState* state);
  // The last Wish() is in the store, or changed nothing.
  void OnCommitted();
  void OnStoreSilent(TimeMs now);

 private:
  const NodeEntry& own() const { return state_.nodes.at(options_.node); }
  bool store_silent() const { return silent_since_ != 0; }

  // --- steps
  void FollowIdentity();
  void FollowLease();
  void FollowClocks();
  void StepStarting();
  void StepServing();
  void StepAside();
  void StepDrain();
  void ProbeLinks();
  void EnterAside(std::string why);
  void End(Fate fate);
  void NotifyShards(shard::ClusterEvent event) { effects_.for_shards.push_back(std::move(event)); }
  void CheckInvariants() const;
  MembershipEffects TakeEffects();

  // --- judgements
  bool IsDispensable(shard::NodeNumber node, const ClusterState& state) const;
  // Why a node that is no member does not become one; empty: it may.
  std::string WhyNotJoin(const ClusterState& state) const;
  std::string WhyStepAside(const ClusterState& state) const;
  // Returns why a member has to be evicted for its lossy links, or an empty string.
  std::string WhyLossy(shard::NodeNumber node, const ClusterState& state) const;
  std::string Unfitness() const;
  bool MayPromise() const;
  bool IsReady() const;

  // --- wishes
  void WishOwnStatus(ClusterState* state);
  void WishEvictions(ClusterState* state);
  void WishRows(ClusterState* state);
  void WishHeirsOfOrphans(ClusterState* state);

  const MembershipOptions options_;
  const ClusterState& state_;
  const shard::NodeNumber self_;
  Logger& log_;
  FailureDetector detector_;
  DiskJudge disk_;
  MemberFeed members_;
  RowFeed rows_;
  RowChanges changes_{self_, &rows_};
  MissingCopies missing_{self_, options_.policy};
  AckLease lease_;
  Probation probation_;
  MembershipEffects effects_;

  NodePhase phase_ = NodePhase::kStarting;
  Intent intent_ = Intent::kStay;
  TimeMs now_ = 0;
  TimeMs wall_ = 0;
  TimeMs started_at_ = 0;
  TimeMs phase_since_ = 0;
  bool serving_ = false;
  bool emptied_ = true;
  QueueLoad queues_;
  bool peers_synced_ = false;
  bool catches_up_ = false;  // the node still fetches retained messages that it missed
  bool restores_ = false;    // see RowFeed::Counts::restorer
  bool deposed_ = false;
  bool reverted_ = false;
  // Stays set until peers agree with this node's clock, even if the disputing peers are gone.
  bool clock_disputed_ = false;
  bool has_copies_ = false;  // the node no longer waits for its copies
  std::string waits_for_;    // kStarting: WhyNotJoin(); kAside: why the node is out of service
  std::string unfit_;
  TimeMs refusing_until_ = 0;
  TimeMs drained_at_ = kNever;
  TimeMs retire_at_ = 0;
  TimeMs probe_at_ = 0;
  TimeMs remind_at_ = 0;  // when to log again what the node waits for
  TimeMs stop_asked_at_ = kNever;

  // The right to acknowledge.
  bool counted_ = false;
  bool was_counted_ = false;  // the node was a member while it served
  TimeMs member_at_ = 0;      // when the node last was a member, or the store was silent

  TimeMs read_at_ = 0;  // when the last read that was answered began
  TimeMs read_due_at_ = 0;
  TimeMs write_at_ = 0;
  TimeMs silent_since_ = 0;  // when the store stopped answering; 0: it answers

  std::map<session::PartitionId, uint64_t> logs_;  // local log ends of orphaned partitions
  std::map<shard::NodeNumber, std::string> reasons_;
  AbsenceDates absences_;
  // What the last Wish() has decided, to be logged when it is committed.
  struct Wished {
    std::map<std::string, NodeEntry> evicted;
    size_t changes = 0;  // how many of changes_, from the front, were applied
    Adopted adopted;
    bool out_of_sync = false;  // this node's store was taken out of the in-sync sets
  } wished_;
};

}  // namespace skein::cluster
