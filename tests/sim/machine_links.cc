// The links between the machines: how they begin and end, and what they carry and lose.
#include <algorithm>
#include <utility>

#include "tests/sim/machine.h"
#include "tests/sim/machines.h"

namespace skein::sim {

using shard::NodeNumber;

namespace {

constexpr TimeMs kDeadConnectionMs = 3'000;     // beyond the silence: a heartbeat, and the grace
constexpr TimeMs kStalledConnectionMs = 2'000;  // beyond the silence
constexpr int kSegmentsATick = 8;

}  // namespace

bool Machines::Passes(const Machine& a, const Machine& b) const {
  return a.acts() && b.acts() && a.is.to[b.number] == Wire::kOpen &&
         b.is.to[a.number] == Wire::kOpen;
}

// What a process has sent may arrive after its end.
bool Machines::CarriesMail(NodeNumber from, NodeNumber to) const {
  const Machine& a = *machines_[from];
  const Machine& b = *machines_[to];
  return !a.is.stalled && b.acts() && a.is.to[to] == Wire::kOpen && b.is.to[from] == Wire::kOpen &&
         a.ends[to].dead_since == kNever && a.ends[to].stuck_since == kNever &&
         !a.ends[to].mail.stalled();
}

void Machines::ResetLink(NodeNumber at, NodeNumber peer) {
  machines_[at]->ends[peer].link.up = false;
  node_->Lose(at, peer);
  Log();
  on_link_end();
}

void Machines::KillConnection(NodeNumber a, NodeNumber b) {
  machines_[a]->ends[b].dead_since = machines_[b]->ends[a].dead_since = now();
}

bool Machines::MustEnd(const Machine& at, const Machine& peer) const {
  const Machine::End& end = at.ends[peer.number];
  if (!end.wanted || at.is.to[peer.number] == Wire::kRejects) return true;
  const bool told = peer.is.to[at.number] == Wire::kOpen && (peer.core || !peer.is.dark);
  if (told && !node_->Sees(peer.number, at.number)) return true;
  if (now() - end.dead_since >= evict_ms_ + kDeadConnectionMs)
    return options_.flaw != Flaw::kNoHeartbeat;
  const TimeMs stalled_since =
      std::min({end.mail.stalled_since(), end.pings.stalled_since(), end.stuck_since});
  if (now() - stalled_since >= evict_ms_ + kStalledConnectionMs) return true;
  return now() - end.link.heard_at >= evict_ms_ && now() - at.resumed_at >= 1'500;
}

void Machines::RunLink(Machine* at, Machine* peer) {
  Machine::End& end = at->ends[peer->number];
  Machine::End& other = peer->ends[at->number];
  if (end.link.up && MustEnd(*at, *peer)) ResetLink(at->number, peer->number);
  if (!end.link.up) {
    const Wire wire = at->is.to[peer->number];
    const bool closed = !peer->core && !peer->is.dark && peer->is.to[at->number] == Wire::kOpen;
    end.link.refused = end.life != 0 && (wire == Wire::kRejects || (wire == Wire::kOpen && closed));
    end.link.hung_up = end.link.refused && ((closed && end.life == peer->life) ||
                                            options_.flaw == Flaw::kRefusalEndsLease);
    const int loss = at->is.loss_percent[peer->number];  // a link needs several handshakes
    if (other.link.up || !end.wanted || !other.wanted || !Passes(*at, *peer) ||
        !OneIn(5 + static_cast<uint64_t>(loss)))
      return;
    const bool same = end.life == peer->life && other.life == at->life;
    node_->Join(at->number, peer->number, same && options_.flaw != Flaw::kKeepsSubscribers);
    end = {{peer->number, true, now()}, true, peer->life};
    other = {{at->number, true, now()}, true, at->life};
    end.link.up_since = other.link.up_since = now();
  } else if (other.link.up && Passes(*at, *peer)) {
    LosePackets(at, *peer);
    if (!other.pings.stalled()) {
      Ping(at, *peer);
    } else if (!other.mail.stalled()) {
      end.link.heard_at = now();
    }
  }
  end.link.loss = at->losses[peer->number].evidence();
}

// As PeerNet::Impl::MeterLoss(). Only members have more to send than a heartbeat.
void Machines::LosePackets(Machine* at, const Machine& peer) {
  Machine::End& end = at->ends[peer.number];
  const int loss = at->is.loss_percent[peer.number];
  const bool beats = ticks_ % (1'000 / kTickMs) == 0;
  const bool busy = node_->Serves(at->number) && node_->Serves(peer.number);
  if (busy || beats || end.mail.stalled())
    end.mail.Send(busy ? kSegmentsATick : 1, loss, now(), &random_);
  if (ticks_ % 2 == 0) end.pings.Send(1, loss, now(), &random_);
  if (!beats) return;
  const uint64_t sent = std::exchange(end.mail.sent, 0);
  const uint64_t lost = std::exchange(end.mail.lost, 0);
  if (now() - end.link.heard_at < cluster::PeerLink::kHeardMs &&
      options_.flaw != Flaw::kIgnoresLoss)
    at->losses[peer.number].Add(sent, lost);
}

void Machines::Ping(Machine* at, const Machine& peer) {
  cluster::PeerLink& link = at->ends[peer.number].link;
  if (now() - link.confirmed_at >= cluster::PeerLink::kPingMs || link.confirmed_at < link.up_since)
    link.heard_at = link.confirmed_at = now();
  link.report = peer.report;
  link.hears.clear();
  link.losses.clear();
  for (NodeNumber node = 0; node < nodes(); ++node) {
    if (peer.losses[node].evidence() > 0) link.losses[node] = peer.losses[node].evidence();
  }
  for (const Machine::End& end : peer.ends) {
    if (end.link.node != peer.number && end.link.up &&
        now() - end.link.heard_at < cluster::PeerLink::kHeardMs)
      link.hears.push_back(end.link.node);
  }
  if (options_.flaw != Flaw::kIgnoresClock)
    link.clock_ahead_ms = node_->ClockAhead(peer.number) - node_->ClockAhead(at->number);
  if (peer.known.version > at->known.version) at->known = peer.known;
}

// What waits on a connection leaves in packets that are as large as they can be.
void Machines::Carry(Machine* from, const Machine& to) {
  const auto limit = [&](auto Condition::*field, auto otherwise) {
    return from == &to            ? 0
           : from->is.*field != 0 ? from->is.*field
           : to.is.*field != 0    ? to.is.*field
                                  : otherwise;
  };
  const int64_t a_round =
      limit(&Condition::bytes_a_second, options_.bytes_a_second) * kTickMs / 1'000 / kRoundsATick;
  const size_t largest = limit(&Condition::largest_packet, size_t{0});
  Machine::End& end = from->ends[to.number];
  end.credit = a_round == 0 ? INT64_MAX : std::min(end.credit, a_round) + a_round;
  if (largest == 0) end.CarryPadding();
  const ShardId each = options_.node.shards;
  const uint64_t first = random_();
  for (uint64_t pair = 0; pair < uint64_t{each} * each; ++pair) {
    const auto sender = static_cast<ShardId>((from->number * each) + ((first + pair) % each));
    const auto receiver =
        static_cast<ShardId>((to.number * each) + ((first / 8 + pair / each) % each));
    if (largest != 0 && (end.padding > 0 || node_->WaitingBytes(sender, receiver) > largest)) {
      end.stuck_since = now();
      return;
    }
    const int64_t credit = end.credit;
    if (!OneIn(4)) node_->DeliverBytes(sender, receiver, &end.credit);
    end.carried += static_cast<uint64_t>(credit - end.credit);
  }
}

}  // namespace skein::sim
