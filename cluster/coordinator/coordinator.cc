#include "cluster/coordinator/coordinator.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/status.h"
#include "cluster/coordinator/patient_store.h"
#include "cluster/coordinator/placement.h"

namespace skein::cluster {

using shard::NodeNumber;

namespace {

constexpr TimeMs kStepMs = 100;                  // between steps when nothing happens
constexpr std::chrono::seconds kStoreSilent{2};  // whether the call has failed yet or not

absl::Status Pause(const std::function<bool()>& give_up) {
  for (int i = 0; i < 10; ++i) {
    if (give_up()) return absl::CancelledError("stopped while waiting for the coordinator");
    std::this_thread::sleep_for(std::chrono::milliseconds(MembershipCore::kPauseMs / 10));
  }
  return absl::OkStatus();
}

}  // namespace

Coordinator::Coordinator(CoordinatorOptions options)
    : options_(std::move(options)),
      shared_(std::make_unique<PatientStore>(std::move(options_.store),
                                             [this](auto waited) { WhileTheStoreWaits(waited); }),
              options_.data_dir, options_.partitions, options_.cluster_version, options_.log) {}

// --- joining ---

NodeEntry Coordinator::Self() const {
  NodeEntry self;
  self.address = options_.address;
  self.zone = options_.zone;
  self.machine = options_.machine;
  self.shards = options_.shards;
  self.store = shared_.file().store;
  self.life = shared_.file().life;
  self.status = NodeStatus::kAway;  // until it has found the others
  self.since = options_.wall_clock();
  return self;
}

absl::Status Coordinator::AwaitUpgrade(const std::function<bool()>& give_up) {
  if (!options_.upgrade) return absl::OkStatus();
  for (;;) {
    const absl::StatusOr<std::string> wait =
        options_.upgrade(shared_.store(), options_.wall_clock());
    if (IsFinal(wait.status())) return wait.status();
    if (NoteStore(wait.status())) {
      options_.on_waiting(*wait);
      if (wait->empty()) return absl::OkStatus();
    }
    RETURN_IF_ERROR(Pause(give_up));
  }
}

absl::Status Coordinator::AwaitClusterOrRightToForm(const std::function<bool()>& give_up) {
  const NodeFile& file = shared_.file();
  if (!options_.may_form || (!state_.id.empty() && !file.restored)) return absl::OkStatus();
  for (;;) {
    const absl::StatusOr<std::string> read = shared_.store()->Read();
    if (IsFinal(read.status())) return read.status();
    if (NoteStore(read.status()) &&
        (!read->empty() || options_.may_form(file.has_data || file.restored)))
      return absl::OkStatus();
    RETURN_IF_ERROR(Pause(give_up));
  }
}

absl::StatusOr<Membership> Coordinator::Join(const std::function<bool()>& give_up) {
  RETURN_IF_ERROR(AwaitUpgrade(give_up));
  RETURN_IF_ERROR(shared_.Load());
  if (const auto self = state_.nodes.find(options_.node);
      self != state_.nodes.end() && shared_.file().restored)
    damaged_backup_ = JudgeStore(options_.node, self->second.store, 0, /*damaged=*/true, state_);
  RETURN_IF_ERROR(AwaitClusterOrRightToForm(give_up));
  for (;;) {
    const absl::Status status = JoinThroughStore();
    // Another node was a moment faster in forming the cluster.
    if (IsForeignDirectory(status) && state_.id.empty() && life_begun_) shared_.file().Remove();
    if (IsFinal(status)) return status;
    if (NoteStore(status)) break;
    const bool needs_answer = options_.ran_alone && !absl::IsNotFound(status);
    const auto known = state_.nodes.find(options_.node);
    // A store that is not trusted has to leave the in-sync sets first.
    if (!needs_answer && known != state_.nodes.end() &&
        known->second.store == shared_.file().store &&
        (life_begun_ || JudgeOwnStore() == StoreVerdict::kTrust)) {
      BeginLife();
      RETURN_IF_ERROR(shared_.file().Save());
      options_.log->Log(LogLevel::kWarn, "coordinator.away",
                        {{"text", "the node starts with what it knew of the cluster"}});
      break;
    }
    RETURN_IF_ERROR(Pause(give_up));
  }
  if (lost_ > 0) {
    options_.log->Log(LogLevel::kError, "store.replaced",
                      {{"data_dir", options_.data_dir},
                       {"partitions", lost_},
                       {"text",
                        "the last in-sync copies of these partitions were on the data directory "
                        "that this node had before: they go on from older copies, or empty"}});
  }
  options_.policy = ChooseCopies(options_.policy, state_);
  core_.emplace(MembershipOptions{options_.node, Self(), options_.policy, options_.lease_ms,
                                  options_.evict_ms, shared_.evictions(), options_.log,
                                  options_.guards_budget},
                &state_);
  Publish();
  return MakeMembership();
}

absl::Status Coordinator::JoinThroughStore() {
  if (shared_.file().restored) RETURN_IF_ERROR(shared_.FormFromBackup(options_.wall_clock()));
  RETURN_IF_ERROR(shared_.Read([this](const auto& stored) { return CheckDirectory(stored); }));
  if (!life_begun_) {
    RETURN_IF_ERROR(CheckStore());
    BeginLife();
  }
  // From now on the directory is this cluster's, and this life of it has begun.
  RETURN_IF_ERROR(shared_.file().Save());
  return shared_.Commit([&](ClusterState* state) {
    const bool forms = state->version == 0;
    state->copies = static_cast<uint32_t>(ChooseCopies(options_.policy, *state).copies);
    const absl::StatusOr<size_t> lost =
        Register(options_.node, Self(), state, shared_.file().restored || shared_.file().has_data);
    lost_ = std::max(lost_, lost.value_or(0));
    if (forms && shared_.file().has_data) ClaimAll(options_.node, state);
    return lost.status();
  });
}

absl::Status Coordinator::CheckDirectory(const ClusterState& stored) const {
  const NodeFile& file = shared_.file();
  const auto known = stored.nodes.find(options_.node);
  const bool listed = known != stored.nodes.end();
  const bool used_before = file.life > (life_begun_ ? 1U : 0U);
  if (used_before && listed && known->second.store != 0 && known->second.store != file.store)
    return file.Superseded(options_.node);
  const auto is_own = [&](const RowEntry& entry) {
    return listed && entry.row.owner == known->second.number;
  };
  if (!options_.ran_alone || std::all_of(stored.rows.begin(), stored.rows.end(), is_own))
    return absl::OkStatus();
  return ForeignDirectoryError(absl::StrCat(
      "data_dir ", file.data_dir,
      " has run without its coordinator, and other nodes own partitions by now. ", kKeepDirectory,
      " Start the node without the coordinator again, until its clients have their messages"));
}

StoreVerdict Coordinator::JudgeOwnStore() const {
  const bool damaged = options_.set_damaged_aside != nullptr;
  if (damaged && damaged_backup_ && state_.nodes.contains(options_.node)) return *damaged_backup_;
  return JudgeStore(options_.node, shared_.file().store, shared_.file().life + 1, damaged, state_);
}

void Coordinator::BeginLife() {
  if (std::exchange(life_begun_, true)) return;
  const auto known = state_.nodes.find(options_.node);
  const bool same = known != state_.nodes.end() && known->second.store == shared_.file().store;
  shared_.BeginLife(same ? known->second.life : 0);
}

// Before the new life is saved: after a crash in between the store is judged again.
absl::Status Coordinator::CheckStore() {
  const StoreVerdict verdict = JudgeOwnStore();
  if (verdict == StoreVerdict::kTrust) return absl::OkStatus();
  if (verdict == StoreVerdict::kSetAside) {
    const absl::StatusOr<std::string> folder = std::exchange(options_.set_damaged_aside, nullptr)();
    if (!folder.ok()) return absl::FailedPreconditionError(folder.status().message());
    options_.log->Log(LogLevel::kError, "store.damaged_set_aside", {{"folder", *folder}});
    RETURN_IF_ERROR(shared_.Load());
    return shared_.Read();
  }
  const NodeNumber self = state_.nodes.at(options_.node).number;
  const absl::Status status = shared_.Commit([&](ClusterState* state) {
    lost_ = std::max(lost_, TakeOutOfSync(self, verdict, state));
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  options_.log->Log(LogLevel::kError,
                    verdict == StoreVerdict::kReverted ? "store.reverted" : "store.damaged_kept",
                    {{"data_dir", options_.data_dir}});
  return absl::OkStatus();
}

Membership Coordinator::MakeMembership() const {
  Membership membership{
      state_.nodes.at(options_.node).number, shared_.file().store, {}, state_.rows};
  membership.damaged = options_.set_damaged_aside != nullptr;
  for (const auto& [name, node] : state_.nodes) {
    if (node.counted() || name == options_.node) membership.members.push_back(node.number);
  }
  return membership;
}

// --- the thread ---

void Coordinator::Start(CoordinatorEvents events) {
  events_ = std::move(events);
  shared_.SaveBehind();
  Poke();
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

void Coordinator::Post(std::function<void()> input, bool urgent) {
  const std::lock_guard lock(mutex_);
  inputs_.push_back(std::move(input));
  poked_ |= urgent;
  if (urgent) wake_.notify_all();
}

void Coordinator::OnState(std::string text) {
  Post([this, text = std::move(text)] { shared_.Adopt(text).IgnoreError(); });  // it is logged
}

void Coordinator::Ask(session::PartitionId partition, const replication::Change& change) {
  Post([this, partition, change] { core_->Ask(partition, change); });
}

void Coordinator::ReportLag(NodeNumber node, TimeMs ms) {
  Post([this, node, ms] { core_->OnLag(node, ms); }, /*urgent=*/false);
}

void Coordinator::ReportOrphan(session::PartitionId partition, uint64_t log_end) {
  Post([this, partition, log_end] { core_->OnOrphan(partition, log_end); });
}

void Coordinator::ReportCopyGivenUp(session::PartitionId partition, NodeNumber node,
                                    const std::string& why) {
  Post([this, partition, node, why] { core_->OnCopyGivenUp(partition, node, why); });
}

void Coordinator::ReportRefusing() {
  Post([this] { core_->OnRefusing(); });
}

void Coordinator::ReportReverted() {
  Post([this] { core_->OnReverted(); });
}

void Coordinator::OnDeposed() {
  Post([this] { core_->OnDeposed(); });
}

void Coordinator::Intend(Intent intent) {
  Post([this, intent] { core_->Intend(intent); });
  const std::lock_guard lock(mutex_);
  view_.node.intent = intent_ = std::max(intent_, intent);
}

void Coordinator::Run() {
  for (;;) {
    {
      std::unique_lock lock(mutex_);
      wake_.wait_for(lock, std::chrono::milliseconds(kStepMs),
                     [this] { return poked_ || stopping_; });
      poked_ = false;
      if (stopping_) return;
    }
    TakeInputs();
    Step();
    if (core_->store_due()) AskStore();
    AnswerCommands();
  }
}

void Coordinator::TakeInputs() {
  std::vector<std::function<void()>> inputs;
  {
    const std::lock_guard lock(mutex_);
    inputs.swap(inputs_);
  }
  for (const std::function<void()>& input : inputs)
    input();
}

void Coordinator::WhileTheStoreWaits(std::chrono::milliseconds waited) {
  if (!core_) return;  // it joins
  if (waited >= kStoreSilent) core_->OnStoreSilent(stepped_at_);
  TakeInputs();
  Step();
}

void Coordinator::Step() {
  if (std::exchange(told_version_, state_.version) != state_.version)
    events_.on_state(state_.version, shared_.text());
  Observation observation = events_.observe();
  observation.disk.busy_ms = std::max(observation.disk.busy_ms, shared_.disk().busy_ms);
  observation.disk.full |= shared_.disk().full;
  stepped_at_ = observation.now;
  MembershipEffects effects = core_->Step(std::move(observation));
  if (effects.probe_disk) shared_.ProbeDisk();
  if (effects.fate == Fate::kRestart) shared_.SaveEvictions(core_->evictions());
  events_.carry_out(std::move(effects));
  Publish();
}

bool Coordinator::NoteStore(const absl::Status& status) {
  const std::string why(status.message());
  store_code_ = status.code();
  if (std::exchange(store_error_, why) != why && !status.ok() && !absl::IsCancelled(status))
    options_.log->Log(LogLevel::kWarn, "coordinator.unreachable", {{"why", why}});
  if (!status.ok() && core_) core_->OnStoreSilent(stepped_at_);
  return status.ok();
}

void Coordinator::AskStore() {
  if (core_->read_due()) {
    const TimeMs began = stepped_at_;
    const absl::Status read = shared_.Read();
    if (!(read.ok() && write_failure_) && !NoteStore(read)) return;
    core_->OnRead(began);
    Step();  // the read may have brought news
    if (!core_->store_due()) return;
  }
  const absl::Status status = shared_.Commit([this](ClusterState* state) {
    core_->Wish(state);
    if (write_failure_ && write_failure_->version == state->version) ++state->version;  // a probe
    return absl::OkStatus();
  });
  if (status.ok()) write_failure_.reset();
  if (!status.ok() && !write_failure_) write_failure_ = {stepped_at_, state_.version};
  if (NoteStore(status)) core_->OnCommitted();
  if (state_.version != told_version_) Step();
}

// --- operators ---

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
    Step();
    const std::lock_guard lock(mutex_);
    command->answer = std::move(status);
    wake_.notify_all();
  }
}

absl::Status Coordinator::ReadAndCommit(const SharedState::Edit& edit) {
  const absl::Status read = shared_.Read();
  return read.ok() ? shared_.Commit(edit) : absl::UnavailableError(read.message());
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

absl::Status Coordinator::Edit(SharedState::Edit edit) {
  return Do([this, edit = std::move(edit)] { return ReadAndCommit(edit); },
            MembershipCore::kReadMs);
}

absl::StatusOr<bool> Coordinator::RestoreState(bool lose_newer) {
  const auto restore = [this, lose_newer] {
    const absl::Status read = shared_.Read();
    if (!absl::IsNotFound(read)) return read.ok() ? absl::AlreadyExistsError("") : read;
    if (lose_newer || core_->detector().FindUnlinked(state_) == nullptr) return shared_.Restore();
    return absl::FailedPreconditionError(
        "the coordinator has lost the cluster's state, and a node that may know a newer one than "
        "this node cannot be reached; start it, or give it up with --lose-newer");
  };
  absl::Status status = Do(restore);
  // The status lists a new link as up before the peer has answered its first ping.
  for (TimeMs waited = 0; absl::IsFailedPrecondition(status) && waited < PeerLink::kHeardMs;
       waited += kStepMs) {
    std::this_thread::sleep_for(std::chrono::milliseconds(kStepMs));
    status = Do(restore);
  }
  if (absl::IsAlreadyExists(status)) return false;
  if (!status.ok()) return status;
  options_.log->Log(LogLevel::kWarn, "coordinator.restored");
  return true;
}

void Coordinator::Publish() {
  CoordinatorView view{{}, core_->View(), store_error_, lost_};
  if (write_failure_) {
    view.node.store_silent_ms =
        std::max({view.node.store_silent_ms, stepped_at_ - write_failure_->since, TimeMs{1}});
  }
  view.store_refuses = store_code_ == absl::StatusCode::kPermissionDenied ||
                       store_code_ == absl::StatusCode::kUnauthenticated;
  view.state_missing = store_code_ == absl::StatusCode::kNotFound;
  const std::lock_guard lock(mutex_);
  view.node.intent = intent_;
  view.state = std::move(view_.state);
  if (view.state != state_) view.state = state_;  // a copy allocates twice for each partition
  view_ = std::move(view);
}

std::vector<Member> Coordinator::Nodes() const {
  const std::lock_guard lock(mutex_);
  return MembersIn(view_.state);
}

CoordinatorView Coordinator::View() const {
  const std::lock_guard lock(mutex_);
  return view_;
}

}  // namespace skein::cluster
