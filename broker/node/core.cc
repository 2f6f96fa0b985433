#include "broker/node/core.h"

#include <algorithm>
#include <utility>

#include "broker/base/check.h"
#include "broker/base/overloaded.h"

namespace skein::shard {

// The shard's modules (broker/shard/module.h). Each event reaches them in this order.
template <class Self, class Visit>
[[gnu::always_inline]] inline void Core::ForEachModule(Self* core, Visit visit) {
  const auto each = [&](auto&... modules) __attribute__((always_inline)) {
    (visit(modules), ...);
  };
  // A peer that comes up hears of the routes before any other mail.
  each(core->routes_);
  // Work that is already under way.
  each(core->timers_, core->fanout_, core->replay_, core->feed_);
  // Partitions arrive and leave before the modules run that have waited for them.
  each(core->copies_, core->handover_, core->window_, core->hints_, core->ended_);
  // These publish. After a restart, stored wills go out before presence and sessions act.
  each(core->publish_handler_, core->wills_, core->presence_, core->manager_, core->groups_);
  // Messages go on to other shards and nodes.
  each(core->forwarder_, core->offers_, core->check_);
  // The way back: these find out what is complete, and Promises then releases the replies.
  each(core->tracker_, core->deliverer_, core->claims_, core->registry_, core->catalog_,
       core->promises_);
  // Connections end before waiting clients are admitted and paused clients are read again.
  each(core->closes_, core->own_mail_, core->admission_, core->reader_);
  // Queues are measured after this turn's deliveries.
  each(core->keeper_, core->trimmer_, core->full_queues_);
  each(core->clients_, core->drain_);
}

Core::Core(const ShardOptions& options, const Ports& ports, TimeMs now)
    : state_(options, ports, now),
      access_(services()),
      sender_(services()),
      stored_(services(), [this](session::Session& session) { deliverer_.Pump(session); }),
      window_(services()),
      report_(services()),
      trimmer_(services(), &stored_, &report_),
      deliverer_(services(), &access_, &sender_, &stored_, &window_, &trimmer_, &report_,
                 [this](const auto& session, const auto& delivery) {
                   return ended_.Return(session, delivery);
                 }),
      hold_(services()),
      tracker_(services(), &hold_),
      picker_(options.shares, &state_.cluster, ports.random,
              [this] { return holders_.BacklogsMove(); }),
      holders_(services(), &groups_alarm_),
      taker_(services(), &access_, &deliverer_, &tracker_, &picker_, &holders_),
      paused_(services(), &holders_, &tracker_, &groups_alarm_),
      fanout_(services(), &access_, &deliverer_, &tracker_, &picker_, &holders_),
      hints_(services()),
      feed_(services()),
      forwarder_(services(), &fanout_, &tracker_, &hold_, &hints_, &window_, &picker_, &feed_,
                 &paused_),
      dispatcher_(services(), &fanout_, &forwarder_, &tracker_, &feed_, &paused_),
      promises_(services(), &sender_, &deliverer_, &tracker_),
      offers_(services(), &holders_, &picker_, &taker_, &dispatcher_),
      ended_(services(), &dispatcher_, &stored_, &holders_, &offers_, &report_, &groups_alarm_),
      entries_(services()),
      wills_(services(), &access_, &dispatcher_, &tracker_, &feed_, &entries_),
      presence_(services(), &wills_, &entries_),
      routes_(services(), &holders_),
      group_backlogs_(services(), &holders_, &stored_, &deliverer_, &paused_, &routes_, &ended_,
                      &groups_alarm_),
      full_queues_(services(), &routes_, &report_),
      manager_(services(), &stored_, &ended_, &routes_, &wills_, &presence_),
      claims_(services(), &sender_, &tracker_, &wills_),
      lifecycle_(services(), &access_, &sender_, &dispatcher_, &promises_, &manager_, &wills_,
                 &routes_, &claims_, &presence_),
      registry_(services(), &lifecycle_, &wills_, &presence_),
      backlogs_(services(), &lifecycle_),
      scale_(services(),
             [this](Tally* memory) {
               ended_.WeighUnstored(memory);
               clients_.relays().Weigh(memory);
             }),
      keeper_(services(), &trimmer_, &ended_, &report_, &lifecycle_, &scale_,
              [this] { return !loader_.idle(); }),
      admission_(services(), &lifecycle_, &backlogs_, &claims_, &registry_),
      replay_(services(), &deliverer_),
      rates_(services()),
      connect_handler_(services(), &access_, &sender_, &lifecycle_, &admission_),
      publish_handler_(services(), &access_, &dispatcher_, &tracker_, &promises_, &lifecycle_,
                       &rates_),
      subscribe_handler_(services(), &access_, &routes_, &ended_, &promises_, &lifecycle_,
                         &replay_),
      packet_handler_(services(), &sender_, &deliverer_, &promises_, &lifecycle_, &publish_handler_,
                      &subscribe_handler_),
      reader_(services(), &fanout_, &lifecycle_, &backlogs_, &connect_handler_, &publish_handler_,
              &packet_handler_, &rates_, &wills_),
      timers_(services(), &lifecycle_, &manager_, &backlogs_, &reader_),
      copies_(services()),
      loader_(services(), &manager_, &lifecycle_, &entries_, &modules_),
      resumption_(services(), &lifecycle_, &manager_),
      handover_(services(), &fanout_, &lifecycle_, &manager_, &routes_, &registry_, &copies_,
                &loader_, &resumption_, &modules_),
      desk_(services(), &dispatcher_, &tracker_, &lifecycle_, &manager_),
      check_(services(), &routes_),
      catalog_(services()),
      cluster_events_(services(), &routes_, &forwarder_, &copies_, &handover_, &lifecycle_,
                      &catalog_, &modules_),
      clients_(services(), &reader_, &lifecycle_, &deliverer_, &backlogs_),
      drain_(services(), &lifecycle_, &clients_.relays()),
      closes_(services(), &access_, &promises_, &lifecycle_, &report_),
      groups_(&state_.env.now, &groups_alarm_, &group_backlogs_, &ended_, &dispatcher_),
      own_mail_(&state_.mail.own,
                [this](Mail&& mail) { HandleMail(state_.cluster.self(), std::move(mail)); }),
      startup_(services()) {
  ForEachModule(this, [this](Module& module) { modules_.push_back(&module); });
}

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
  for (Module* const module : modules_)
    module->OnStart();
  // They come one by one, when all that their logs have is complete.
  if (copies_.used()) return copies_.Open();
  for (session::PartitionId partition = state_.env.options.id;
       partition < state_.env.options.partitions; partition += state_.env.options.count)
    loader_.Load(partition);
}

// One stage a turn, so that the mail of a stage has left before the next one begins.
[[gnu::noinline]] void Core::RunStartup() {
  if (stopping_ || !startup_.Advance(IsLoaded(), catalog_.IsBehind())) return;
  more_work_ = true;
  if (startup_.stage() == Startup::Stage::kRecovering) FinishRecovery();
  if (!serving()) return;
  clients_.relayed().Serve();
  cluster_events_.Beat();  // a node that refuses every publish never says that it is ready
  state_.env.ports.progress->serving.fetch_add(1);
}

void Core::FinishRecovery() {
  forwarder_.Begin();  // first, because the modules may publish
  for (Module* const module : modules_)
    module->OnRecovered();
}

void Core::BeginStop() {
  stopping_ = true;
  state_.journal.commit_delay().Disable();
  drain_.SendAllAway();
}

void Core::OnClusterEvent(const ClusterEvent& event) {
  std::visit(Overloaded{
                 [&](const LinkDown& down) {
                   clients_.EndRelays(down.node);
                   cluster_events_.On(down);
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
                 },
                 [&](const LinkUp& up) { cluster_events_.On(up); },
                 [&](const auto& decision) { cluster_events_.OnDecision(decision); },
             },
             event);
}

// As when the node stops, but the shard goes on running.
void Core::Retire(bool by_plan) {
  clients_.shedder().set_retired(true);
  if (!startup_.admitted()) return;
  by_plan ? drain_.BeginPaced() : drain_.SendAllAway();
}

void Core::Beat() {
  constexpr size_t kSweepSteps = 1'000;
  if (state_.env.options.id == 0 && state_.env.trusts_clock)
    state_.env.ports.retained->Sweep(state_.env.now, kSweepSteps);
  clients_.io().CloseDisplaced();
  cluster_events_.Beat();
}

// Often enough: who is not looked at before is refused by its receivers' queues.
void Core::LookForRoom() {
  QueueBudgets& budgets = state_.quota.budgets;
  room_signal_ = budgets.node().signal();
  if (state_.env.options.count > 1) budgets.Exchange();
  state_.quota.tight = rules_refuse_ || state_.quota.pressure == Pressure::kNoPublishes ||
                       state_.journal.disk_full() || budgets.nearly_full() ||
                       (state_.cluster.has_others() && state_.env.Routes()->marked() > 0);
}

void Core::ChangePressure(Pressure pressure) {
  if (std::exchange(state_.quota.pressure, pressure) != Pressure::kNone) return;
  state_.quota.heavy(Resource::kMemory).AwaitWeighing(state_.env.now);
  state_.quota.budgets.node().Signal();
}

void Core::SetQueueRules(const QueueRules& rules) {
  if (!manager_.SetQueueRules(rules)) return;
  rules_refuse_ = std::any_of(rules.begin(), rules.end(), [](const QueueRule& rule) {
    return rule.when_full == QueueRule::WhenFull::kRefuse;
  });
  LookForRoom();
  full_queues_.ReviewAll();
}

[[gnu::noinline]] void Core::ServeSomeBehind() {
  more_work_ |= state_.journal.queues().Deliver();
  clients_.ServeBehind();
}

// One handler a kind: a kind without one does not compile.
void Core::HandleMail(ShardAddress from, Mail&& mail) {
  if (!state_.cluster.IsUp(from)) return;  // of a link that is gone
  std::visit(
      Overloaded{
          [&](ForwardedPublish& publish) { forwarder_.OnForwarded(from, std::move(publish)); },
          [&](const PublishDone& done) { tracker_.OnDone(from, done); },
          [&](const GroupOffer& offer) { taker_.On(from, offer); },
          [&](const GroupAnswer& answer) { offers_.On(from, answer); },
          [&](RouteChange& change) {
            check_.OnSequence(from, change.sequence);
            routes_.On(from, &change);
          },
          [&](const RouteReset& reset) { routes_.On(from, reset); },
          [&](const RouteReady& ready) {
            routes_.On(from, ready);
            state_.mail.PassOn(from, ready);
          },
          [&](const RoutesKnown& known) { routes_.On(from, known); },
          [&](const RouteAsk&) { routes_.TellAll(from); },
          [&](const RouteDigest& digest) { check_.OnDigest(from, digest); },
          [&](const RouteApplied& applied) {
            state_.cluster.SetRoutesApplied(from, applied.sequence);
          },
          [&](const RetainedChange& change) { feed_.OnChange(change); },
          [&](const RetainedDigestMail& digest) { feed_.OnDigest(from, *digest.digest); },
          [&](const RowChange& change) {
            cluster_events_.On(from, change);
            state_.mail.PassOn(from, change);
          },
          [&](CopiedFrame& frame) { copies_.On(from, std::move(frame)); },
          [&](CopiedState& part) { copies_.On(from, std::move(part)); },
          [&](const CopyAnswer& answer) { copies_.On(from, answer); },
          [&](const PayloadWanted& wanted) { copies_.On(from, wanted); },
          [&](const PayloadSent& sent) { copies_.On(from, sent); },
          [&](ClientClaim& claim) { registry_.On(from, std::move(claim)); },
          [&](ClientRelease& release) { registry_.On(from, std::move(release)); },
          [&](const CatalogMail& said) { catalog_.On(from.node(), said); },
          [&](const RollCall& call) { registry_.On(from, call); },
          [&](const ClaimAnswer& answer) { admission_.OnAnswer(from, answer); },
          [&](std::unique_ptr<MovedConnection>& moved) { clients_.io().Adopt(std::move(moved)); },
          [&](const RouteMarker&) { SKEIN_CHECK(false) << "RouteMerger takes the markers"; },
          [&](const RelayOpen&) { clients_.OnRelayMail(from, &mail); },
          [&](const RelayData&) { clients_.OnRelayMail(from, &mail); },
          [&](const RelayCredit&) { clients_.OnRelayMail(from, &mail); },
          [&](const RelayEnd&) { clients_.OnRelayMail(from, &mail); },
      },
      mail);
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
  ForEachModule(this, [this](auto& module) { more_work_ |= module.OnTurn(); });
  if (!serving()) RunStartup();
}

TimeMs Core::NextWake() const {
  TimeMs at =
      std::min({state_.wheel.NextWake(state_.env.now), state_.journal.commit_delay().next_at(),
                serving() ? kNever : state_.env.now + Startup::kLookMs});
  ForEachModule(this, [&at](const auto& module) { at = std::min(at, module.NextWake()); });
  return at;
}

void Core::PublishOwn(const OwnMessage& own) {
  if (state_.env.ports.sys == nullptr) return;
  state_.env.ports.sys->Set(own.kept, state_.env.now);
  if (own.everywhere && state_.cluster.clustered()) feed_.Announce(own.kept);
  Dispatcher::Options options;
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
}

void Core::Commit() {
  if (state_.journal.commit_delay().idle()) {
    state_.journal.store().Commit();
    return OnDurable();
  }
  const session::Lsn before = state_.journal.durable();
  state_.journal.store().CommitUpTo(
      state_.journal.commit_delay().Close(state_.journal.last(), state_.env.now_micros));
  OnDurable();
  more_work_ |= state_.journal.durable() !=
                before;  // the store does not wake the shard for cancelled records
}

void Core::OnStore() {
  more_work_ |= loader_.OnStore();
  more_work_ |= state_.journal.queues().Deliver();
  OnDurable();
}

void Core::OnDurable() {
  const session::Lsn durable = copies_.OnStore();
  state_.journal.set_durable(durable);
  const session::Lsn last = state_.journal.last();
  ForEachModule(this, [&](auto& module) { more_work_ |= module.OnDurable(durable); });
  if (!replay_.idle()) more_work_ |= replay_.Run();  // those that waited for their SUBACK
  more_work_ |= reader_.CanResume() || state_.journal.last() != last || copies_.any_whole();
}

}  // namespace skein::shard
