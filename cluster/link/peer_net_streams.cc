// What comes from peers, and what becomes of a link that ends.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/net/clock.h"
#include "broker/net/connect.h"
#include "broker/net/tls_transport.h"
#include "cluster/link/peer_net_impl.h"

namespace skein::cluster {
namespace {

constexpr int kConnectMs = 1'000;
// After a stall of its own the thread reads for so long before it calls a peer silent.
constexpr TimeMs kStallMs = 1'500;
constexpr TimeMs kMailGraceMs = 2'000;
// An answer that took longer says nothing of the peer's clock.
constexpr TimeMs kTimelyMs = 5'000;

// Where the peer listens, without a look at names: who has called comes from another port.
net::PeerAddress DoorOf(const PeerConnection& connection, const Member& member) {
  uint32_t port = 0;
  (void)absl::SimpleAtoi(member.address.substr(member.address.rfind(':') + 1), &port);
  const net::PeerAddress other = net::PeerAddress::Of(connection.fd.get());
  return other.known() ? net::PeerAddress(other.bytes(), static_cast<uint16_t>(port)) : other;
}

// So that a firewall does not forget a connection without data.
void KeepAlive(int fd) {
  const int on = 1;
  const int idle_seconds = 30;
  ::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds);
}

std::string NewKey() {
  std::random_device device;
  std::string key(Greeting::kKeyBytes, '\0');
  for (char& byte : key)
    byte = static_cast<char>(device());
  return key;
}

}  // namespace

// Each attempt has a channel of its own. One that has failed to resolve a name waits up to two
// minutes before it asks again.
void PeerNet::Impl::Dial(Peer* peer, TimeMs now) {
  const Member& member = peer->member;
  const std::string address =
      peer->by_domain ? absl::StrCat(member.node, ".", options_.peer_domain) : member.address;
  v1::Hello hello = OwnHello();
  hello.set_callee(member.node);
  Stream* const stream = MakeDialer(address, options_.credentials, member.node, post_)->Dial(hello);
  StreamState& state = streams_[stream];
  state.node = member.number;
  state.ours = true;
  state.opened_at = now;
  peer->dialing = stream;
  stream->Read();
}

void PeerNet::Impl::RenewAsker(Peer* peer) {
  std::shared_ptr<Asker> asker =
      MakeAsker(peer->member.address, options_.credentials, peer->member.node);
  const std::lock_guard lock(mutex_);
  peer->asker.swap(asker);
}

void PeerNet::Impl::OnFrame(Stream* stream, StreamState* state) {
  const bool current =
      state->node >= 0 && peers_[static_cast<size_t>(state->node)].stream == stream;
  if (stream->in.kind_case() == v1::Frame::kHello && state->ours && !current) {
    OnHello(stream, state, stream->in.hello());
  } else if (stream->in.kind_case() == v1::Frame::kPing && current) {
    TakePing(*stream->in.mutable_ping(), state);
  } else {
    Lost(stream, state, "the peer breaks the protocol");
    stream->End();
    return;
  }
  stream->Read();
}

bool PeerNet::Impl::Connect(Stream* stream, StreamState* state) {
  absl::StatusOr<std::vector<net::Fd>> opened =
      net::Connect(net::ParseAddress(stream->address),
                   Connections(*state) + (state->has_witness ? 1 : 0), kConnectMs);
  std::string why;
  if (!opened.ok()) why = std::string(opened.status().message());
  Greeting greeting;
  if (why.empty() && state->key.size() != greeting.key.size()) why = "it has given no key";
  if (why.empty()) {
    std::copy(state->key.begin(), state->key.end(), greeting.key.begin());
    for (size_t i = 0; i < opened->size(); ++i) {
      greeting.number = static_cast<ShardId>(i);
      std::string bytes = greeting.Encode();
      const iovec part{bytes.data(), bytes.size()};
      // The first bytes of a connection always have room.
      if (net::Writev((*opened)[i].get(), &part, 1).bytes != bytes.size())
        why = "a connection for mail ended at once";
      AddConnection(state, std::move((*opened)[i]), greeting.number);
    }
  }
  if (why.empty() && state->connections.size() < Connections(*state)) why = "no memory for TLS";
  if (why.empty()) return true;
  Lost(stream, state, why);
  stream->End();
  return false;
}

void PeerNet::Impl::AddConnection(StreamState* state, net::Fd fd, ShardId number) {
  if (number == Connections(*state)) {
    KeepAlive(fd.get());
    state->witness = std::move(fd);
    return;
  }
  // The shards write at least once a second, so the kernel notices a flow that a firewall forgot.
  const auto patience_ms = static_cast<unsigned>(options_.silence_ms + kMailGraceMs);
  ::setsockopt(fd.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms, sizeof patience_ms);
  std::unique_ptr<net::Transport> transport;
  if (const auto tls = options_.credentials.current()->mail) {
    const std::string& name = peers_[static_cast<size_t>(state->node)].member.node;
    transport = net::MakePeerTransport(tls, fd.get(), name, state->ours);
    if (transport == nullptr) return;  // the link misses it, and ends: never in plain text
  }
  state->connections.push_back({std::move(fd), std::move(transport), number});
}

void PeerNet::Impl::OnArrived(Arrived arrived) {
  const std::string_view key(arrived.greeting.key.data(), arrived.greeting.key.size());
  const auto found = std::find_if(streams_.begin(), streams_.end(), [&](const auto& entry) {
    return !entry.second.ours && entry.second.key == key;
  });
  if (found == streams_.end()) return;
  StreamState& state = found->second;
  // Its link may have ended meanwhile.
  if (state.node < 0 || peers_[static_cast<size_t>(state.node)].stream != found->first) return;
  const ShardId number = arrived.greeting.number;
  const bool wanted = number < Connections(state) &&
                      std::none_of(state.connections.begin(), state.connections.end(),
                                   [&](const auto& each) { return each.number == number; });
  const bool witness = number == Connections(state) && state.has_witness && !state.witness.valid();
  if (peers_[static_cast<size_t>(state.node)].up || (!wanted && !witness)) return;
  AddConnection(&state, std::move(arrived.fd), number);
  if (IsComplete(state)) SetUp(&state);
}

void PeerNet::Impl::OpenRoutes(const Stream& stream, StreamState* state) {
  const auto node = static_cast<NodeNumber>(state->node);
  RouteLink link;
  link.hello = OwnHello();
  link.hello.set_key(state->key);
  link.peer = peers_[node].member.node;
  if (state->ours) link.address = stream.address;
  link.peer_shards = static_cast<ShardId>(state->shards);
  link.on_event = [this, key = state->key](RouteEvent event, std::string why) {
    const std::lock_guard lock(mutex_);
    route_news_.push_back({key, event, std::move(why)});
    work_ = true;
    wake_.notify_one();
  };
  link.wake_reader = [this, node](ShardId from) {
    options_.deliver(static_cast<ShardId>(from % options_.shards), shard::RoutesArrived{node});
  };
  link.count_bytes = [this, node](uint64_t in, uint64_t out) { CountBytes(node, in, out); };
  state->routes = server_->routes().Open(std::move(link));
  state->awaits_routes = !state->ours;
}

void PeerNet::Impl::OnRouteNews(const RouteNews& news) {
  const auto found = std::find_if(streams_.begin(), streams_.end(), [&](const auto& entry) {
    const StreamState& each = entry.second;
    return each.routes != nullptr && each.key == news.key &&
           peers_[static_cast<size_t>(each.node)].stream == entry.first;
  });
  if (found == streams_.end()) return;  // its link has ended meanwhile
  StreamState& state = found->second;
  const auto node = static_cast<NodeNumber>(state.node);
  if (news.event == RouteEvent::kDistrusted) return Distrust(node, news.why);
  if (news.event == RouteEvent::kAccepted) {
    state.awaits_routes = false;
    if (IsComplete(state)) SetUp(&state);
    return;
  }
  if (!news.why.empty()) {
    options_.log->Log(LogLevel::kWarn, "peer.broken",
                      {{"node", peers_[node].member.node}, {"why", "route stream: " + news.why}});
  }
  SetDown(node);
  found->first->End();
}

void PeerNet::Impl::OnEnded(const Ended& ended) {
  Peer& peer = peers_[ended.node];
  // A new link may have said hello: what is said of the one before is not about it.
  if (!peer.up || peer.epoch != ended.epoch) return;
  if (ended.end == End::kDistrusted) return Distrust(ended.node, ended.why);
  if (ended.end == End::kFinished) {
    if (peer.finished++ == 0) peer.finish_by = options_.clock() + kFarewellMs;
    if (peer.finished < Connections(streams_[peer.stream])) return;
  } else {
    options_.log->Log(LogLevel::kWarn, "peer.broken",
                      {{"node", peer.member.node}, {"why", ended.why}});
  }
  Stream* const stream = peer.stream;
  SetDown(ended.node);
  stream->End();
}

void PeerNet::Impl::EndFinished(TimeMs now) {
  for (NodeNumber node = 0; node < peers_.size(); ++node) {
    Stream* const stream = peers_[node].stream;
    if (stream == nullptr || peers_[node].finish_by > now) continue;
    SetDown(node);
    stream->End();
  }
}

void PeerNet::Impl::EndSilent(TimeMs now) {
  if (now - std::exchange(turned_at_, now) > kStallMs) resumed_at_ = now;
  if (now - resumed_at_ < kStallMs) return;
  for (NodeNumber node = 0; node < peers_.size(); ++node) {
    Peer& peer = peers_[node];
    if (!peer.up) continue;
    // Lost packets can stall the connection for pings alone. It then has as long as one for mail.
    const uint64_t bytes = peer.bytes_in.load(std::memory_order_relaxed);
    if (std::exchange(peer.bytes_heard, bytes) != bytes) {
      const std::lock_guard lock(mutex_);
      peer.heard_at = now;
    }
    const TimeMs without_ping = now - peer.ping_heard_at;
    if (now - peer.heard_at < options_.silence_ms &&
        without_ping < options_.silence_ms + kMailGraceMs)
      continue;
    OnEnded({node, peer.epoch, End::kBroken,
             absl::StrCat("the node has not answered for ", without_ping, " ms")});
  }
}

// A proxy may close an idle connection in order, too; then pings go on.
bool PeerNet::Impl::HasHungUp(Peer* peer, TimeMs now) {
  if (!peer->witness.valid()) return true;  // of 8d1647b: its closed port has to do
  if (peer->witness_closed_at == kNever && net::PeerHasClosed(peer->witness.get()))
    peer->witness_closed_at = now;
  return peer->witness_closed_at != kNever &&
         peer->heard_at < peer->witness_closed_at + PeerLink::kHeardMs;
}

// What is lost to a silent peer is not counted: that link is cut, not lossy.
void PeerNet::Impl::MeterLoss(TimeMs now) {
  if (now < meter_at_) return;
  meter_at_ = now + 1'000;
  const std::lock_guard lock(mutex_);
  for (const auto& [node, member] : known_) {
    Peer& peer = peers_[node];
    HasHungUp(&peer, now);  // notes the time while the link is up
    const SegmentTotals before = std::exchange(peer.metered, peer.segments);
    if (now - peer.heard_at < PeerLink::kHeardMs)
      peer.loss.Add(peer.segments.sent - before.sent, peer.segments.lost - before.lost);
  }
}

void PeerNet::Impl::TakeReport(const v1::Report& report, bool timely, Peer* peer) {
  // The bound keeps a peer's nonsense out of the arithmetic of times.
  const auto ahead = [](TimeMs theirs, TimeMs ours) {
    return std::clamp<TimeMs>(theirs, 0, kNever / 4) - ours;
  };
  peer->report = FromWire(report, options_.partitions);
  peer->losses.clear();
  for (const auto& [node, evidence] : report.losses()) {
    if (node < shard::kMaxNodes)
      peer->losses[static_cast<NodeNumber>(node)] =
          static_cast<int>(std::min<uint32_t>(evidence, LossMeter::kProof));
  }
  if (!timely || report.clock() == 0) return;
  const TimeMs clock = ahead(report.clock(), options_.clock());
  const TimeMs wall = ahead(report.wall(), net::Clock::Wall());
  peer->clock_ahead_ms = std::abs(clock) < std::abs(wall) ? clock : wall;
}

void PeerNet::Impl::Distrust(NodeNumber node, const std::string& why) {
  Peer& peer = peers_[node];
  options_.log->Log(LogLevel::kError, "peer.distrusted",
                    {{"node", peer.member.node}, {"why", why}});
  Stream* const stream = peer.stream;
  SetDown(node);
  stream->End();
  peer.distrusted_until = peer.dial_at = options_.clock() + kDistrustMs;
}

void PeerNet::Impl::TakePing(v1::Ping& ping, StreamState* state) {
  Peer& peer = peers_[static_cast<size_t>(state->node)];
  const bool answer = state->pinging && ping.pong() == state->ping;
  const std::vector<NodeNumber> hears(ping.hears().begin(), ping.hears().end());
  // Before the link shows the answer: that renews a lease, unless this state has ended it.
  if (!ping.state().empty() && options_.on_state)
    options_.on_state(std::move(*ping.mutable_state()));
  const bool news = hears != peer.hears || (answer && peer.confirmed_at < peer.up_since);
  {
    const std::lock_guard lock(mutex_);
    peer.heard_at = peer.ping_heard_at = options_.clock();
    peer.hears = hears;
    peer.versions = FromWire(ping.versions());
    const bool timely = answer && peer.heard_at - state->ping_sent_at < kTimelyMs;
    if (timely) peer.confirmed_at = state->ping_sent_at;
    TakeReport(ping.report(), timely, &peer);
  }
  if (news && options_.on_links) options_.on_links();
  state->version = std::max(state->version, ping.version());
  if (ping.ping() != 0) state->pong = ping.ping();
  if (!answer) return;
  state->pinging = false;
  const int64_t micros = Micros();
  peer.round_trip.Observe(static_cast<uint64_t>(micros - state->pinged_at));
  if (state->timed)
    peer.ahead_micros = state->offset.Add(state->pinged_at, ping.clock_micros(), micros);
}

void PeerNet::Impl::OnHello(Stream* stream, StreamState* state, const v1::Hello& hello) {
  if (!makes_links_) {
    Lost(stream, state, {});
    return stream->End();
  }
  int node = -1;
  std::string why =
      WhyRefuse(options_, numbers_, digest_, hello, state->ours ? state->node : -1, &node);
  if (why.empty() && !state->ours) why = WhyDoubt(options_, hello, stream->names);
  if (why.empty() && peers_[static_cast<size_t>(node)].distrusted_until > options_.clock())
    why = "what it said last made no sense";
  if (!why.empty()) {
    const std::string refusal = why;
    // A new node may know of us before we know of it.
    const bool early = !options_.fixed_members && absl::StrContains(why, kNotAMember);
    const bool stale = !options_.fixed_members && absl::StrContains(why, kNotTheCallee);
    options_.log->Log(early || stale ? LogLevel::kDebug : LogLevel::kError, "peer.refused",
                      {{"node", hello.node()}, {"why", why}});
    if (early) why.clear();
    if (!state->ours && hello.refusal().empty() && !state->writing)
      WriteHello(stream, state, refusal);
    Lost(stream, state, why);
    stream->End();
    return;
  }
  Peer& peer = peers_[static_cast<size_t>(node)];
  if (peer.stream != nullptr) {  // it has begun anew before we noticed that it was gone
    Stream* const old = peer.stream;
    SetDown(static_cast<NodeNumber>(node));
    old->End();
  }
  state->node = node;
  state->shards = hello.shards();
  state->process = hello.process();
  state->has_witness = hello.witness();
  state->timed = hello.timed_publishes() && options_.clock_micros != nullptr;
  peer.ahead_micros = kNotTimed;
  if (state->ours) {
    state->key = hello.key();
    if (!Connect(stream, state)) return;
  } else {
    state->key = NewKey();
  }
  if (hello.route_stream()) OpenRoutes(*stream, state);
  if (!state->ours) WriteHello(stream, state, {});
  peer.stream = stream;
  peer.dialing = nullptr;
  peer.pause = kFirstPauseMs;
  peer.told.clear();
  peer.by_domain = false;
  peer.advertised = hello.address();
  {
    const std::lock_guard lock(mutex_);
    peer.release = hello.release();
    peer.versions = FromWire(hello.versions());
  }
  if (state->ours) SetUp(state);
}

void PeerNet::Impl::Lost(Stream* stream, StreamState* state, const std::string& why) {
  if (state->node < 0) return;
  const auto node = static_cast<NodeNumber>(state->node);
  Peer& peer = peers_[node];
  if (peer.stream == stream) SetDown(node);
  if (peer.dialing != stream) return;
  peer.dialing = nullptr;
  const bool by_domain = peer.by_domain;
  peer.by_domain = !by_domain && !options_.peer_domain.empty() && !why.empty();
  if (!peer.by_domain) {
    peer.dial_at = options_.clock() + peer.pause / 2 +
                   static_cast<TimeMs>(random_() % static_cast<uint64_t>(peer.pause));
    peer.pause = std::min(2 * peer.pause, kLongestPauseMs);
  }
  if (by_domain || why.empty() || why == peer.told) return;
  peer.told = why;
  options_.log->Log(LogLevel::kWarn, "peer.unreachable",
                    {{"node", peer.member.node}, {"address", peer.member.address}, {"why", why}});
}

void PeerNet::Impl::SetUp(StreamState* state) {
  const auto node = static_cast<NodeNumber>(state->node);
  Peer& peer = peers_[node];
  RenewAsker(&peer);
  peer.finished = 0;
  peer.witness = std::move(state->witness);
  peer.witness_closed_at = kNever;
  state->has_witness = false;
  peer.finish_by = kNever;
  shard::LinkUp event;
  event.node = node;
  event.shards = static_cast<ShardId>(state->shards);
  event.routes = state->routes;
  event.same_process =
      std::exchange(peer.process, state->process) == state->process && peer.process != 0;
  state->ping_sent_at = state->pinging ? state->ping_sent_at : 0;  // the next one at once
  {
    std::lock_guard lock(mutex_);
    peer.up = true;
    peer.up_since = peer.heard_at = peer.ping_heard_at = options_.clock();
    peer.clock_ahead_ms.reset();
    peer.refused = peer.ended = false;
    peer.mute_until = 0;
    peer.misses = 0;
    event.epoch = ++peer.epoch;
  }
  options_.log->Log(LogLevel::kInfo, "peer.up", {{"node", peer.member.node}});
  peer.door = DoorOf(state->connections.front(), peer.member);
  if (options_.on_links) options_.on_links();
  DeliverToAll(event);
  // After all have heard of the peer: from now on each may pass on what is for another.
  for (PeerConnection& each : state->connections) {
    const auto shard = static_cast<ShardId>(each.number % options_.shards);
    options_.deliver(shard, shard::LinkConnection{node, event.epoch, std::move(each)});
  }
}

void PeerNet::Impl::SetDown(NodeNumber node) {
  Peer& peer = peers_[node];
  if (const auto routes = std::exchange(streams_.at(peer.stream).routes, nullptr)) routes->Close();
  peer.stream = nullptr;
  peer.finish_by = kNever;
  peer.dial_at = options_.clock() + kFirstPauseMs;
  {
    std::lock_guard lock(mutex_);
    if (!std::exchange(peer.up, false)) return;
  }
  options_.log->Log(LogLevel::kWarn, "peer.down", {{"node", peers_[node].member.node}});
  DeliverToAll(shard::LinkDown{node});
  peer.knock_at = 0;
  if (options_.on_links) options_.on_links();
}

void PeerNet::Impl::DeliverToAll(const shard::ClusterEvent& event) {
  for (ShardId to = 0; to < options_.shards; ++to)
    options_.deliver(to, event);
}

}  // namespace skein::cluster
