#include "cluster/coordinator/membership_core.h"

#include <algorithm>
#include <cstdlib>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "broker/base/check.h"
#include "cluster/coordinator/link_losses.h"
#include "cluster/coordinator/placement.h"

namespace skein::cluster {
namespace {

using shard::NodeNumber;

constexpr TimeMs kForgetMs = 60'000;  // a replaced node without copies is forgotten after this
constexpr TimeMs kSecondMs = 1'000;
constexpr TimeMs kRemindMs = 5'000;
constexpr const char* kRevertedStore = "its data directory is older than a copy of it";
// Nodes that start together have this long to link before they take each other's partitions.
constexpr TimeMs kStartTogetherMs = 2'000;

}  // namespace

MembershipCore::MembershipCore(MembershipOptions options, const ClusterState* state)
    : options_(std::move(options)),
      state_(*state),
      self_(state->nodes.at(options_.node).number),
      log_(*options_.log),
      detector_(self_, options_.evict_ms),
      disk_(options_.evict_ms + DiskJudge::kSlowWriteMs),
      members_(self_, options_.lease_ms),
      rows_(self_, options_.policy),
      lease_(options_.lease_ms),
      probation_(options_.evictions) {}

// --- steps ---

MembershipEffects MembershipCore::Step(Observation observation) {
  if (phase_ == NodePhase::kEnded) return TakeEffects();
  now_ = observation.now;
  wall_ = observation.wall;
  serving_ = observation.serving;
  emptied_ = observation.emptied;
  peers_synced_ = observation.peers_synced;
  queues_ = observation.queues;
  if (started_at_ == 0) started_at_ = phase_since_ = now_;
  catches_up_ = observation.lacks_retained;
  detector_.Observe(std::move(observation.links), now_);
  disk_.Observe(observation.disk, now_);
  FollowIdentity();
  if (phase_ <= NodePhase::kServing) FollowClocks();
  if (phase_ == NodePhase::kEnded) return TakeEffects();
  std::vector<shard::PlacedRow> rows = rows_.Update(state_, wall_);
  changes_.Observe(state_.version, now_);
  missing_.Update(state_, rows_.counts());
  std::erase_if(logs_, [this](const auto& log) {
    return state_.rows[log.first].row.owner != shard::kNoNode;
  });
  std::erase_if(reasons_, [this](const auto& reason) {
    return state_.Find(reason.first) == nullptr || state_.Find(reason.first)->counted();
  });
  FollowLease();
  if (phase_ == NodePhase::kServing) StepServing();
  if (phase_ <= NodePhase::kServing) {
    MemberFeed::News news = members_.Update(state_, detector_, store_silent(), now_);
    absl::c_move(news.for_shards, std::back_inserter(effects_.for_shards));
    effects_.links = std::move(news.links);
    effects_.end_links = std::move(news.end_links);
    if (!rows.empty()) NotifyShards(shard::RowsChanged{std::move(rows)});
    StepDrain();
  }
  if (phase_ == NodePhase::kStarting) StepStarting();
  if (phase_ == NodePhase::kAside) StepAside();
  effects_.probe_disk = disk_.ailing() || !disk_.problem().empty() ||
                        absl::c_any_of(detector_.links(), [](const PeerLink& link) {
                          return link.up && link.report.ailing;
                        });
  CheckInvariants();
  return TakeEffects();
}

MembershipEffects MembershipCore::TakeEffects() {
  effects_.report = {
      options_.lease_ms, disk_.ailing(),          IsReady(), phase_ > NodePhase::kServing, logs_,
      queues_,           missing_.Problem(state_)};
  effects_.report.stopping = intent_ == Intent::kStop || intent_ == Intent::kLeave;
  for (const PeerLink& link : detector_.links()) {
    if (link.clog != Clog::kNone) effects_.report.clogs[link.node] = link.clog;
  }
  return std::exchange(effects_, {});
}

void MembershipCore::End(Fate fate) {
  if (fate != Fate::kLeft) NotifyShards(shard::LeaseChanged{.counted = false});
  counted_ = false;
  phase_ = NodePhase::kEnded;
  effects_.fate = fate;
}

void MembershipCore::FollowIdentity() {
  const bool removed = !state_.nodes.contains(options_.node);
  if (removed && intent_ == Intent::kLeave && drained_at_ != kNever) {
    log_.Log(LogLevel::kInfo, "cluster.left", {{"node_id", options_.node}});
    return End(Fate::kLeft);
  }
  if (!removed && (own().life > options_.self.life || own().store != options_.self.store)) {
    log_.Log(
        LogLevel::kError, "cluster.replaced",
        {{"node_id", options_.node},
         {"text", "another process has joined the cluster with this node's id; this one ends"}});
    return End(Fate::kReplaced);
  }
  // Other nodes serve this node's sessions by now, and its clients would never find out.
  const bool cut_off = phase_ == NodePhase::kServing && intent_ < Intent::kDrain && counted_ &&
                       now_ >= lease_.until() && store_silent() && detector_.IsCutOff(state_);
  if (!removed && !cut_off) return;
  log_.Log(LogLevel::kError, "cluster.removed",
           {{"node_id", options_.node},
            {"text", removed ? "this node was removed from the cluster"
                             : "this node reaches neither another node nor the coordinator"}});
  End(Fate::kRestart);
}

void MembershipCore::FollowLease() {
  const bool counted = own().counted() && phase_ != NodePhase::kAside;
  if (const auto event = lease_.Extend(counted, read_at_, detector_.ConfirmedByAll(state_)))
    NotifyShards(*event);
  if (std::exchange(counted_, counted) == counted) return;
  log_.Log(counted ? LogLevel::kInfo : LogLevel::kError,
           counted ? "coordinator.counted" : "coordinator.counted_out",
           {{"node_id", options_.node}, {"text", counted ? "joined" : "offline"}});
}

// The shards read the wall clock only at their start, so a clock that was set needs a restart.
void MembershipCore::FollowClocks() {
  const bool doubts =
      phase_ == NodePhase::kStarting || (clock_disputed_ && intent_ == Intent::kStay);
  if (doubts && std::abs(wall_ - now_) > kMaxClockSkewMs) {
    log_.Log(LogLevel::kWarn, "cluster.clock_set", {{"by_ms", wall_ - now_}});
    return End(Fate::kRestart);
  }
  const bool disputed = IsClockDisputed(detector_.links()).value_or(clock_disputed_);
  if (std::exchange(clock_disputed_, disputed) == disputed) return;
  log_.Log(disputed ? LogLevel::kError : LogLevel::kInfo,
           disputed ? "cluster.clocks_disagree" : "cluster.clocks_agree");
  if (phase_ == NodePhase::kServing) NotifyShards(shard::ClockDispute{disputed});
}

void MembershipCore::StepStarting() {
  if (deposed_) return EnterAside("another node has taken one of its partitions");
  std::string why = WhyNotJoin(state_);
  const bool has_role = counted_ || store_silent();
  if (why.empty() && has_role && rows_.counts().unassigned == 0) {
    waits_for_.clear();
    phase_ = NodePhase::kServing;
    phase_since_ = member_at_ = now_;
    was_counted_ = counted_;
    return NotifyShards(shard::NodeAdmitted{clock_disputed_});
  }
  if (now_ - started_at_ >= options_.evict_ms && !why.empty()) {
    if (now_ >= remind_at_) {
      log_.Log(LogLevel::kWarn, "cluster.join_waits", {{"why", why}});
      remind_at_ = now_ + 6 * kRemindMs;
      NotifyShards(shard::NodeRetired{});
    }
    // A member takes no partition from a node that it is linked with.
    if (!has_role && rows_.counts().takeable > 0 && detector_.HearsAnyMember(state_))
      return EnterAside(why);
  }
  waits_for_ = std::move(why);
}

void MembershipCore::StepServing() {
  if (was_counted_ && !counted_) {
    const std::string& why = own().why.empty() ? reasons_[self_] : own().why;
    probation_.OnEvicted(now_ - phase_since_);
    return EnterAside(why.empty() ? "the other nodes have evicted it" : why);
  }
  if (deposed_) return EnterAside("another node has taken one of its partitions");
  was_counted_ = counted_;
  // A node that started during a store outage steps aside if it cannot join afterwards.
  if (counted_ || store_silent()) member_at_ = now_;
  if (now_ - member_at_ >= options_.evict_ms) return EnterAside(WhyNotJoin(state_));
  if (now_ >= probe_at_) ProbeLinks();
  const std::string problem = Unfitness();
  const bool stays = !problem.empty() && !IsDispensable(self_, state_);
  if (stays && unfit_.empty())
    log_.Log(LogLevel::kError, "cluster.unfit_stays", {{"why", problem}});
  unfit_ = stays ? problem : "";
  const bool others_ready = absl::c_any_of(state_.nodes, [this](const auto& node) {
    const PeerLink& link = detector_.LinkTo(node.second.number);
    return node.second.status == NodeStatus::kActive && detector_.Hears(link) && link.report.ready;
  });
  restores_ =
      options_.guards_budget && others_ready && !store_silent() && rows_.counts().restorer == self_;
  // A joining node does not know its copies yet. No copy gets in sync while the store is silent.
  const bool complete = own().status != NodeStatus::kJoining && rows_.counts().awaited == 0;
  has_copies_ |= serving_ && (complete || !others_ready ||
                              (store_silent() && now_ - silent_since_ >= options_.evict_ms));
}

void MembershipCore::ProbeLinks() {
  for (const NodeNumber peer : detector_.Losses(state_).FindPeersToProbe(self_)) {
    NotifyShards(shard::LinkProbe{peer});
    probe_at_ = now_ + options_.evict_ms;
  }
}

void MembershipCore::EnterAside(std::string why) {
  log_.Log(LogLevel::kError, "cluster.out_of_service", {{"why", why}});
  phase_ = NodePhase::kAside;
  phase_since_ = read_due_at_ = retire_at_ = now_;
  waits_for_ = std::move(why);
  unfit_.clear();
  changes_.Clear();
  wished_.changes = 0;  // a write of those changes may be under way
  FollowLease();
}

void MembershipCore::StepAside() {
  if (now_ >= retire_at_) {  // again and again: a client may have been between two shards
    NotifyShards(shard::NodeRetired{});
    retire_at_ = now_ + kSecondMs;
  }
  const TimeMs waited = now_ - phase_since_;
  if (waited < MemberFeed::kLastWordMs) return;
  if (!detector_.links().empty())
    effects_.links = std::vector<Member>{{options_.node, options_.self.address, self_}};
  // The newest state says whether another process has taken this node's place.
  const bool informed = read_at_ >= phase_since_ || store_silent() || waited >= kSecondMs;
  const bool succeeded =
      own().counted() || rows_.counts().takeable == 0 || waited >= options_.evict_ms;
  // A new process would not know that it was drained.
  const bool returns = disk_.problem().empty() && intent_ < Intent::kDrain;
  const bool wanted = returns || own().counted() || rows_.counts().needed > 0;
  if (informed && succeeded && wanted) End(Fate::kRestart);
}

void MembershipCore::StepDrain() {
  if (intent_ != Intent::kStay) stop_asked_at_ = std::min(stop_asked_at_, now_);
  if (intent_ < Intent::kDrain || rows_.counts().owned > 0) return;
  if (now_ >= retire_at_) {
    NotifyShards(shard::NodeRetired{.planned = true});
    retire_at_ = now_ + kSecondMs;
  }
  if (!emptied_ && serving_) return;
  if (drained_at_ == kNever) {
    log_.Log(LogLevel::kInfo, "cluster.drained", {{"partitions_left", 0}});
    drained_at_ = now_;
    remind_at_ = now_ + kRemindMs;
  }
  if (intent_ != Intent::kLeave || now_ < remind_at_) return;
  remind_at_ = now_ + kRemindMs;
  const std::string error =
      store_silent() ? "the coordinator does not answer"
      : !peers_synced_
          ? "other nodes have not synced their retained messages"
          : absl::StrCat("it has copies of ", CopiesOf(options_.node, state_), " partitions");
  log_.Log(LogLevel::kWarn, "cluster.cannot_leave",
           {{"error", error}, {"text", "it is tried again"}});
}

void MembershipCore::CheckInvariants() const {
  SKEIN_CHECK(!counted_ || (own().counted() && phase_ <= NodePhase::kServing));
  SKEIN_CHECK(counted_ || phase_ == NodePhase::kEnded || lease_.until() == 0);
  SKEIN_CHECK(lease_.until() <= now_ + options_.lease_ms);
  SKEIN_CHECK(phase_ != NodePhase::kAside || (changes_.empty() && !IsReady()));
  SKEIN_CHECK(effects_.fate.has_value() == (phase_ == NodePhase::kEnded));
}

// --- judgements ---

bool MembershipCore::IsDispensable(NodeNumber node, const ClusterState& state) const {
  return Dispensable(node, state, detector_.links(), options_.policy, wall_);
}

std::string MembershipCore::Unfitness() const {
  if (!disk_.problem().empty()) return disk_.problem();
  return ClockProblem(detector_.links(), state_, phase_ == NodePhase::kServing);
}

std::string MembershipCore::WhyLossy(NodeNumber node, const ClusterState& state) const {
  const LinkLosses losses = detector_.Losses(state);
  return losses.FindCulprit() == node && IsDispensable(node, state) ? losses.Describe(node) : "";
}

std::string MembershipCore::WhyNotJoin(const ClusterState& state) const {
  const bool starting = phase_ == NodePhase::kStarting;
  if (reverted_) return kRevertedStore;
  if (std::string why = ClockProblem(detector_.links(), state, !starting);
      !why.empty() && !HoldsLastCopy(self_, state))
    return why;
  if (!disk_.problem().empty() && IsDispensable(self_, state)) return disk_.problem();
  // A member has to hear of everybody's subscriptions.
  if (const NodeEntry* const peer = detector_.FindUnlinked(state))
    return absl::StrCat("it has no link to ", state.NameOf(peer->number));
  const bool needed = state.nodes.at(options_.node).counted() || rows_.counts().needed > 0;
  const std::string loss = detector_.Losses(state).Describe(self_);
  if (!needed && !loss.empty()) return loss;
  return needed || detector_.FindUnlinked(state, probation_.ms()) == nullptr
             ? ""
             : probation_.Describe();
}

std::string MembershipCore::WhyStepAside(const ClusterState& state) const {
  if (reverted_) return kRevertedStore;
  if (std::string why = detector_.WhyYield(state); !why.empty()) return why;
  if (std::string why = WhyLossy(self_, state); !why.empty()) return why;
  std::string problem = Unfitness();
  // A wrong clock may expire data early, so such a node starts only if it holds a last copy.
  const bool harmful =
      phase_ == NodePhase::kStarting && disk_.problem().empty() && !HoldsLastCopy(self_, state);
  return problem.empty() || harmful || IsDispensable(self_, state) ? problem : "";
}

// Without a lease all members must be linked: see shard::ClusterMap::MayPromise().
bool MembershipCore::MayPromise() const {
  return phase_ == NodePhase::kServing &&
         (now_ < lease_.until() || detector_.FindUnlinked(state_) == nullptr);
}

bool MembershipCore::IsReady() const {
  return serving_ && MayPromise() && has_copies_ && !catches_up_ && !restores_ &&
         now_ >= refusing_until_ && intent_ == Intent::kStay;
}

NodeView MembershipCore::View() const {
  NodeView view{phase_, intent_, counted_ && now_ < lease_.until(), MayPromise()};
  view.counts = rows_.counts();
  view.drained = drained_at_ != kNever;
  view.unfit = unfit_;
  view.clock_disputed = clock_disputed_;
  view.store_silent_ms = store_silent() ? std::max<TimeMs>(now_ - silent_since_, 1) : 0;
  view.reasons = reasons_;
  view.missing_copies = missing_.Explain(state_, view.counts, detector_.links(), wall_);
  view.queues = LoadsOf(state_, detector_.links(), self_, queues_);
  // Peers do not wait for a node that has announced its stop.
  bool announced = store_silent() || now_ - stop_asked_at_ >= kSecondMs;
  for (const auto& [name, node] : state_.nodes) {
    const bool can_own = node.status == NodeStatus::kActive || node.status == NodeStatus::kJoining;
    announced |= node.number == self_ && !can_own;
    view.has_heirs |= node.number != self_ && can_own;
    if (!node.why.empty()) view.reasons[node.number] = node.why;
  }
  // When all nodes stop, each keeps what it has.
  const bool owes_nothing = view.counts.owned == 0 || !view.has_heirs;
  view.handed_over =
      phase_ != NodePhase::kServing || (intent_ != Intent::kStay && announced && owes_nothing);
  if (phase_ == NodePhase::kStarting && !waits_for_.empty()) {
    view.not_ready = absl::StrCat("the node waits to join: ", waits_for_);
  } else if (phase_ > NodePhase::kServing && !waits_for_.empty()) {
    view.not_ready = absl::StrCat("the node is out of service: ", waits_for_);
  } else if (phase_ == NodePhase::kServing && serving_ && catches_up_) {
    view.not_ready = "the node waits for the retained messages that it has missed";
  } else if (phase_ == NodePhase::kServing && (!has_copies_ || restores_)) {
    view.not_ready =
        absl::StrCat("the node waits for its copies of ", view.counts.awaited, " partitions");
  } else if (now_ < refusing_until_) {
    view.not_ready =
        "the node refuses every publish: the subscriptions of offline partitions are not known";
  }
  return view;
}

// --- the store ---

void MembershipCore::Ask(session::PartitionId partition, const replication::Change& change) {
  if (phase_ <= NodePhase::kServing) changes_.Add(partition, change);
}

void MembershipCore::OnRead(TimeMs began) {
  read_at_ = began;
  changes_.OnRead(began);
  read_due_at_ = began + kReadMs;
  silent_since_ = 0;
}

void MembershipCore::OnStoreSilent(TimeMs now) {
  if (silent_since_ == 0) silent_since_ = now;
  write_at_ = now + kPauseMs;
  detector_.OnStoreSilent();
}

void MembershipCore::OnCommitted() {
  const Wished done = std::exchange(wished_, {});
  changes_.Remove(done.changes);
  absences_.OnCommitted(state_);
  for (const auto& [name, node] : done.evicted) {
    reasons_[node.number] = node.why;
    log_.Log(LogLevel::kWarn,
             node.number == self_ ? "cluster.stepped_aside" : "cluster.node_evicted",
             {{"node", name}, {"why", node.why}});
  }
  if (done.out_of_sync) log_.Log(LogLevel::kError, "store.reverted");
  deposed_ |= done.out_of_sync;
  if (done.adopted.from_older_copies + done.adopted.empty == 0) return;
  log_.Log(LogLevel::kError, "cluster.partitions_reset",
           {{"from_older_copies", done.adopted.from_older_copies}, {"empty", done.adopted.empty}});
}

void MembershipCore::Wish(ClusterState* state) {
  wished_ = {};
  const auto found = state->nodes.find(options_.node);
  if (phase_ > NodePhase::kServing || found == state->nodes.end()) return;
  const NodeEntry& entry = found->second;
  if (entry.life > options_.self.life || entry.store != options_.self.store) return;
  if (was_counted_ && !entry.counted()) return;  // the next step takes it out of service
  if (entry.life < options_.self.life) {         // the node started during a store outage
    NodeEntry self = options_.self;
    self.since = wall_;
    Register(options_.node, std::move(self), state).IgnoreError();
  }
  const std::map<std::string, NodeEntry> before = state->nodes;
  WishEvictions(state);
  WishOwnStatus(state);
  wished_.out_of_sync = reverted_;
  if (reverted_) TakeOutOfSync(self_, StoreVerdict::kReverted, state);
  for (const auto& [name, node] : state->nodes) {
    if (before.at(name).counted() && !node.counted()) wished_.evicted[name] = node;
  }
  if (!entry.counted()) return;
  absences_.Correct(wall_, state);
  WishRows(state);
  std::erase_if(state->nodes, [&](const auto& node) {
    // A node that was given up long ago is forgotten, for example after a scale-down.
    const bool forgotten = MayForget(node.second, *state, options_.policy, wall_ - kForgetMs);
    const bool leaves = node.second.number == self_ && intent_ == Intent::kLeave && peers_synced_ &&
                        now_ - drained_at_ >= kSecondMs;  // its clients had time to go
    return (forgotten || leaves) && CopiesOf(node.first, *state) == 0;
  });
}

void MembershipCore::WishEvictions(ClusterState* state) {
  detector_.Judge(wall_, state);
  if (!state->nodes.at(options_.node).counted() || disk_.ailing()) return;
  const NodeNumber culprit = detector_.Losses(*state).FindCulprit();
  for (auto& [name, node] : state->nodes) {
    if (!node.counted() || node.number == self_) continue;
    std::string why = node.number == culprit ? WhyLossy(culprit, *state) : "";
    // If this node's own links are bad, healthy peers seem to lag.
    if (why.empty() && culprit != self_) why = detector_.WhyLags(node.number);
    if (!why.empty() && IsDispensable(node.number, *state)) node.SetAway(wall_, std::move(why));
  }
}

void MembershipCore::WishOwnStatus(ClusterState* state) {
  NodeEntry& entry = state->nodes.at(options_.node);
  if (!entry.counted()) {
    if (WhyNotJoin(*state).empty()) entry.SetStatus(NodeStatus::kJoining, wall_);
  } else if (std::string why = WhyStepAside(*state); !why.empty()) {
    entry.SetAway(wall_, std::move(why));
  } else if (intent_ != Intent::kStay) {
    entry.SetStatus(intent_ == Intent::kStop ? NodeStatus::kStopping : NodeStatus::kDraining,
                    wall_);
  } else if (entry.status != NodeStatus::kJoining || (serving_ && !catches_up_)) {
    entry.SetStatus(NodeStatus::kActive, wall_);
  }
}

void MembershipCore::WishRows(ClusterState* state) {
  wished_.changes = changes_.Apply(/*may_take=*/now_ - started_at_ >= kStartTogetherMs, state);
  StoreDeal(options_.policy, wall_, state);
  if (!logs_.empty()) WishHeirsOfOrphans(state);
  Claim(options_.policy, wall_, state);
}

void MembershipCore::WishHeirsOfOrphans(ClusterState* state) {
  std::map<NodeNumber, LogEnds> logs{{self_, logs_}};
  for (const auto& [name, node] : state->nodes) {
    if (node.number == self_ || options_.policy.HasGivenUp(node, wall_)) continue;
    const PeerLink& link = detector_.LinkTo(node.number);
    if (!node.counted() || !detector_.Hears(link)) return;  // it may have the newest copy
    if (link.report.lease_ms != 0) logs[node.number] = link.report.logs;
  }
  wished_.adopted = AdoptOrphans(logs, options_.policy, wall_, state);
}

}  // namespace skein::cluster
