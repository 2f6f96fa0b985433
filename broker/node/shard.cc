#include "broker/node/shard.h"

#include <algorithm>
#include <utility>

#include "broker/mqtt/message_cache.h"
#include "broker/node/event_tag.h"
#include "broker/topology/route_order.h"

namespace skein::shard {
namespace {

constexpr TimeMs kBeatMs = 1'000;
constexpr size_t kSweepSteps = 1'000;

}  // namespace

Shard::Shard(const ShardOptions& options, Ports ports, BrokerShared* shared,
             std::unique_ptr<net::EventLoop> loop)
    : shared_(*shared),
      loop_(std::move(loop)),
      inbox_(loop_.get()),
      core_(options, Complete(std::move(ports)), shared->clock.Now()),
      state_(core_.state()),
      peers_(&state_, loop_.get(), shared->peers, PeerHooks()),
      clients_(&core_, loop_.get(), &shared->listeners),
      acceptor_(&state_, loop_.get(), &shared->listeners, &clients_),
      relays_(&state_, loop_.get(), &shared->listeners, &peers_),
      relayed_(&core_, &clients_, &acceptor_, &peers_) {}

Ports Shard::Complete(Ports ports) {
  ports.stats = &stats_;
  ports.peer = [this](const Connection& connection) { return clients_.PeerOf(connection); };
  ports.wall_clock = net::Clock::Wall;
  ports.wake = [this] { loop_->Wake(); };
  ports.auth_answer = [this](ConnectionSlot slot, uint32_t generation, auth::Decision decision) {
    inbox_.AddAuthAnswer({slot, generation, std::move(decision)});
  };
  return ports;
}

PeerLinks::Hooks Shard::PeerHooks() {
  return {[this](ShardAddress from, Mail* mail) { OnPeerMail(from, mail); },
          [this](ShardId to, PeerEvent event) {
            shared_.shards[to]->inbox().AddPeerEvent(std::move(event));
          },
          [this] {
            return std::any_of(shared_.shards.begin(), shared_.shards.end(), [](auto& shard) {
              return shard->inbox().peer_backlog() > kMostPeerBacklog;
            });
          }};
}

// --- from the start to the end -------------------------------------------------------------------

// Clients are let in when every shard knows the routes of every recovered session: else an early
// publish would miss one.
void Shard::Recover() {
  core_.BeginTick(shared_.clock.Now());
  TakeInbox();  // the rules, before any will
  core_.Recover();
  CarryOut();
  while (!stopping() && !core_.Settled())
    Turn(100);
  AwaitShards(&shared_.settled);
  recovered_ = true;  // what peers are told from now on is complete
  AwaitPeers();
  core_.BeginTick(shared_.clock.Now());
  core_.FinishRecovery();
  CarryOut();
  // A client that another shard lets in and sends here must not meet a session whose last
  // connection has not been seen off.
  AwaitShards(&shared_.finished);
}

void Shard::AwaitShards(std::atomic<uint32_t>* arrived) {
  if (arrived->fetch_add(1) + 1 == state_.options.count) {
    for (auto& shard : shared_.shards)
      shard->Wake();
  }
  while (!stopping() && arrived->load() < state_.options.count)
    Turn(100);
}

// Whoever connects before the other nodes' routes are known would publish past their subscribers,
// and so would a will.
void Shard::AwaitPeers() {
  const TimeMs deadline = shared_.clock.Now() + state_.options.join_timeout_ms;
  admitted_ |= state_.ports.placement == nullptr;
  while (!stopping() && !(admitted_ && state_.cluster.Joined())) {
    const TimeMs left = deadline - shared_.clock.Now();
    if (left <= 0) return;
    Turn(static_cast<int>(std::min<TimeMs>(left, 100)));
  }
  // Its first publishers would be refused. No longer: it may take a coordinator that is away.
  constexpr TimeMs kSettleMs = 2'000;
  const TimeMs settled = shared_.clock.Now() + kSettleMs;
  while (!stopping() && !state_.cluster.Settled() && shared_.clock.Now() < settled)
    Turn(10);
}

void Shard::Run() {
  mqtt::MessageCache message_cache;
  Recover();
  core_.BeginTick(shared_.clock.Now());
  relayed_.Serve();
  CarryOut();
  core_.cluster_events().Beat();  // a node that refuses every publish never says that it is ready
  acceptor_.Start();
  shared_.serving.fetch_add(1);
  turn_ended_ = shared_.clock.NowMicros();
  while (!stopping()) {
    int timeout_ms = 0;
    if (!more_work_) {
      const TimeMs now = turn_ended_ / 1'000;
      const TimeMs wake = std::min({core_.NextWake(), acceptor_.resume_at(), next_beat_});
      timeout_ms = static_cast<int>(std::clamp<TimeMs>(wake - now, 0, 1'000));
    }
    Turn(timeout_ms);
  }
  Stop();
}

void Shard::Stop() {
  acceptor_.Stop();
  state_.commit_delay.Disable();
  core_.BeginTick(shared_.clock.Now());
  SendClientsAway();
  CarryOut();
  const TimeMs deadline = state_.now + kStopGraceMs;
  while ((state_.connections.size() + relays_.size() > 0 || !core_.claims().idle()) &&
         shared_.clock.Now() < deadline)
    Turn(50);
  relays_.CloseAll();
  for (ConnectionSlot slot = 0; slot < state_.connections.slots(); ++slot) {
    Connection& connection = state_.connections[slot];
    if (connection.state != Connection::State::kFree) Close(connection);
  }
  // What they were told last has to arrive.
  const TimeMs farewell = shared_.clock.Now() + kStopGraceMs;
  while (!peers_.Finish() && shared_.clock.Now() < farewell)
    Turn(50);
  core_.catalog_keeper().Stop();
}

// --- one turn ------------------------------------------------------------------------------------

void Shard::Turn(int timeout_ms) {
  // Also while the shard starts or stops: no event announces the rest of a peer's routes.
  const auto events = loop_->Wait(peers_.has_unread() ? 0 : timeout_ms);
  const int64_t began = shared_.clock.NowMicros();
  core_.BeginTurn(began);
  LookAtMemory();
  Dispatch(events);
  clients_.ReadAgain();
  peers_.ReadAgain();
  TakeInbox();
  core_.OnStore();
  acceptor_.Tick();
  more_work_ = questions_.Run(&core_, state_);
  more_work_ |= RecheckCertificates();
  core_.Tick();
  if (state_.now >= next_beat_) Beat();
  CarryOut();
  EndTurn(began);
}

[[gnu::noinline]] void Shard::Beat() {
  if (emptying_ == Emptying::kUnderWay) SendSomeAway();
  const bool due = state_.now >= next_second_;
  if (due) next_second_ = state_.now + kBeatMs;
  next_beat_ = emptying_ == Emptying::kUnderWay ? state_.now + DrainPace::kStepMs : next_second_;
  if (!due) return;
  if (state_.options.id == 0) state_.ports.retained->Sweep(state_.now, kSweepSteps);
  peers_.Beat();
  clients_.CloseDisplaced();
  core_.cluster_events().Beat();
}

void Shard::LookAtMemory() {
  MemoryWatch& memory = shared_.memory;
  if (memory.Look(state_.now)) [[unlikely]] {
    for (auto& shard : shared_.shards)
      shard->Wake();
  }
  core_.SetPressure(memory.pressure());
  if (memory.round() == memory_round_) [[likely]]
    return;
  memory_round_ = memory.round();
  core_.backlogs().End(memory.backlog());
  relays_.EndSlow(memory.backlog());
}

void Shard::EndTurn(int64_t began) {
  turn_ended_ = shared_.clock.NowMicros();
  const int64_t took = turn_ended_ - began;
  acceptor_.set_overloaded(took > int64_t{state_.limits.max_loop_lag_ms} * 1'000);
  stats_.loop_lag.Observe(static_cast<uint64_t>(took));
  stats_.heartbeat.Set(turn_ended_);
  if (state_.timed.empty()) return;
  state_.timed.Flush(turn_ended_, [this](uint8_t kind) -> LatencyHistogram& {
    return kind < ShardState::kSentOf ? stats_.publish_ack[kind]
                                      : stats_.publish_deliver[kind - ShardState::kSentOf];
  });
}

// --- what has come -------------------------------------------------------------------------------

void Shard::Dispatch(std::span<const net::EventLoop::Event> events) {
  TakeMail();
  for (const net::EventLoop::Event& event : events) {
    const uint64_t id = IdOf(event.tag);
    switch (SourceOf(event.tag)) {
      case EventSource::kClient:
        clients_.OnEvent(id, event.events);
        break;
      case EventSource::kRelay:
        relays_.OnEvent(id, event.events);
        break;
      case EventSource::kPeer:
        peers_.OnEvent(id, event.events);
        break;
      case EventSource::kListener:
        acceptor_.OnEvent(static_cast<uint16_t>(id));
    }
    ServeBehind();
  }
}

[[gnu::noinline]] void Shard::ServeSomeBehind() {
  core_.TakePages();
  for (const SlotAndGeneration& each : std::exchange(state_.out.behind, {})) {
    Connection* const connection = state_.connections.Find(each.slot, each.generation);
    if (connection == nullptr) continue;
    connection->queued_behind = 0;
    if (connection->state == Connection::State::kServing && !RelayedClients::Has(*connection))
      clients_.Exchange(*connection);
  }
}

void Shard::TakeMail() {
  const ShardOptions& options = state_.options;
  MailBatch batch;
  for (ShardId from = 0; from < options.count; ++from) {
    if (from == options.id) continue;
    ShardMailbox& box = *shared_.mailboxes[from][options.id];
    // Bounded: what is pushed meanwhile waits for the next turn.
    for (size_t i = 0; i < ShardMailbox::kDefaultCapacity && box.Pop(&batch); ++i) {
      for (Mail& mail : batch) {
        if (auto* moved = std::get_if<std::unique_ptr<MovedConnection>>(&mail)) {
          clients_.Adopt(std::move(*moved));
        } else {
          core_.OnMail({options.node, from}, std::move(mail));
          ServeBehind();
        }
      }
      batch.clear();
    }
  }
}

void Shard::TakeInbox() {
  if (inbox_.empty()) return;
  Inbox::Contents contents = inbox_.Take(recovered_);
  if (contents.origin_filters) core_.SetOriginFilters(*std::move(contents.origin_filters));
  if (!contents.peer_events.empty()) core_.SetNow(shared_.clock.NowMicros());
  for (PeerEvent& event : contents.peer_events) {
    inbox_.OnHandled(event);
    OnPeerEvent(&event);
  }
  for (const OwnMessage& message : contents.own_messages)
    core_.PublishOwn(message);
  if (contents.queue_rules.has_value()) core_.SetQueueRules(*contents.queue_rules);
  if (contents.users_changed) core_.RecheckUsers();
  if (contents.rules.has_value()) {
    core_.SetRules(std::move(*contents.rules));
    certificates_next_ = 0;
    inbox_.OnRulesApplied();
  }
  for (const Inbox::AuthAnswer& answer : contents.auth_answers)
    core_.OnAuthDecision(answer.slot, answer.generation, answer.decision);
  for (net::Fd& fd : contents.connectors) {
    stats_.connections_accepted.Add();
    clients_.Open(fd.Release(), nullptr, static_cast<uint16_t>(shared_.listeners.size()),
                  state_.now,
                  std::make_unique<auth::Decision>(
                      auth::Decision::Allow({.superuser = true, .any_session = true})));
  }
}

void Shard::OnPeerEvent(PeerEvent* event) {
  switch (event->kind) {
    case PeerEvent::Kind::kUp:
      peers_.OnUp(event->node, event->epoch, std::move(event->routes));
      return core_.cluster_events().OnPeerUp(event->node, event->shard, event->yes);
    case PeerEvent::Kind::kConnection:
      return peers_.OnConnection(event->node, event->epoch, std::move(*event->connection));
    case PeerEvent::Kind::kRoutes:
      return peers_.OnRoutes(event->node);
    case PeerEvent::Kind::kDown:
      peers_.OnDown(event->node);
      relays_.EndOf(event->node);
      relayed_.EndOf(event->node);
      return core_.cluster_events().OnPeerDown(event->node);
    case PeerEvent::Kind::kGone:
    case PeerEvent::Kind::kRows:
    case PeerEvent::Kind::kMembers:
    case PeerEvent::Kind::kLease:
    case PeerEvent::Kind::kExcused:
      return core_.cluster_events().OnDecision(*event);
    case PeerEvent::Kind::kAdmit:
      admitted_ = true;
      acceptor_.Stop();
      return acceptor_.Retire(false);
    case PeerEvent::Kind::kRetire:
      // As when the node stops, but it goes on running. Repeated, for a client may be between two
      // shards.
      acceptor_.Retire();
      if (!admitted_) return acceptor_.Start();  // a client must not wait long for a node that does
      if (!event->yes || emptying_ == Emptying::kDone) return SendClientsAway();
      emptying_ = Emptying::kUnderWay;
      state_.draining = true;
      next_beat_ = state_.now;
      return;
    case PeerEvent::Kind::kDrain:
      if (event->yes) acceptor_.Retire();
      return state_.drain_pace.Fit(state_.connections.size() + relays_.size(),
                                   event->until - state_.now);
    case PeerEvent::Kind::kMail:
      if (!peers_.IsCurrent(event->node, event->epoch)) return;
      for (Mail& mail : event->mail)
        OnPeerMail({event->node, event->shard}, &mail);
  }
}

void Shard::OnPeerMail(ShardAddress from, Mail* mail) {
  // Of a shard that its node did not speak of.
  if (!state_.cluster.IsUp(from)) return;
  switch (SideOf(*mail)) {
    case RelaySide::kNone:
      core_.OnMail(from, std::move(*mail));
      ServeBehind();
      return PassOnHeard();
    case RelaySide::kEdge:
      if (auto* const open = std::get_if<RelayOpen>(mail))
        return clients_.Readmit(relays_.OnReturn(from, open));
      return relays_.OnMail(from, *mail);
    case RelaySide::kOwner:
      return relayed_.OnMail(from, mail);
  }
}

void Shard::PassOnHeard() {
  for (Outputs::Heard& heard : state_.out.heard) {
    PeerEvent event;
    event.kind = PeerEvent::Kind::kMail;
    event.node = heard.from.node();
    event.shard = heard.from.shard();
    event.epoch = peers_.EpochOf(event.node);
    event.mail.push_back(std::move(heard.mail));
    shared_.shards[heard.to]->inbox().AddPeerEvent(std::move(event));
  }
  state_.out.heard.clear();
}

bool Shard::RecheckCertificates() {
  constexpr size_t kSlice = 500;
  const size_t clients = clients_.slots();
  const size_t all = clients + relays_.slots();
  const size_t end = std::min(all, certificates_next_ + kSlice);
  for (; certificates_next_ < end; ++certificates_next_) {
    if (certificates_next_ < clients) {
      clients_.CloseIfRevoked(state_.connections[static_cast<ConnectionSlot>(certificates_next_)]);
    } else {
      relays_.CloseIfRevoked(certificates_next_ - clients);
    }
  }
  return certificates_next_ < all;
}

// --- what leaves ---------------------------------------------------------------------------------

void Shard::CarryOut() {
  core_.Commit();
  MoveOut();
  FlushDirty();
  SendMail();
  more_work_ |=
      relayed_.Resume() || core_.more_work() || clients_.has_unread() || peers_.has_unread();
}

void Shard::MoveOut() {
  auto& moves = state_.out.moves;
  for (size_t i = 0; i < moves.size(); ++i) {  // Readmit() may add some
    Outputs::Move move = std::move(moves[i]);
    if (RelayedClients::Has(state_.connections[move.slot])) {
      relayed_.Return(&move);
      continue;
    }
    if (move.target == state_.cluster.self()) {
      clients_.Readmit(&move);
      continue;
    }
    MovedConnection moved = clients_.Detach(&move);
    if (move.target.node() == state_.options.node) {
      state_.MailTo(move.target).emplace_back(std::make_unique<MovedConnection>(std::move(moved)));
    } else {
      relays_.Start(std::move(moved), move.target);
    }
  }
  moves.clear();
}

void Shard::FlushDirty() {
  auto& dirty = state_.out.dirty;
  // Writing may free room for queued messages, which make connections dirty again: these are
  // written in the same turn, but only for a few rounds, so that a fast reader with a long queue
  // cannot hold the shard.
  for (int round = 0; round < 4 && !dirty.empty(); ++round) {
    std::swap(flushing_, dirty);
    for (const ConnectionSlot slot : flushing_) {
      Connection& connection = state_.connections[slot];
      connection.dirty = false;
      if (connection.state == Connection::State::kFree) continue;
      if (!clients_.Settle(connection)) {
        Close(connection);
      } else if (RelayedClients::Has(connection)) {
        relayed_.Settle(connection);
      }
    }
    flushing_.clear();
    core_.Commit();
  }
  if (!dirty.empty()) more_work_ = true;
}

void Shard::SendMail() {
  bool congested = !SendHere();
  std::vector<ShardAddress>& addressed = state_.out.addressed;
  PutPartnersFirst(state_.cluster, &addressed);
  for (const ShardAddress to : addressed) {
    MailBatch& mail = state_.out.mail[to.index()];
    if (to.node() == state_.options.node || mail.empty()) continue;
    peers_.Send(to, &mail);
    congested |= !mail.empty();
  }
  peers_.Flush();
  std::erase_if(addressed, [this](ShardAddress to) { return state_.out.mail[to.index()].empty(); });
  core_.set_mail_congested(congested);
  if (congested) more_work_ = true;
}

bool Shard::SendHere() {
  bool sent = true;
  for (const ShardAddress to : state_.out.addressed) {
    MailBatch& mail = state_.out.mail[to.index()];
    if (to.node() != state_.options.node || mail.empty()) continue;
    if (shared_.mailboxes[state_.options.id][to.shard()]->Push(std::move(mail))) {
      mail = MailBatch();
      shared_.shards[to.shard()]->Wake();
    } else {
      stats_.mailbox_full.Add();
      sent = false;
    }
  }
  return sent;
}

void Shard::Close(Connection& connection) {
  if (RelayedClients::Has(connection)) return relayed_.Close(connection);
  clients_.Close(connection);
}

void Shard::SendClientsAway() {
  core_.CloseAll(mqtt::ReasonCode::kServerShuttingDown);
  relays_.SendAway();
}

void Shard::SendSomeAway() {
  DrainPace& pace = state_.drain_pace;
  while (next_client_away_ < state_.connections.slots()) {
    if (!pace.Allows(state_.now)) return;
    Connection& connection = state_.connections[next_client_away_++];
    // The client of a durable session that is still here would only be relayed back.
    if (!connection.open() || connection.session == kNoSession ||
        state_.sessions[connection.session].recorded())
      continue;
    core_.Close(connection, mqtt::ReasonCode::kServerShuttingDown, "the server stops");
    pace.Take(1, state_.now);
  }
  while (next_relay_away_ < relays_.slots()) {
    if (!pace.Allows(state_.now)) return;
    if (relays_.SendAway(next_relay_away_++)) pace.Take(1, state_.now);
  }
  SendClientsAway();
  emptying_ = Emptying::kDone;
  shared_.emptied.fetch_add(1);
}

}  // namespace skein::shard
