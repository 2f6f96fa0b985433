#include "broker/shard/node/core.h"

#include <utility>

#include "broker/base/overloaded.h"

namespace skein::shard {

Core::Core(const ShardOptions& options, const Ports& ports, TimeMs now)
    : Parts(options, ports, now) {}

Core::~Core() {
  for (ConnectionSlot slot = 0; slot < state_.connections.slots(); ++slot) {
    state_.connections[slot].out.Clear(state_.connections.chunks);
    state_.wheel.Cancel(&state_.connections[slot].timer);
  }
  state_.sessions.ForEach([&](session::Session& session) {
    state_.wheel.Cancel(&session.timer());
    session.DropOutbound();
  });
}

void Core::Start() {
  ApplyQueueRules();
  for (Module* const module : modules_)
    module->OnStart();
}

// One stage a turn, so that the mail of a stage has left before the next one begins.
[[gnu::noinline]] void Core::RunStartup() {
  const auto& awaits_definitions = state_.env.ports.awaits_definitions;
  if (startup_.stage() == Startup::Stage::kCatchingUp && awaits_definitions && awaits_definitions())
    return;
  if (stopping_ || !startup_.Advance(IsLoaded(), catalog_.IsBehind())) return;
  more_work_ = true;
  if (startup_.stage() == Startup::Stage::kRecovering) FinishRecovery();
  if (!serving()) return;
  clients_.relayed().Serve();
  ownership_.events().Beat();  // a node that refuses every publish never says that it is ready
  state_.env.ports.progress->serving.fetch_add(1);
}

void Core::FinishRecovery() {
  forwarder_.Begin();  // first, because the modules may publish
  for (Module* const module : modules_)
    module->OnRecovered();
}

void Core::BeginStop() {
  stopping_ = true;
  state_.journal.BeginStop();
  due_.BeginStop();
  forwarder_.BeginStop();
  retained_.BeginStop();
  drain_.DisconnectAll();
}

void Core::OnClusterEvent(const ClusterEvent& event) {
  std::visit(Overloaded{
                 [&](const LinkDown& down) {
                   clients_.EndRelays(down.node);
                   ownership_.events().On(down);
                 },
                 [](const LinkProbe&) {},  // the links send the padding
                 [&](const ClockDispute& dispute) { state_.env.trusts_clock = !dispute.disputed; },
                 [&](const NodeAdmitted& admitted) {
                   startup_.Admit();
                   clients_.shedder().set_retired(false);
                   state_.env.trusts_clock = !admitted.clock_disputed;
                 },
                 [&](const NodeRetired& retired) { Retire(retired.planned); },
                 [&](const DrainBegun& drain) {
                   if (drain.refuse_clients) clients_.shedder().set_retired(true);
                   state_.connections.drain_pace.Fit(clients_.size(), drain.until - state_.env.now);
                   surplus_.Stop();
                   if (!drain.stops) return;
                   dismissals_.EndWaitsAt(drain.until);
                   clients_.shedder().RefuseCallers();
                   drain_.BeginCallers();
                 },
                 [&](const CloseSockets& order) { surplus_.Begin(order); },
                 [&](const LinkUp& up) { ownership_.events().On(up); },
                 [&](const auto& decision) { ownership_.events().OnDecision(decision); },
             },
             event);
}

// As when the node stops, but the shard goes on running.
void Core::Retire(bool by_plan) {
  clients_.shedder().set_retired(true);
  if (by_plan) retained_.BeginLeave();
  if (!startup_.admitted()) return;
  by_plan ? drain_.BeginPaced() : drain_.DisconnectAll();
}

void Core::Beat() {
  retained_.Beat();
  clients_.io().CloseDisplaced();
  ownership_.events().Beat();
}

// Often enough: who is not looked at before is refused by its receivers' queues.
void Core::LookForRoom() {
  QueueBudgets& budgets = state_.quota.budgets;
  room_signal_ = budgets.node().signal();
  if (state_.env.options.count > 1) budgets.Exchange();
  state_.quota.tight = state_.quota.any_marked() ||
                       state_.quota.pressure == Pressure::kNoPublishes ||
                       state_.journal.disk_full() || budgets.over_level() || budgets.full() ||
                       (state_.cluster.has_others() && state_.env.Routes()->marked() > 0);
}

void Core::ChangePressure(Pressure pressure) {
  if (std::exchange(state_.quota.pressure, pressure) != Pressure::kNone) return;
  state_.quota.heavy(Resource::kMemory).AwaitWeighing(state_.env.now);
  state_.quota.budgets.node().Signal();
}

bool Core::ApplyQueueRules() {
  return manager_.SetQueueRules(declared_.WithOwnRules(state_.env.options.queue_rules));
}

void Core::Redefine(const Definitions& definitions) {
  const Definitions before = state_.env.Redefine(definitions);
  const ShardOptions& options = state_.env.options;
  groups_.picker().Redefine(state_.env.shares, options.queues);
  if (options.queues != before.queues) access_.RecheckWorkers();
  queues_.ends().OnRedefined();
  rates_.OnRedefined();
  state_.tracing.OnRedefined();
  state_.quota.budgets.SetLimits(options);
  state_.quota.connector_budgets.SetLimits(options);
  const bool other_bounds = ApplyQueueRules() || options.limits != before.limits;
  for (Module* const module : modules_)
    module->OnRedefined(before);
  edge_router_.VoidPermits();
  more_work_ = true;
  if (!other_bounds) return;
  state_.quota.budgets.node().Signal();
  state_.quota.connector_budgets.node().Signal();
  LookForRoom();
  quotas_.full_queues().ReviewAll();
}

// Out of line, so that a turn without pages pays nothing for them.
[[gnu::noinline]] void Core::HandOutPages() {
  more_work_ = true;
  const QueueReader& reader = state_.journal.queues();
  while (const size_t left = reader.pages_left()) {
    WithReaders([](auto&... parts) { (parts.TakePages(), ...); });
    SKEIN_CHECK(reader.pages_left() < left) << "Parts::WithReaders() lacks a part that reads";
  }
}

[[gnu::noinline]] void Core::ServeSomeBehind() {
  if (state_.journal.queues().Collect()) HandOutPages();
  clients_.ServeBehind();
}

void Core::OnAuthDecision(ConnectionSlot slot, uint32_t generation,
                          const auth::Decision& decision) {
  Connection* connection = state_.connections.Find(slot, generation);
  if (connection == nullptr || !connection->open()) return;
  connect_handler_.OnDecision(*connection, decision);
  backlogs_.CountStranger(*connection);
}

void Core::Tick() {
  more_work_ = false;
  const auto run = [this](auto& module) {
    if (module.OnTurn()) more_work_ = true;
  };
  WithModules([&](auto&... modules) { (run(modules), ...); });
  if (!serving()) RunStartup();
}

TimeMs Core::NextWake() {
  TimeMs at = std::min(state_.wheel.NextWake(state_.env.now),
                       serving() ? kNever : state_.env.now + Startup::kPollMs);
  WithModules([&at](auto&... modules) { ((at = std::min(at, modules.NextWake())), ...); });
  return at;
}

void Core::PublishOwn(const OwnMessage& own) {
  if (state_.env.ports.sys == nullptr) return;
  state_.env.ports.sys->Set(own.kept, state_.env.now);
  if (own.everywhere && state_.cluster.clustered()) retained_.Announce(own.kept);
  publish::Dispatcher::Options options;
  options.node_only = !own.everywhere;
  dispatcher_.Publish(own.message, nullptr, options);
}

// Writing may free room for queued messages, which make connections dirty again. These are written
// in the same turn, but only for a few rounds, so that a fast reader with a long queue cannot hold
// the shard.
void Core::CarryOut() {
  constexpr int kRounds = 4;
  Commit();
  if (!state_.connections.departures.empty()) clients_.Move();
  for (int round = 0; round < kRounds && !state_.connections.dirty.empty(); ++round) {
    clients_.Flush();
    Commit();
  }
  if (streams_.OnTurnEnd()) more_work_ = true;
}

void Core::Commit() {
  state_.journal.store().Commit();
  OnDurable();
}

void Core::OnStore() {
  more_work_ |= ownership_.loader().OnStore();
  if (state_.journal.queues().Collect()) HandOutPages();
  OnDurable();
}

void Core::OnDurable() {
  const session::Lsn own = ownership_.copies().OnStore();
  jobs_.lender().OnOwnDurable(own);
  const session::Lsn durable = std::min(own, state_.journal.loan_writes().confirmed());
  state_.journal.set_durable(durable);
  const session::Lsn last = state_.journal.last();
  const auto tell = [&](auto& module) {
    if (module.OnDurable(durable)) more_work_ = true;
  };
  WithModules([&](auto&... modules) { (tell(modules), ...); });
  if (retained_outlet_.ContinueReplays()) more_work_ = true;
  more_work_ |= reader_.CanResume() || state_.journal.last() != last;
}

}  // namespace skein::shard
