#include "broker/shard/node/shard.h"

#include <algorithm>
#include <utility>

#include "broker/base/overloaded.h"
#include "broker/mqtt/message_cache.h"
#include "broker/shard/clients/event_tag.h"
#include "broker/shard/route_sync/route_order.h"

namespace skein::shard {
namespace {

constexpr TimeMs kBeatMs = 1'000;

}  // namespace

Shard::Shard(const ShardOptions& options, Ports ports, BrokerShared* shared,
             std::unique_ptr<net::EventLoop> loop)
    : shared_(*shared),
      loop_(std::move(loop)),
      sockets_(loop_.get()),
      inbox_(loop_.get()),
      core_(options, Complete(std::move(ports)), shared->clock.Now()),
      state_(core_.state()),
      peers_(state_.services, loop_.get(), shared->peers, PeerHooks()),
      acceptor_(state_.services, loop_.get(), &shared->bound, &core_.clients()),
      handshakes_(&core_.clients().io(), &shared->clock) {}

Ports Shard::Complete(Ports ports) {
  ports.stats = &stats_;
  ports.sockets = &sockets_;
  ports.listeners = &shared_.listeners;
  ports.progress = &shared_.progress;
  ports.refuse_peer = [this](ShardAddress from, std::string why) {
    peers_.Refuse(from, std::move(why));
  };
  ports.wall_clock = net::Clock::Wall;
  ports.clock_lead = [this] { return shared_.peers == nullptr ? 0 : shared_.peers->ClockLead(); };
  ports.wake = [this] { loop_->Wake(); };
  ports.auth_answer = [this](ConnectionSlot slot, uint32_t generation, auth::Decision decision) {
    inbox_.AddAuthAnswer({slot, generation, std::move(decision)});
  };
  ports.topic_reply = [this](AnsweredTopic reply) { inbox_.AddTopicReply(std::move(reply)); };
  return ports;
}

PeerLinks::Hooks Shard::PeerHooks() {
  return {[this](ShardAddress from, Mail* mail) { OnPeerMail(from, mail); },
          [this](ShardId to, PassedMail event) {
            shared_.shards[to]->inbox().AddPeerEvent(std::move(event));
          },
          [this] {
            return std::any_of(shared_.shards.begin(), shared_.shards.end(), [](auto& shard) {
              return shard->inbox().peer_backlog() > kMostPeerBacklog;
            });
          }};
}

// --- from the start to the end -------------------------------------------------------------------

void Shard::Run() {
  mqtt::MessageCache message_cache;
  core_.BeginTick(shared_.clock.Now());
  TakeInbox();  // the rules, before any will
  if (state_.env.ports.placement == nullptr) core_.OnClusterEvent(NodeAdmitted{});
  core_.Start();
  CarryOut();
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
  core_.BeginTick(shared_.clock.Now());
  core_.BeginStop();
  CarryOut();
  const TimeMs deadline = state_.env.now + kStopGraceMs;
  while (!core_.stopped() && shared_.clock.Now() < deadline)
    Turn(50);
  core_.clients().CloseAll();
  if (state_.cluster.has_others() || !state_.cluster.queuing_qos0().empty()) AwaitOtherShards();
  // What they were told last has to arrive.
  const TimeMs farewell = shared_.clock.Now() + kStopGraceMs;
  while (!peers_.Finish() && shared_.clock.Now() < farewell)
    Turn(50);
  core_.catalog_keeper().Stop();
}

// No publisher repeats QoS 0, so each shard runs until what any shard has read is in its queues.
// A shard that has lent a partition also has to write the borrower's last records, and
// each has to answer for the scheduled messages that another one has published.
void Shard::AwaitOtherShards() {
  constexpr int kPollMs = 5;
  const TimeMs deadline = shared_.clock.Now() + 3 * kStopGraceMs;
  while ((core_.needs_other_shards() || !SendHere()) && shared_.clock.Now() < deadline)
    Turn(kPollMs);
  shared_.progress.stopped.fetch_add(1);
  while (shared_.progress.stopped.load() < shared_.shards.size() && shared_.clock.Now() < deadline)
    Turn(kPollMs);
  Turn(0);  // takes the mail whose sender awaited no answer
  while (core_.delivering() && shared_.clock.Now() < deadline)
    Turn(more_work_ ? 0 : kPollMs);
}

// --- one turn ------------------------------------------------------------------------------------

void Shard::Turn(int timeout_ms) {
  // Also while the shard stops: no event announces the rest of a peer's routes.
  const auto events = loop_->Wait(peers_.has_unread() ? 0 : timeout_ms);
  const int64_t began = shared_.clock.NowMicros();
  if (began / 1'000 >= next_beat_) core_.CheckInvariants();
  const TimeMs overdue_ms = (began / 1'000) - state_.env.now - timeout_ms;
  core_.BeginTurn(began);
  if (overdue_ms >= Env::kLeastStallMs) state_.env.NoteStall(overdue_ms);
  LookAtMemory();
  Dispatch(events);
  core_.clients().io().ReadAgain();
  if (peers_.has_unread()) peers_.ReadAgain();
  if (!handshakes_.empty()) handshakes_.RunSlice(turn_micros_);
  TakeInbox();
  core_.OnStore();
  more_work_ = questions_.Run(&core_);
  core_.Tick();
  if (state_.env.now >= next_beat_) {
    next_beat_ = state_.env.now + kBeatMs;
    peers_.Beat();
    core_.Beat();
  }
  CarryOut();
  EndTurn(began);
}

void Shard::LookAtMemory() {
  MemoryWatch& memory = shared_.memory;
  if (memory.Look(state_.env.now)) [[unlikely]] {
    for (auto& shard : shared_.shards)
      shard->Wake();
  }
  core_.SetPressure(memory.pressure());
  state_.quota.memory_half_used = memory.used() > memory.limit() / 2;
  if (memory.round() == memory_round_) [[likely]]
    return;
  memory_round_ = memory.round();
  core_.EndBacklogs(memory.backlog());
}

void Shard::EndTurn(int64_t began) {
  turn_ended_ = shared_.clock.NowMicros();
  const int64_t took = turn_micros_ = turn_ended_ - began;
  core_.state().env.busy_micros += took;
  core_.clients().shedder().set_overloaded(took >
                                           int64_t{state_.env.limits.max_loop_lag_ms} * 1'000);
  stats_.loop_lag.Observe(static_cast<uint64_t>(took));
  stats_.heartbeat.Set(turn_ended_);
  if (state_.env.timing.book.empty()) return;
  state_.env.timing.book.Flush(turn_ended_, [this](uint8_t kind) -> LatencyHistogram& {
    return kind < Timing::kSentOf ? stats_.publish_ack[kind]
                                  : stats_.publish_deliver[kind - Timing::kSentOf];
  });
}

// --- what has come -------------------------------------------------------------------------------

void Shard::Dispatch(std::span<const net::EventLoop::Event> events) {
  TakeMail();
  for (const net::EventLoop::Event& event : events) {
    const uint64_t id = clients::IdOf(event.tag);
    switch (clients::SourceOf(event.tag)) {
      case clients::EventSource::kClient:
        if (core_.clients().io().MayBeHandshake(id) && QueueHandshake(id, event.events)) break;
        [[fallthrough]];
      case clients::EventSource::kRelay:
        core_.OnSocket(event.tag, SystemSockets::EventsOf(event.events));
        break;
      case clients::EventSource::kPeer:
        peers_.OnEvent(id, event.events);
        break;
      case clients::EventSource::kListener:
        acceptor_.OnEvent(static_cast<uint16_t>(id));
    }
  }
}

bool Shard::QueueHandshake(uint64_t id, uint32_t events) {
  const auto listener = core_.clients().io().TakeHandshake(id, SystemSockets::EventsOf(events));
  if (listener) handshakes_.Add(id, *listener);
  return listener.has_value();
}

void Shard::TakeMail() {
  const ShardOptions& options = state_.env.options;
  MailBatch batch;
  for (ShardId from = 0; from < options.count; ++from) {
    if (from == options.id) continue;
    ShardMailbox& box = *shared_.mailboxes[from][options.id];
    // Bounded: what is pushed meanwhile waits for the next turn.
    for (size_t i = 0; i < ShardMailbox::kDefaultCapacity && box.Pop(&batch); ++i) {
      for (Mail& mail : batch)
        core_.OnMail({options.node, from}, std::move(mail));
      batch.clear();
    }
  }
}

void Shard::TakeInbox() {
  if (inbox_.empty()) return;
  Inbox::Contents contents = inbox_.Take(core_.loaded());
  if (contents.definitions != nullptr) {
    core_.Redefine(*contents.definitions);
    inbox_.OnDefinitionsApplied();
  }
  if (!contents.peer_events.empty()) core_.SetNow(shared_.clock.NowMicros());
  for (PeerEvent& event : contents.peer_events) {
    inbox_.OnHandled(event);
    OnPeerEvent(&event);
  }
  for (const OwnMessage& message : contents.own_messages)
    core_.PublishOwn(message);
  if (contents.users_changed) core_.RecheckUsers();
  if (contents.rules.has_value()) {
    core_.SetRules(std::move(*contents.rules));
    inbox_.OnRulesApplied();
  }
  for (const Inbox::AuthAnswer& answer : contents.auth_answers)
    core_.OnAuthDecision(answer.slot, answer.generation, answer.decision);
  for (auth::TopicRecheck& order : contents.topic_rechecks)
    core_.topic_questions().Recheck(std::move(order));
  for (const AnsweredTopic& reply : contents.topic_replies)
    core_.topic_questions().OnReply(reply);
  for (net::Fd& fd : contents.connectors)
    core_.clients().OpenConnector(fd.Release());
}

void Shard::OnPeerEvent(PeerEvent* event) {
  std::visit(Overloaded{
                 [&](const ClusterEvent& of_cluster) { OnClusterEvent(of_cluster); },
                 [&](LinkConnection& link) {
                   peers_.OnConnection(link.node, link.epoch, std::move(link.connection));
                 },
                 [&](const RoutesArrived& routes) { peers_.OnRoutes(routes.node); },
                 [&](PassedMail& passed) {
                   if (!peers_.IsCurrent(passed.from.node(), passed.epoch)) return;
                   for (Mail& mail : passed.mail)
                     OnPeerMail(passed.from, &mail);
                 },
             },
             *event);
}

void Shard::OnClusterEvent(const ClusterEvent& event) {
  if (const auto* up = std::get_if<LinkUp>(&event)) peers_.OnUp(up->node, up->epoch, up->routes);
  if (const auto* down = std::get_if<LinkDown>(&event)) peers_.OnDown(down->node);
  if (const auto* probe = std::get_if<LinkProbe>(&event)) peers_.Probe(probe->node);
  core_.OnClusterEvent(event);
}

void Shard::OnPeerMail(ShardAddress from, Mail* mail) {
  core_.OnMail(from, std::move(*mail));
  // See Postbox::PassOn().
  for (Postbox::Heard& heard : state_.mail.heard) {
    PassedMail event{.from = heard.from, .epoch = peers_.EpochOf(heard.from.node())};
    event.mail.push_back(std::move(heard.mail));
    shared_.shards[heard.to]->inbox().AddPeerEvent(std::move(event));
  }
  state_.mail.heard.clear();
}

// --- what leaves ---------------------------------------------------------------------------------

void Shard::CarryOut() {
  core_.CarryOut();
  SendMail();
  const bool held = shared_.listeners_held.load() && core_.serving();
  acceptor_.Listen(core_.listens() && !held);
  more_work_ |= core_.more_work() || peers_.has_unread() || !handshakes_.empty();
}

void Shard::SendMail() {
  bool congested = !SendHere();
  std::vector<ShardAddress>& addressed = state_.mail.addressed;
  routes::PutPartnersFirst(state_.cluster, &addressed);
  for (const ShardAddress to : addressed) {
    MailBatch& mail = state_.mail.boxes[to.index()];
    if (to.node() == state_.env.options.node || mail.empty()) continue;
    peers_.Send(to, &mail);
    congested |= !mail.empty();
  }
  peers_.Flush();
  std::erase_if(addressed,
                [this](ShardAddress to) { return state_.mail.boxes[to.index()].empty(); });
  core_.OnMailSent(congested);
  if (congested) more_work_ = true;
}

bool Shard::SendHere() {
  bool sent = true;
  for (const ShardAddress to : state_.mail.addressed) {
    MailBatch& mail = state_.mail.boxes[to.index()];
    if (to.node() != state_.env.options.node || mail.empty()) continue;
    if (shared_.mailboxes[state_.env.options.id][to.shard()]->Push(std::move(mail))) {
      mail = MailBatch();
      shared_.shards[to.shard()]->Wake();
    } else {
      stats_.mailbox_full.Add();
      sent = false;
    }
  }
  return sent;
}

}  // namespace skein::shard
