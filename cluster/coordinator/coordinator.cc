#include "cluster/coordinator/coordinator.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"

namespace skein::cluster {

using shard::NodeNumber;

namespace {

constexpr TimeMs kStepMs = 100;       // between looks when nothing happens
constexpr TimeMs kReadMs = 1'000;     // between reads: that is how others hear of a new node
constexpr TimeMs kPauseMs = 500;      // before a store that did not answer is asked again
constexpr TimeMs kForgetMs = 60'000;  // of a node that has nothing, after it was replaced

absl::Status Pause(const std::function<bool()>& give_up) {
  for (int i = 0; i < 10; ++i) {
    if (give_up()) return absl::CancelledError("stopped while waiting for the coordinator");
    std::this_thread::sleep_for(std::chrono::milliseconds(kPauseMs / 10));
  }
  return absl::OkStatus();
}

}  // namespace

Coordinator::Coordinator(CoordinatorOptions options)
    : options_(std::move(options)),
      shared_(std::move(options_.store), options_.data_dir, options_.partitions,
              options_.cluster_version, options_.log) {}

// --- joining ---

NodeEntry Coordinator::Self() const {
  NodeEntry self;
  self.address = options_.address;
  self.zone = options_.zone;
  self.store = shared_.file().store;
  self.life = shared_.file().life;
  self.status = NodeStatus::kAway;  // until it has found the others
  self.since = options_.wall_clock();
  return self;
}

absl::Status Coordinator::LeaveState1(const std::function<bool()>& give_up) {
  const State1Upgrade upgrade{shared_.store(),     options_.node,          options_.data_dir,
                              options_.partitions, options_.prepare_store, options_.log};
  for (;;) {
    const absl::StatusOr<std::string> wait = upgrade.Step(options_.wall_clock());
    if (IsFinal(wait.status())) return wait.status();
    if (NoteStore(wait.status())) {
      options_.on_waiting(*wait);
      if (wait->empty()) return absl::OkStatus();
    }
    if (absl::Status status = Pause(give_up); !status.ok()) return status;
  }
}

absl::StatusOr<Membership> Coordinator::Join(const std::function<bool()>& give_up) {
  if (absl::Status status = LeaveState1(give_up); !status.ok()) return status;
  if (absl::Status status = shared_.Load(); !status.ok()) return status;
  for (;;) {
    const absl::Status status = JoinThroughStore();
    if (IsFinal(status)) return status;
    if (NoteStore(status)) break;
    const auto known = state_.nodes.find(options_.node);
    if (known != state_.nodes.end() && known->second.store == shared_.file().store) {
      if (absl::Status saved = shared_.file().Save(); !saved.ok()) return saved;
      options_.log->Log(LogLevel::kWarn, "coordinator.away",
                        {{"text", "the node starts with what it knew of the cluster"}});
      break;
    }
    if (absl::Status paused = Pause(give_up); !paused.ok()) return paused;
  }
  if (lost_ > 0) {
    options_.log->Log(LogLevel::kError, "store.replaced",
                      {{"data_dir", options_.data_dir},
                       {"partitions", lost_},
                       {"text",
                        "the sessions of these partitions were on the data directory that "
                        "this node had before, and nowhere else: they are lost"}});
  }
  Publish();
  detector_ = FailureDetector(state_.nodes.at(options_.node).number);
  return MakeMembership();
}

absl::Status Coordinator::JoinThroughStore() {
  const bool restored = shared_.file().restored;
  if (restored) {
    if (absl::Status status = shared_.FormFromBackup(options_.wall_clock()); !status.ok())
      return status;
  }
  if (absl::Status status = shared_.Read(); !status.ok()) return status;
  const auto known = state_.nodes.find(options_.node);
  const bool awaited = known != state_.nodes.end() && known->second.store == 0;
  if (shared_.file().life > 1 && known != state_.nodes.end() && !awaited &&
      known->second.store != shared_.file().store)
    return shared_.file().Superseded(options_.node);
  // From now on the directory is this cluster's, and this life of it has begun.
  if (absl::Status status = shared_.file().Save(); !status.ok()) return status;
  return shared_.Commit([&](ClusterState* state) {
    const absl::StatusOr<size_t> lost = Register(options_.node, Self(), state);
    if (!awaited || !(restored || shared_.file().has_data))
      lost_ = std::max(lost_, lost.value_or(0));
    return lost.status();
  });
}

Membership Coordinator::MakeMembership() const {
  Membership membership{
      state_.nodes.at(options_.node).number, shared_.file().store, {}, state_.rows};
  for (const auto& [name, node] : state_.nodes) {
    if (node.counted() || name == options_.node) membership.members.push_back(node.number);
  }
  return membership;
}

// --- the thread ---

void Coordinator::Start(CoordinatorEvents events, std::function<bool()> ready) {
  events_ = std::move(events);
  ready_ = std::move(ready);
  events_.on_lease(false, 0);
  thread_ = std::thread([this] { Run(); });
}

void Coordinator::Stop() {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(stopping_, true)) return;
    wake_.notify_all();
  }
  shared_.Cancel();
  if (thread_.joinable()) thread_.join();
}

void Coordinator::Poke() {
  const std::lock_guard lock(mutex_);
  poked_ = true;
  wake_.notify_all();
}

void Coordinator::OnState(std::string text) {
  const std::lock_guard lock(mutex_);
  heard_.push_back(std::move(text));
  poked_ = true;
  wake_.notify_all();
}

void Coordinator::Ask(session::PartitionId partition, const replication::Change& change) {
  const std::lock_guard lock(mutex_);
  asked_.emplace_back(partition, change);
  poked_ = true;
  wake_.notify_all();
}

void Coordinator::Run() {
  for (;;) {
    std::vector<std::string> heard;
    {
      std::unique_lock lock(mutex_);
      wake_.wait_for(lock, std::chrono::milliseconds(kStepMs),
                     [this] { return poked_ || stopping_; });
      poked_ = false;
      if (stopping_) return;
      heard.swap(heard_);
      for (auto& asked : std::exchange(asked_, {}))
        changes_.push_back(std::move(asked));
    }
    for (std::string& text : heard)
      shared_.Adopt(std::move(text)).IgnoreError();  // it is logged
    // First what is known: the store may take seconds to answer.
    if (Tell()) {
      AskStore();
      if (state_.version != told_version_) Tell();
    }
    AnswerCommands();
  }
}

// --- what this node wants of the state ---

bool Coordinator::NoteStore(const absl::Status& status) {
  const std::string why(status.message());
  if (std::exchange(store_error_, why) != why && !status.ok() && !absl::IsCancelled(status))
    options_.log->Log(LogLevel::kWarn, "coordinator.unreachable", {{"why", why}});
  if (status.ok()) {
    silent_since_ = 0;
    return true;
  }
  if (silent_since_ == 0) silent_since_ = options_.clock();
  write_at_ = options_.clock() + kPauseMs;
  detector_.OnStoreSilent();
  return false;
}

void Coordinator::AskStore() {
  const TimeMs now = options_.clock();
  if (now < write_at_) return;
  // A write without an answer may have been carried out: the next attempt begins with a read.
  if (silent_since_ != 0 || now >= read_at_ + kReadMs) {
    if (!NoteStore(shared_.Read())) return;
    read_at_ = now;
  }
  const absl::Status status = shared_.Commit([this](ClusterState* state) {
    if (!IsReplaced()) Wish(state);
    return absl::OkStatus();
  });
  if (NoteStore(status)) changes_.clear();
}

void Coordinator::Wish(ClusterState* state) {
  const TimeMs now = options_.wall_clock();
  NodeEntry& own = state->nodes.at(options_.node);
  // It has started while the store was away.
  if (own.life < shared_.file().life) Register(options_.node, Self(), state).IgnoreError();
  detector_.Observe(events_.links(), options_.clock());
  detector_.Judge(now, state);
  const NodeStatus wanted = WantedStatus(*state);
  if (std::exchange(own.status, wanted) != wanted) own.since = now;
  for (const auto& [partition, change] : changes_)
    Change(partition, own.number, change, state);
  Claim(options_.policy, now, state);
  // Nobody misses it: as when a cluster was made smaller.
  std::erase_if(state->nodes, [&](const auto& node) {
    return !node.second.counted() && node.first != options_.node &&
           now - node.second.since >= options_.policy.replace_after_ms + kForgetMs &&
           CopiesOf(node.first, *state) == 0;
  });
}

NodeStatus Coordinator::WantedStatus(const ClusterState& state) const {
  const NodeStatus status = state.nodes.at(options_.node).status;
  // A node that is counted has to hear of everybody's subscriptions.
  if (status == NodeStatus::kAway)
    return detector_.LinkedWithAll(state) ? NodeStatus::kJoining : status;
  if (draining_) return for_good_ ? NodeStatus::kDraining : NodeStatus::kStopping;
  return status == NodeStatus::kJoining && !ready_() ? status : NodeStatus::kActive;
}

// --- operators ---

void Coordinator::Drain(bool for_good) {
  if (for_good) for_good_ = true;
  draining_ = true;
  Poke();
}

absl::Status Coordinator::Do(std::function<absl::Status()> run, TimeMs patience_ms) {
  const auto command = std::make_shared<Command>(Command{std::move(run)});
  std::unique_lock lock(mutex_);
  commands_.push_back(command);
  poked_ = true;
  wake_.notify_all();
  wake_.wait_for(lock, std::chrono::milliseconds(patience_ms),
                 [&] { return command->answer || stopping_; });
  std::erase(commands_, command);
  return command->answer.value_or(absl::UnavailableError("the coordinator does not answer"));
}

void Coordinator::AnswerCommands() {
  std::vector<std::shared_ptr<Command>> commands;
  {
    const std::lock_guard lock(mutex_);
    commands.swap(commands_);
  }
  for (const std::shared_ptr<Command>& command : commands) {
    absl::Status status = command->run();
    Tell();
    const std::lock_guard lock(mutex_);
    command->answer = std::move(status);
    wake_.notify_all();
  }
}

absl::Status Coordinator::ReadAndCommit(const SharedState::Edit& edit) {
  const absl::Status read = shared_.Read();
  return read.ok() ? shared_.Commit(edit) : absl::UnavailableError(read.message());
}

void Coordinator::Refresh() {
  Do([this] { return shared_.Read(); }, 1'000).IgnoreError();
}

absl::Status Coordinator::Leave() {
  return Do([this] {
    return ReadAndCommit([this](ClusterState* state) {
      if (const size_t copies = CopiesOf(options_.node, *state); copies > 0)
        return absl::FailedPreconditionError(
            absl::StrCat("it has copies of ", copies, " partitions"));
      leaving_ = true;
      state->nodes.erase(options_.node);
      return absl::OkStatus();
    });
  });
}

absl::Status Coordinator::Forget(const std::string& node) {
  return Do([this, node] {
    absl::StatusOr<size_t> lost;
    const absl::Status status = ReadAndCommit([&](ClusterState* state) {
      const auto found = state->nodes.find(node);
      if (found == state->nodes.end() || !found->second.counted())
        return (lost = Remove(node, state)).status();
      return absl::FailedPreconditionError(
          absl::StrCat("'", node,
                       "' lives: stop it first, or let it leave by itself; a node that has ended "
                       "is counted out within some seconds"));
    });
    if (!status.ok()) return status;
    lost_ += *lost;
    options_.log->Log(LogLevel::kWarn, "cluster.node_forgotten",
                      {{"node", node}, {"partitions_lost", *lost}});
    return status;
  });
}

absl::Status Coordinator::Recover(const std::map<session::PartitionId, NodeNumber>& owners) {
  return Do([this, owners] {
    const absl::Status status = ReadAndCommit([&](ClusterState* state) {
      absl::Status all;
      for (const auto& [partition, node] : owners)
        all.Update(Promote(partition, node, state));
      return all;
    });
    if (!status.ok()) return status;
    lost_ += owners.size();
    options_.log->Log(LogLevel::kWarn, "cluster.recovered", {{"partitions", owners.size()}});
    return status;
  });
}

absl::Status Coordinator::RaiseVersion(
    uint32_t version, const std::function<absl::Status(const ClusterState&)>& check) {
  return Do([this, version, check] {
    return ReadAndCommit([&](ClusterState* state) {
      if (state->cluster_version >= version) return absl::OkStatus();
      state->cluster_version = version;
      return check(*state);
    });
  });
}

absl::StatusOr<bool> Coordinator::RestoreState(bool lose_newer) {
  const absl::Status status = Do([this, lose_newer] {
    const absl::Status read = shared_.Read();
    if (!absl::IsNotFound(read)) return read.ok() ? absl::AlreadyExistsError("") : read;
    if (lose_newer || detector_.LinkedWithAll(state_)) return shared_.Restore();
    return absl::FailedPreconditionError(
        "the coordinator has lost the cluster's state, and a node that may know a newer one than "
        "this node cannot be reached; start it, or give it up with --lose-newer");
  });
  if (absl::IsAlreadyExists(status)) return false;
  if (!status.ok()) return status;
  options_.log->Log(LogLevel::kWarn, "coordinator.restored");
  return true;
}

// --- what it says ---

bool Coordinator::Tell() {
  if (std::exchange(told_version_, state_.version) != state_.version)
    events_.on_state(state_.version, shared_.text());
  detector_.Observe(events_.links(), options_.clock());
  if (IsReplaced()) return false;
  TellLease();
  TellMembers();
  TellRows();
  Publish();
  return true;
}

bool Coordinator::IsReplaced() {
  if (replaced_) return true;
  const auto self = state_.nodes.find(options_.node);
  const bool removed = self == state_.nodes.end();
  const bool taken = !removed && (self->second.life > shared_.file().life ||
                                  self->second.store != shared_.file().store);
  // Others serve its sessions by now, and its clients would never hear of it.
  const bool cut_off = counted_until_ > 0 && options_.clock() >= counted_until_ &&
                       silent_since_ != 0 && detector_.IsCutOff(state_) && ready_();
  replaced_ = removed || taken || cut_off;
  if (!replaced_ || leaving_) return replaced_;
  events_.on_lease(false, 0);
  events_.on_replaced(taken     ? "another process has joined the cluster with this node's id"
                      : removed ? "this node was removed from the cluster"
                                : "this node reaches neither another node nor the coordinator",
                      !taken);
  return true;
}

// This node may go on as long as nobody can have counted it out and forgotten it: what the others
// do not wait for they have waited for during lease_ms.
void Coordinator::TellLease() {
  const TimeMs right = options_.lease_ms / 5 * 4;
  const bool counted = state_.nodes.at(options_.node).counted();
  counted_until_ =
      !counted
          ? 0
          : std::max({counted_until_, read_at_ + right, detector_.HeardFromAll(state_) + right});
  if (counted == counted_ && counted_until_ < told_until_ + right / 8) return;
  if (counted != counted_) {
    options_.log->Log(counted ? LogLevel::kInfo : LogLevel::kError,
                      counted ? "coordinator.counted" : "coordinator.counted_out",
                      {{"node_id", options_.node}, {"text", counted ? "joined" : "offline"}});
    options_.log->Log(counted ? LogLevel::kInfo : LogLevel::kError,  // the older names
                      counted ? "coordinator.lease" : "coordinator.lease_lost",
                      {{"held", counted}});
  }
  counted_ = counted;
  told_until_ = counted_until_;
  events_.on_lease(counted, counted_until_);
}

void Coordinator::TellMembers() {
  const TimeMs now = options_.clock();
  std::vector<Member> nodes;
  std::vector<NodeNumber> members;
  size_t others = 0;
  for (const auto& [name, node] : state_.nodes) {
    nodes.push_back({name, node.address, node.number});
    const bool self = name == options_.node;
    if (!self && (node.status == NodeStatus::kActive || node.status == NodeStatus::kJoining))
      ++others;
    if (self || node.counted()) {
      if (out_since_.erase(node.number) > 0) events_.on_gone(node.number, false);
      members.push_back(node.number);
      continue;
    }
    const PeerLink& link = detector_.LinkTo(node.number);
    if (link.up && now - link.heard_at >= PeerLink::kHeardMs) events_.end_link(node.number);
    const auto [out, news] = out_since_.emplace(node.number, now);
    if (news) events_.on_gone(node.number, true);
    if (now < out->second + options_.lease_ms && !link.refused &&
        absl::c_linear_search(told_members_, node.number))
      members.push_back(node.number);  // it may not know yet
  }
  others_ = others;
  if (nodes != told_nodes_) events_.on_nodes(told_nodes_ = std::move(nodes));
  if (members != told_members_) events_.on_members(told_members_ = std::move(members));
}

void Coordinator::TellRows() {
  const auto wanted = WantedBy(state_, options_.policy, options_.wall_clock());
  const NodeNumber self = state_.nodes.at(options_.node).number;
  std::vector<shard::PlacedRow> changed;
  size_t owned = 0;
  told_rows_.resize(state_.rows.size());
  for (uint32_t partition = 0; partition < state_.rows.size(); ++partition) {
    const RowEntry& entry = state_.rows[partition];
    owned += entry.row.owner == self ? 1 : 0;
    const size_t living = state_.LivingCopies(entry.row);
    const bool starved = living > 0 && living < options_.policy.min_copies;
    shard::PlacedRow& told = told_rows_[partition];
    if (told.row == entry.row && told.wanted == wanted[partition] && told.starved == starved)
      continue;
    told = {partition, entry.row, entry.since, wanted[partition], starved};
    changed.push_back(told);
  }
  owned_ = owned;
  if (!changed.empty()) events_.on_rows(changed);
}

void Coordinator::Publish() {
  Standing standing;
  standing.state = state_;
  standing.counted = counted_ && options_.clock() < counted_until_;
  standing.store_silent_ms = silent_since_ == 0 ? 0 : options_.clock() - silent_since_;
  standing.store_error = store_error_;
  standing.lost = lost_;
  const NodeNumber self = state_.nodes.at(options_.node).number;
  TimeMs since = kNever;
  for (const shard::PlacedRow& row : told_rows_) {
    if (row.row.owner == self && !row.wanted.empty() && row.wanted.front() != self)
      ++standing.moving;
    if (state_.LivingCopies(row.row) >= options_.policy.copies) continue;
    since = std::min(since, options_.wall_clock());
    // It may have failed before this process began.
    for (const NodeNumber number : row.wanted) {
      if (const NodeEntry& node = *state_.Find(number); !node.counted())
        since = std::min(since, node.since);
    }
  }
  const std::lock_guard lock(mutex_);
  if (since != kNever)
    standing.at_risk_since = standing_.at_risk_since == 0 ? since : standing_.at_risk_since;
  standing_ = std::move(standing);
}

Standing Coordinator::View() const {
  const std::lock_guard lock(mutex_);
  return standing_;
}

}  // namespace skein::cluster
