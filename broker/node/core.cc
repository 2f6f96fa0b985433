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
  each(core->publish_handler_, core->wills_, core->presence_, core->sessions_, core->groups_);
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
    : state_(options, Complete(ports), now),
      access_(&state_),
      sender_(&state_),
      stored_(&state_, [this](session::Session& session) { deliverer_.Pump(session); }),
      window_(&state_),
      report_(&state_),
      trimmer_(&state_, &stored_, &report_),
      deliverer_(&state_, &access_, &sender_, &stored_, &window_, &trimmer_, &report_,
                 [this](const auto& session, const auto& delivery) {
                   return ended_.Return(session, delivery);
                 }),
      hold_(&state_),
      tracker_(&state_, &hold_),
      picker_(options.shares, &state_.cluster, ports.random,
              [this] { return holders_.BacklogsMove(); }),
      holders_(&state_, &groups_alarm_),
      taker_(&state_, &access_, &deliverer_, &tracker_, &picker_, &holders_),
      paused_(&state_, &holders_, &tracker_, &groups_alarm_),
      fanout_(&state_, &access_, &deliverer_, &tracker_, &picker_, &holders_),
      hints_(&state_),
      feed_(&state_),
      forwarder_(&state_, &fanout_, &tracker_, &hold_, &hints_, &window_, &picker_, &feed_,
                 &paused_),
      dispatcher_(&state_, &fanout_, &forwarder_, &tracker_, &feed_, &paused_),
      promises_(&state_, &sender_, &deliverer_, &tracker_),
      offers_(&state_, &holders_, &picker_, &taker_, &dispatcher_),
      ended_(&state_, &dispatcher_, &stored_, &holders_, &offers_, &report_, &groups_alarm_),
      entries_(&state_),
      wills_(&state_, &access_, &dispatcher_, &tracker_, &feed_, &entries_),
      presence_(&state_, &wills_, &entries_),
      routes_(&state_, &holders_),
      group_backlogs_(&state_, &holders_, &stored_, &deliverer_, &paused_, &routes_, &ended_,
                      &groups_alarm_),
      full_queues_(&state_, &routes_, &report_),
      sessions_(&state_, &stored_, &ended_, &routes_, &wills_, &presence_),
      claims_(&state_, &sender_, &tracker_, &wills_),
      lifecycle_(&state_, &access_, &sender_, &dispatcher_, &promises_, &sessions_, &wills_,
                 &routes_, &claims_, &presence_),
      registry_(&state_, &lifecycle_, &wills_, &presence_),
      backlogs_(&state_, &lifecycle_),
      scale_(&state_,
             [this](Tally* memory) {
               ended_.WeighUnstored(memory);
               clients_.relays().Weigh(memory);
             }),
      keeper_(&state_, &trimmer_, &ended_, &report_, &lifecycle_, &scale_,
              [this] { return !loader_.idle(); }),
      admission_(&state_, &lifecycle_, &backlogs_, &claims_, &registry_),
      replay_(&state_, &deliverer_),
      rates_(&state_),
      connect_handler_(&state_, &access_, &sender_, &lifecycle_, &admission_),
      publish_handler_(&state_, &access_, &dispatcher_, &tracker_, &promises_, &lifecycle_,
                       &rates_),
      subscribe_handler_(&state_, &access_, &routes_, &ended_, &promises_, &lifecycle_, &replay_),
      packet_handler_(&state_, &sender_, &deliverer_, &promises_, &lifecycle_, &publish_handler_,
                      &subscribe_handler_),
      reader_(&state_, &fanout_, &lifecycle_, &backlogs_, &connect_handler_, &publish_handler_,
              &packet_handler_, &rates_),
      timers_(&state_, &lifecycle_, &sessions_, &backlogs_, &reader_),
      copies_(&state_),
      loader_(&state_, &hints_, &window_, &ended_, &wills_, &presence_, &sessions_, &lifecycle_,
              &entries_),
      resumption_(&state_, &lifecycle_, &sessions_),
      handover_(&state_, &fanout_, &lifecycle_, &sessions_, &routes_, &registry_, &copies_,
                &loader_, &resumption_, &modules_),
      desk_(&state_, &dispatcher_, &tracker_, &lifecycle_, &sessions_),
      check_(&state_, &routes_),
      catalog_(&state_),
      cluster_events_(&state_, &routes_, &forwarder_, &copies_, &handover_, &lifecycle_, &catalog_,
                      &modules_),
      clients_(&state_, &reader_, &lifecycle_, &deliverer_, &backlogs_),
      drain_(&state_, &lifecycle_, &clients_.relays()),
      closes_(&state_, &access_, &promises_, &lifecycle_, &report_),
      groups_(&state_.now, &groups_alarm_, &group_backlogs_, &ended_, &dispatcher_),
      own_mail_(&state_.out.own,
                [this](Mail&& mail) { HandleMail(state_.cluster.self(), std::move(mail)); }),
      startup_(&state_) {
  ForEachModule(this, [this](Module& module) { modules_.push_back(&module); });
}

Ports Core::Complete(Ports ports) {
  ports.peer = [this](const Connection& connection) { return clients_.io().PeerOf(connection); };
  return ports;
}

Core::~Core() {
  for (ConnectionSlot slot = 0; slot < state_.connections.slots(); ++slot) {
    state_.connections[slot].out.Clear(state_.chunks);
    state_.wheel.Cancel(&state_.connections[slot].timer);
  }
  state_.sessions.ForEach([&](session::Session& session) {
    state_.wheel.Cancel(&session.timer());
    session.DropOutbound();
  });
}

void Core::Start() {
  catalog_.Load();
  // They come one by one, when all that their logs have is complete.
  if (copies_.used()) return copies_.Open();
  for (session::PartitionId partition = state_.options.id; partition < state_.options.partitions;
       partition += state_.options.count)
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
  state_.ports.progress->serving.fetch_add(1);
}

void Core::FinishRecovery() {
  forwarder_.Begin();  // first, because the modules may publish
  for (Module* const module : modules_)
    module->OnRecovered();
}

void Core::BeginStop() {
  stopping_ = true;
  state_.commit_delay.Disable();
  drain_.SendAllAway();
}

void Core::OnClusterEvent(const ClusterEvent& event) {
  std::visit(Overloaded{
                 [&](const LinkDown& down) {
                   clients_.EndRelays(down.node);
                   cluster_events_.On(down);
                 },
                 [](const LinkProbe&) {},  // the links send the padding
                 [&](const ClockDispute& dispute) { state_.trusts_clock = !dispute.disputed; },
                 [&](const NodeAdmitted& admitted) {
                   startup_.Admit();
                   clients_.shedder().set_retired(false);
                   state_.trusts_clock = !admitted.clock_disputed;
                 },
                 [&](const NodeRetired& retired) { Retire(retired.planned); },
                 [&](const DrainBegun& drain) {
                   if (drain.refuse_clients) clients_.shedder().set_retired(true);
                   state_.drain_pace.Fit(clients_.size(), drain.until - state_.now);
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
  if (state_.options.id == 0 && state_.trusts_clock)
    state_.ports.retained->Sweep(state_.now, kSweepSteps);
  clients_.io().CloseDisplaced();
  cluster_events_.Beat();
}

// Often enough: who is not looked at before is refused by its receivers' queues.
void Core::LookForRoom() {
  QueueBudgets& budgets = state_.budgets;
  room_signal_ = budgets.node().signal();
  if (state_.options.count > 1) budgets.Exchange();
  state_.tight = rules_refuse_ || state_.pressure == Pressure::kNoPublishes ||
                 state_.ports.store->full() || budgets.nearly_full() ||
                 (state_.cluster.has_others() && state_.Routes()->marked() > 0);
}

void Core::ChangePressure(Pressure pressure) {
  if (std::exchange(state_.pressure, pressure) != Pressure::kNone) return;
  state_.heavy(Resource::kMemory).AwaitWeighing(state_.now);
  state_.budgets.node().Signal();
}

void Core::SetQueueRules(const QueueRules& rules) {
  if (!sessions_.SetQueueRules(rules)) return;
  rules_refuse_ = std::any_of(rules.begin(), rules.end(), [](const QueueRule& rule) {
    return rule.when_full == QueueRule::WhenFull::kRefuse;
  });
  LookForRoom();
  full_queues_.ReviewAll();
}

[[gnu::noinline]] void Core::ServeSomeBehind() {
  more_work_ |= state_.queue_reader.Deliver();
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
            PassOn(from, ready);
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
            PassOn(from, change);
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

template <class T>
void Core::PassOn(ShardAddress from, const T& mail) {
  const ClusterMap& cluster = state_.cluster;
  if (from.node() == cluster.self().node() || !cluster.IsPartnerOf(from)) return;
  for (ShardId shard = 0; shard < state_.options.count; ++shard) {
    if (shard != state_.options.id) state_.out.heard.push_back({from, shard, mail});
  }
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
  TimeMs at = std::min({state_.wheel.NextWake(state_.now), state_.commit_delay.next_at(),
                        serving() ? kNever : state_.now + Startup::kLookMs});
  ForEachModule(this, [&at](const auto& module) { at = std::min(at, module.NextWake()); });
  return at;
}

void Core::PublishOwn(const OwnMessage& own) {
  if (state_.ports.sys == nullptr) return;
  state_.ports.sys->Set(own.kept, state_.now);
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
  if (!state_.out.moves.empty()) clients_.Move();
  for (int round = 0; round < kRounds && !state_.out.dirty.empty(); ++round) {
    clients_.Flush();
    Commit();
  }
}

void Core::Commit() {
  if (state_.commit_delay.idle()) {
    state_.ports.store->Commit();
    return OnDurable();
  }
  const session::Lsn before = state_.durable;
  state_.ports.store->CommitUpTo(state_.commit_delay.Close(state_.last_lsn, state_.now_micros));
  OnDurable();
  more_work_ |=
      state_.durable != before;  // the store does not wake the shard for cancelled records
}

void Core::OnStore() {
  more_work_ |= loader_.OnStore();
  more_work_ |= state_.queue_reader.Deliver();
  OnDurable();
}

void Core::OnDurable() {
  const session::Lsn durable = state_.durable = copies_.OnStore();
  const session::Lsn last = state_.last_lsn;
  ForEachModule(this, [&](auto& module) { more_work_ |= module.OnDurable(durable); });
  if (!replay_.idle()) more_work_ |= replay_.Run();  // those that waited for their SUBACK
  more_work_ |= reader_.CanResume() || state_.last_lsn != last || copies_.any_whole();
}

}  // namespace skein::shard
