#include "tests/sim/machines.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/algorithm/container.h"
#include "broker/base/check.h"
#include "tests/sim/machine.h"

namespace skein::sim {

using cluster::ClusterState;
using cluster::NodeStatus;
using shard::NodeNumber;

namespace {

constexpr TimeMs kRestartMs = 300;
constexpr TimeMs kDrainMs = 20'000;
constexpr TimeMs kStopMs = 1'000;
constexpr int kReadsARound = 8;

}  // namespace

Machines::Machines(const Options& options, std::mt19937_64* random)
    : options_(options),
      evict_ms_(options.flaw == Flaw::kHasty ? 2'000 : cluster::MembershipOptions().evict_ms),
      random_(*random) {
  store_.id = "simulated";
  store_.version = 1;
  store_.cluster_version = options.node.cluster_version;
  store_.rows.resize(kPartitions);
  for (NodeNumber number = 0; number < nodes(); ++number) {
    store_.nodes[NodeName(number)] = {number, "host:1", 1, 1, NodeStatus::kActive};
    store_.nodes[NodeName(number)].shards = options.node.shards;
  }
  StoreDeal(options.policy, 0, &store_);
  shard::NodeOptions shards = options.node;
  for (const std::vector<NodeNumber>& wanted : WantedBy(store_, options.policy, 0)) {
    const auto partition = static_cast<session::PartitionId>(shards.placed.size());
    replication::Row row{1, wanted.front(), {}};
    for (const NodeNumber number : wanted)
      row.in_sync.push_back({number, 1});
    absl::c_sort(row.in_sync);
    store_.rows[partition] = {row, 1};
    shards.placed.push_back({partition, row, 1, wanted});
  }
  for (NodeNumber number = 0; number < nodes(); ++number) {
    Machine& machine = *machines_.emplace_back(std::make_unique<Machine>(number, this));
    machine.is.to.resize(nodes());
    machine.ends.resize(nodes());
    machine.known = store_;
    MakeCore(&machine);
  }
  shards.partitions = kPartitions;
  shards.copies = static_cast<NodeNumber>(options.policy.copies);
  shards.min_copies = static_cast<uint32_t>(options.policy.min_copies);
  shards.placement = [this](NodeNumber number) { return machines_[number].get(); };
  node_ = std::make_unique<shard::Node>(shards);
  node_->disk_runs = node_->mail_runs = node_->table_runs = false;
  for (const auto& machine : machines_) {
    for (NodeNumber peer = 0; peer < nodes(); ++peer)
      machine->ends[peer].link = {.node = peer, .up = true, .heard_at = now(), .up_since = now()};
  }
  Log();
}

Machines::~Machines() = default;

Machines::Condition& Machines::condition(NodeNumber number) {
  return machines_[number]->is;
}

bool Machines::Runs(NodeNumber number) const {
  return machines_[number]->core.has_value();
}

bool Machines::Acts(NodeNumber number) const {
  return machines_[number]->acts();
}

// Shards that stop accept no connection; see Core::listens().
bool Machines::Serves(NodeNumber number) const {
  const Machine& machine = *machines_[number];
  return Runs(number) && node_->Serves(number) && !machine.retired && machine.end_at == kNever;
}

bool Machines::IsReady(NodeNumber number) const {
  const Machine& machine = *machines_[number];
  return Serves(number) && machine.acts() && !machine.drain &&
         (machine.report.ready || options_.flaw == Flaw::kReadyWithoutCopies);
}

bool Machines::IsWhole(size_t nodes) const {
  const auto wanted = WantedBy(store_, options_.policy, now());
  for (size_t partition = 0; partition < wanted.size(); ++partition) {
    const replication::Row& row = store_.rows[partition].row;
    if (wanted[partition].empty() || row.owner != wanted[partition].front() ||
        row.in_sync.size() != wanted[partition].size() ||
        store_.LivingCopies(row) != row.in_sync.size())
      return false;
  }
  return store_.nodes.size() == nodes && absl::c_all_of(store_.nodes, [this](const auto& node) {
           return IsReady(node.second.number);
         });
}

std::vector<ShardId> Machines::ShardsOf(NodeNumber number) const {
  std::vector<ShardId> shards(options_.node.shards);
  absl::c_iota(shards, static_cast<ShardId>(number * shards.size()));
  return shards;
}

// --- processes ---

void Machines::MakeCore(Machine* machine) {
  cluster::MembershipOptions options;
  options.node = NodeName(machine->number);
  options.self = {machine->number, "host:1", node_ ? node_->DiskOf(machine->number) : 1,
                  machine->life, NodeStatus::kAway};
  options.self.shards = options_.node.shards;
  options.policy = options_.policy;
  options.evict_ms = evict_ms_;
  options.evictions = std::exchange(machine->evictions, 0);
  options.log = machine;
  machine->core.emplace(std::move(options), &machine->known);
  machine->losses.assign(nodes(), {});
  machine->clogs.assign(nodes(), cluster::ClogMeter(evict_ms_));
}

void Machines::Kill(NodeNumber number) {
  Machine& machine = *machines_[number];
  machine.start_at = kNever;
  if (!machine.core) return;
  on_death(number);
  machine.core.reset();
  machine.drain.reset();
  machine.sync_began = machine.end_at = kNever;
  node_->Die(number);
  node_->LoseUnsyncedRetained(number);
  Log();
}

void Machines::Start(NodeNumber number) {
  if (!Runs(number)) machines_[number]->start_at = now();
}

void Machines::Terminate(NodeNumber number) {
  Machine& machine = *machines_[number];
  if (Runs(number) && !machine.drain)
    machine.drain.emplace(
        cluster::StopOptions{.node = NodeName(number), .drain_ms = kDrainMs, .log = &machine},
        now());
}

void Machines::Leave(NodeNumber number) {
  if (Runs(number)) machines_[number]->core->Intend(cluster::Intent::kLeave);
}

// As DrainNode() and Shard::Stop().
void Machines::StepStop(Machine* machine) {
  const NodeNumber number = machine->number;
  if (machine->end_at != kNever) {
    const bool stopped = absl::c_all_of(
        ShardsOf(number), [this](ShardId shard) { return node_->core(shard).stopped(); });
    if (stopped) machine->end_at = std::min(machine->end_at, now() + kTickMs);  // for its last mail
    if (now() >= machine->end_at) Kill(number);
    return;
  }
  const cluster::NodeDrain::Seen seen{
      cluster::CoordinatorView{machine->known, machine->core->View()}, true, node_->Serves(number),
      node_->IsEmptied(number)};
  if (const auto event = machine->drain->Step(seen, now())) Tell(machine, *event);
  machine->core->Intend(machine->drain->intent());
  if (!machine->drain->over()) return;
  on_death(number);
  node_->Stop(number);
  machine->end_at = now() + kStopMs;
}

// As Coordinator::JoinThroughStore(). False: the node waits for the store.
bool Machines::Register(Machine* machine) {
  using cluster::StoreVerdict;
  const NodeNumber number = machine->number;
  const std::string name = NodeName(number);
  if (!machine->is.reaches_store) {
    const bool starts = machine->known.nodes.contains(name) && !machine->damaged;
    if (starts) ++machine->life;
    return starts;
  }
  ClusterState next = store_;
  machine->damaged &= options_.flaw != Flaw::kTrustsItsStore;
  const StoreVerdict verdict =
      JudgeStore(name, node_->DiskOf(number), ++machine->life, machine->damaged, next);
  if (verdict == StoreVerdict::kSetAside) {
    LoseDisk(number);
  } else if (verdict != StoreVerdict::kTrust) {
    if (options_.flaw != Flaw::kTrustsItsStore) TakeOutOfSync(number, verdict, &next);
    machine->life = std::max(machine->life, next.nodes.at(name).life + 1);
  }
  const TimeMs wall = now() + machine->is.clock_ahead_ms;
  const cluster::NodeEntry self{
      0, "host:1", node_->DiskOf(number), machine->life, NodeStatus::kAway, wall};
  SKEIN_CHECK(cluster::Register(name, self, &next).ok() && next.nodes.at(name).number == number);
  Write(std::move(next));
  machine->known = store_;
  return true;
}

void Machines::Boot(Machine* machine) {
  if (machine->is.sync_ms == kNever || !Register(machine)) return;
  machine->start_at = kNever;
  machine->retired = false;
  machine->report = {};
  for (NodeNumber peer = 0; peer < nodes(); ++peer)
    machine->ends[peer] = {{peer}, false, 0};
  MakeCore(machine);
  Place(machine->known);
  node_->Boot(machine->number, machine->damaged, machine->is.clock_ahead_ms);
  Place(store_);
}

void Machines::Skip(TimeMs ms) {
  node_->Sneak(ms);
  for (const auto& machine : machines_)
    machine->resumed_at = now();
}

void Machines::TickMembership() {
  node_->Sneak(kTickMs);
  const bool beats = ++ticks_ % (1'000 / kTickMs) == 0;
  for (const NodeNumber number : node_->TakeDeposed()) {
    if (Runs(number)) machines_[number]->core->OnDeposed();
  }
  for (const auto& machine : machines_) {
    if (machine->is.stalled) machine->resumed_at = now();
    if (now() >= machine->start_at) Boot(machine.get());
  }
  for (const auto& at : machines_) {
    for (const auto& peer : machines_) {
      if (at != peer && at->acts()) RunLink(at.get(), peer.get());
    }
  }
  const size_t first = random_() % machines_.size();
  for (size_t i = 0; i < machines_.size(); ++i) {
    Machine* const machine = machines_[(first + i) % machines_.size()].get();
    if (machine->acts()) Step(machine);
    if (machine->acts() && machine->drain) StepStop(machine);
    if (machine->acts() && beats) node_->Beat(machine->number);
    if (machine->acts() && machine->core->store_due()) AskStore(machine);
  }
  Log();
  node_->CheckInvariants();
}

void Machines::Tick() {
  TickMembership();
  for (int round = 0; round < kRoundsATick; ++round) {
    RunShards();
    on_round();
  }
  for (const auto& at : machines_) {
    for (const auto& peer : machines_) {
      if (at != peer && at->acts() && ticks_ % 2 == 0) at->MeasureSendQueue(*peer);
    }
  }
}

// --- shards and disks ---

void Machines::LoseDisk(NodeNumber number) {
  node_->LoseDisk(number);
  machines_[number]->known = {};
  machines_[number]->damaged = false;
}

void Machines::DamageDisk(NodeNumber number) {
  machines_[number]->damaged = true;
  for (session::PartitionId id = 0; id < kPartitions; ++id) {
    if (store_.rows[id].row.in_sync.size() > 1)
      node_->store(ShardsOf(number)[id % options_.node.shards]).Damage(id);
  }
}

void Machines::PhotographDisk(NodeNumber number) {
  machines_[number]->photographed = {machines_[number]->life, machines_[number]->known};
  for (const ShardId shard : ShardsOf(number))
    node_->store(shard).Photograph();
}

void Machines::RevertDisk(NodeNumber number) {
  std::tie(machines_[number]->life, machines_[number]->known) = machines_[number]->photographed;
  for (const ShardId shard : ShardsOf(number))
    node_->store(shard).Revert();
}

void Machines::RunDisk(NodeNumber number) {
  Machine* const machine = machines_[number].get();
  for (const ShardId shard : ShardsOf(number))
    node_->SetFull(machine->is.full, shard);
  machine->sync_began = std::min(machine->sync_began, now());
  if (now() - machine->sync_began < machine->is.sync_ms) return;
  machine->sync_began = kNever;
  node_->MakeNodeDurable(machine->number);
  // Partitions are loaded a read after the other, and a round is long for a read.
  for (int reads = 0; reads < kReadsARound && node_->AwaitsDisk(machine->number); ++reads)
    node_->MakeNodeDurable(machine->number);
}

void Machines::RunShards() {
  const ShardId each = options_.node.shards;
  for (ShardId shard = 0; shard < node_->shards(); ++shard) {
    if (!Acts(shard / each)) continue;
    if (shard % each == 0 && !OneIn(4)) RunDisk(shard / each);
    node_->Step(shard);
  }
  for (const auto& from : machines_) {
    for (const auto& to : machines_) {
      if (CarriesMail(from->number, to->number)) Carry(from.get(), *to);
    }
  }
}

void Machines::Tell(Machine* machine, const shard::ClusterEvent& event) {
  if (const auto* probe = std::get_if<shard::LinkProbe>(&event))
    machine->ends[probe->node].padding = shard::kProbeBytes;
  if (std::holds_alternative<shard::NodeAdmitted>(event) &&
      std::exchange(machine->retired, false)) {
    // Only a simulated first process serves before it is admitted, and so begins to drain.
    for (const ShardId shard : ShardsOf(machine->number))
      node_->core(shard).state().connections.draining = false;
  }
  if (std::holds_alternative<shard::NodeRetired>(event) && node_->Serves(machine->number) &&
      !std::exchange(machine->retired, true))
    on_death(machine->number);
  if (!on_decision || on_decision(machine->number, event)) node_->Tell(machine->number, event);
}

// --- the membership core and its store ---

void Machines::Step(Machine* machine) {
  cluster::Observation observation{
      now(), now(), {}, node_->Serves(machine->number), {}, node_->IsEmptied(machine->number)};
  // The machine's clock may have been set since the process started.
  observation.wall += machine->is.clock_ahead_ms - node_->ClockAhead(machine->number);
  observation.peers_synced = node_->HavePeersSynced(machine->number);
  observation.lacks_retained = node_->LacksRetained(machine->number);
  for (const Machine::End& end : machine->ends) {
    if (end.link.node != machine->number && end.wanted) observation.links.push_back(end.link);
  }
  if (options_.flaw != Flaw::kIgnoresDisk)
    observation.disk = {std::max<TimeMs>(now() - machine->sync_began, 0), machine->is.full};
  cluster::MembershipEffects effects = machine->core->Step(std::move(observation));
  for (shard::ClusterEvent& event : effects.for_shards) {
    if (auto* const lease = std::get_if<shard::LeaseChanged>(&event)) {
      for (TimeMs* const time : {&lease->until, &lease->confirmed_until}) {
        if (*time != 0 && *time != kNever) *time += node_->ClockAhead(machine->number);
      }
    }
    Tell(machine, event);
  }
  machine->report = std::move(effects.report);
  for (Machine::End& end : machine->ends) {
    if (effects.links) {
      end.wanted = absl::c_any_of(
          *effects.links, [&](const auto& member) { return member.number == end.link.node; });
    }
    if (absl::c_linear_search(effects.end_links, end.link.node))
      ResetLink(machine->number, end.link.node);
  }
  if (effects.fate == cluster::Fate::kLeft) return Terminate(machine->number);
  if (!effects.fate) return;
  machine->evictions = machine->core->evictions();
  Kill(machine->number);
  if (effects.fate == cluster::Fate::kRestart) machine->start_at = now() + kRestartMs;
}

// As Coordinator::AskStore().
void Machines::AskStore(Machine* machine) {
  if (!machine->is.reaches_store) return machine->core->OnStoreSilent(now());
  if (machine->core->read_due()) {
    if (machine->known.version != store_.version) machine->known = store_;
    machine->core->OnRead(now());
    Step(machine);
    if (!machine->core) return;
  }
  for (;;) {
    ClusterState next = machine->known;
    machine->core->Wish(&next);
    Tamper(*machine, &next);
    if (next == machine->known) break;
    if (machine->known.version == store_.version) {
      Write(std::move(next));
      if (OneIn(100)) return machine->core->OnStoreSilent(now());  // the answer is lost
      machine->known = store_;
      break;
    }
    machine->known = store_;
  }
  machine->lagging.clear();
  machine->core->OnCommitted();
  Step(machine);
}

void Machines::Tamper(const Machine& machine, ClusterState* next) const {
  for (auto& [name, node] : next->nodes) {
    const bool self = node.number == machine.number;
    if (options_.flaw == Flaw::kRefusalIsVerdict && !self && node.counted() &&
        machine.ends[node.number].link.refused)
      node.SetAway(now(), "refused");
    if (options_.flaw == Flaw::kStaysUnlinked && self && node.why.starts_with("it had no link"))
      node = machine.known.nodes.at(name);
  }
  if (options_.flaw != Flaw::kDropsOnItsOwn) return;
  for (cluster::RowEntry& entry : next->rows) {
    for (const NodeNumber node : machine.lagging) {
      const replication::Copy copy{node, node_->DiskOf(node)};
      if (entry.row.owner == machine.number && entry.row.Has(copy))
        entry.row = entry.row.Without(copy);
    }
  }
}

void Machines::Write(ClusterState next) {
  for (const auto& [name, node] : next.nodes) {
    const auto before = store_.nodes.find(name);
    if (before != store_.nodes.end() && before->second.counted() && !node.counted()) ++evictions_;
  }
  ++next.version;
  store_ = *cluster::ParseState(Format(next));
  Place(store_);
}

void Machines::Place(const ClusterState& state) {
  for (session::PartitionId partition = 0; partition < state.rows.size(); ++partition)
    node_->Place({partition, state.rows[partition].row, state.rows[partition].since, {}});
}

}  // namespace skein::sim
