#include "cluster/link/link_loop.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace skein::cluster {
namespace {

constexpr TimeMs kHelloMs = 5'000;  // within which a peer says who it is, and opens its connections
constexpr TimeMs kLongestPauseMs = 1'500;
// After a stall of its own the thread reads for so long before it calls a peer silent.
constexpr TimeMs kStallMs = 1'500;
// Whoever has said what makes no sense is not listened to for so long.
constexpr TimeMs kDistrustMs = 5'000;
// From the first connection of a link that the peer has finished to the last.
constexpr TimeMs kFarewellMs = 2'000;

}  // namespace

void LinkLoop::Start(RouteService* routes) {
  routes_ = routes;
  SetMembers(options_.members);
  thread_ = std::thread([this] { Run(); });
}

bool LinkLoop::EndStreams() {
  bool first = false;
  Post([&] { first = !std::exchange(stopping_, true); });
  return first;
}

void LinkLoop::Join() {
  Post([this] { closed_ = true; });
  if (thread_.joinable()) thread_.join();
}

void LinkLoop::Run() {
  bool ending = false;
  for (;;) {
    TimeMs next = kNever;
    for (const Peer& peer : used_peers())
      next = std::min({next, ProbeAt(peer), DialAt(peer)});
    std::unique_lock lock(mutex_);
    const TimeMs wait = std::clamp<TimeMs>(next - options_.clock(), 0, ExitProbe::kIntervalMs);
    wake_.wait_for(lock, std::chrono::milliseconds(wait), [this] { return inbox_.work; });
    Inbox inbox = std::exchange(inbox_, {});
    const bool closed = closed_;
    if (stopping_ && !std::exchange(ending, true)) {
      for (auto& [stream, state] : streams_)
        stream->End();
    }
    lock.unlock();
    for (const Posted& each : inbox.posted) {
      if (ending && each.event == Stream::Event::kOpened) {
        streams_.try_emplace(each.stream);
        each.stream->End();
      } else if (!ending || each.event == Stream::Event::kDone) {
        Handle(each);
      }
    }
    if (ending) {
      if (closed && streams_.empty()) return;
      continue;
    }
    for (Arrived& each : inbox.arrived)
      OnArrived(std::move(each));
    for (const Ended& each : inbox.ended)
      OnEnded(each);
    for (const RouteNews& each : inbox.route_news)
      OnRouteNews(each);
    if (inbox.members.has_value()) SetMembers(std::move(*inbox.members));
    RunTimers(options_.clock());
  }
}

void LinkLoop::RunTimers(TimeMs now) {
  for (Peer& peer : used_peers()) {
    if (peer.stream != nullptr && peer.finish_by <= now) EndLink(&peer);
  }
  EndSilent(now);
  if (now >= meter_at_) {
    meter_at_ = now + 1'000;
    table_.MeterLoss(now);
    for (Peer& peer : used_peers())
      peer.probe.WatchWitness(now);
  }
  for (Peer& peer : used_peers()) {
    if (DialAt(peer) <= now) Dial(&peer, now);
  }
  for (auto& [stream, state] : streams_) {
    const bool silent = state.peer == nullptr || state.peer->dialing == stream ||
                        (state.IsLink(stream) && !state.complete());
    if (silent && now - state.opened_at > kHelloMs) stream->End();
  }
  for (Peer& peer : used_peers()) {
    if (ProbeAt(peer) <= now) ProbePort(&peer, now);
  }
  for (auto& [stream, state] : streams_) {
    if (!state.IsLink(stream) || state.writing || !state.heartbeat->Write(&stream->out)) continue;
    state.writing = true;
    stream->Write();
  }
}

void LinkLoop::SetMembers(std::vector<Member> members) {
  std::vector<bool> stays(peers_.size());
  for (Member& member : members) {
    if (member.number == options_.self || member.number >= peers_.size()) continue;
    Peer& peer = peers_[member.number];
    stays[member.number] = true;
    used_ = std::max(used_, member.number + size_t{1});
    if (peer.member == member) continue;
    // The link may have been there before the state had the new address.
    const bool linked = peer.stream != nullptr && peer.member.node == member.node &&
                        peer.advertised == member.address;
    if (!peer.member.node.empty() && !linked) Remove(&peer);
    numbers_[member.node] = member.number;
    peer.dial_at = 0;
    peer.pause = kFirstPauseMs;
    peer.member = std::move(member);
    askers_.Renew(peer.member, /*new_link=*/false);
    table_.Add(peer.member);
  }
  for (size_t node = 0; node < peers_.size(); ++node) {
    if (!stays[node] && !peers_[node].member.node.empty()) Remove(&peers_[node]);
  }
}

void LinkLoop::Remove(Peer* peer) {
  if (peer->stream != nullptr) EndLink(peer);
  if (peer->dialing != nullptr) peer->dialing->End();
  numbers_.erase(peer->member.node);
  askers_.Remove(peer->member.number);
  table_.Remove(peer->member.number);
  const TimeMs distrusted_until = peer->distrusted_until;
  *peer = {};
  peer->distrusted_until = distrusted_until;
}

void LinkLoop::Handle(const Posted& posted) {
  Stream* const stream = posted.stream;
  if (posted.event == Stream::Event::kOpened) {
    StreamState& opened = streams_[stream];
    opened.opened_at = options_.clock();
    OnHello(stream, &opened, stream->hello);
    return stream->Read();  // unless it was refused
  }
  const auto found = streams_.find(stream);
  if (found == streams_.end()) return;
  StreamState& state = found->second;
  switch (posted.event) {
    case Stream::Event::kRead:
      return OnFrame(stream, &state);
    case Stream::Event::kWritten:
      state.writing = false;
      return;
    case Stream::Event::kReadFailed:
    case Stream::Event::kWriteFailed:
      // Why a dial has failed, gRPC says at the end.
      if (state.IsLink(stream)) SetDown(state.peer);
      stream->End();
      return;
    default:
      Lost(stream, &state, stream->error.empty() ? "the link ended" : stream->error);
      streams_.erase(found);
      delete stream;
  }
}

void LinkLoop::OnFrame(Stream* stream, StreamState* state) {
  const bool current = state->IsLink(stream);
  if (stream->in.kind_case() == v1::Frame::kHello && state->ours && !current) {
    OnHello(stream, state, stream->in.hello());
  } else if (stream->in.kind_case() == v1::Frame::kPing && current) {
    state->heartbeat->Read(stream->in.mutable_ping());
  } else {
    Lost(stream, state, "the peer breaks the protocol");
    return stream->End();
  }
  stream->Read();
}

void LinkLoop::OnHello(Stream* stream, StreamState* state, const v1::Hello& hello) {
  if (!makes_links_) {
    Lost(stream, state, {});
    return stream->End();
  }
  int node = -1;
  const int dialed = state->ours ? static_cast<int>(state->peer - peers_.data()) : -1;
  std::string why = WhyRefuse(options_, numbers_, MemberDigest(options_), hello, dialed, &node);
  if (why.empty() && !state->ours) why = WhyDoubt(options_, hello, stream->names);
  if (why.empty() && peers_[static_cast<size_t>(node)].distrusted_until > options_.clock())
    why = "what it said last made no sense";
  if (!why.empty()) return Refuse(stream, state, hello, why);
  Peer& peer = peers_[static_cast<size_t>(node)];
  if (peer.stream != nullptr) EndLink(&peer);  // it has begun anew before we noticed its end
  state->peer = &peer;
  state->shards = static_cast<ShardId>(hello.shards());
  state->process = hello.process();
  state->retained_syncs = hello.retained_syncs() && options_.syncs;
  state->site = {hello.zone(), hello.machine()};
  state->heartbeat.emplace(&options_, &table_, peer.member.number, hello);
  state->sockets.emplace(&options_, hello, state->ours);
  if (state->ours) why = state->sockets->Connect(stream->address);
  if (!why.empty()) {
    Lost(stream, state, why);
    return stream->End();
  }
  OpenRoutes(*stream, state);
  if (!state->ours) WriteHello(stream, state, {});
  peer.stream = stream;
  peer.dialing = nullptr;
  peer.pause = kFirstPauseMs;
  peer.told.clear();
  peer.by_domain = false;
  peer.advertised = hello.address();
  table_.OnHello(peer.member.number, hello);
  if (state->ours) SetUp(state);
}

void LinkLoop::Refuse(Stream* stream, StreamState* state, const v1::Hello& hello,
                      const std::string& why) {
  // A new node may know of us before we know of it.
  const bool early = !options_.fixed_members && absl::StrContains(why, kNotAMember);
  const bool stale = !options_.fixed_members && absl::StrContains(why, kNotTheCallee);
  options_.log->Log(early || stale ? LogLevel::kDebug : LogLevel::kError, "peer.refused",
                    {{"node", hello.node()}, {"why", why}});
  if (!state->ours && hello.refusal().empty() && !state->writing) WriteHello(stream, state, why);
  Lost(stream, state, early ? "" : why);
  stream->End();
}

void LinkLoop::WriteHello(Stream* stream, StreamState* state, const std::string& refusal) {
  v1::Hello& hello = *stream->out.mutable_hello();
  hello = OwnHello(options_, process_);
  hello.set_refusal(refusal);
  if (state->sockets) hello.set_key(state->sockets->key());
  state->writing = true;
  stream->Write();
}

void LinkLoop::OpenRoutes(const Stream& stream, StreamState* state) {
  const shard::NodeNumber node = state->peer->member.number;
  RouteLink link;
  link.hello = OwnHello(options_, process_);
  link.hello.set_key(state->sockets->key());
  link.peer = state->peer->member.node;
  if (state->ours) link.address = stream.address;
  link.peer_shards = state->shards;
  link.on_event = [this, key = state->sockets->key()](RouteEvent event, std::string why) {
    Post([&] { inbox_.route_news.push_back({key, event, std::move(why)}); });
  };
  link.wake_reader = [this, node](ShardId from) {
    options_.deliver(static_cast<ShardId>(from % options_.shards), shard::RoutesArrived{node});
  };
  link.count_bytes = [this, node](uint64_t in, uint64_t out) { table_.CountBytes(node, in, out); };
  state->routes = routes_->Open(std::move(link));
  state->awaits_routes = !state->ours;
}

// A connection whose link has ended meanwhile is closed.
void LinkLoop::OnArrived(Arrived arrived) {
  const std::string_view key(arrived.greeting.key.data(), arrived.greeting.key.size());
  for (auto& [stream, state] : streams_) {
    if (state.ours || !state.IsLink(stream) || state.sockets->key() != key) continue;
    if (state.sockets->Accept(std::move(arrived.fd), arrived.greeting.number) && state.complete())
      SetUp(&state);
    return;
  }
}

void LinkLoop::OnRouteNews(const RouteNews& news) {
  const auto found = std::find_if(streams_.begin(), streams_.end(), [&](const auto& entry) {
    const StreamState& each = entry.second;
    return each.routes != nullptr && each.IsLink(entry.first) && each.sockets->key() == news.key;
  });
  if (found == streams_.end()) return;  // its link has ended meanwhile
  StreamState& state = found->second;
  if (news.event == RouteEvent::kDistrusted) return Distrust(state.peer, news.why);
  if (news.event == RouteEvent::kAccepted) {
    state.awaits_routes = false;
    if (state.complete()) SetUp(&state);
    return;
  }
  if (!news.why.empty()) {
    options_.log->Log(LogLevel::kWarn, "peer.broken",
                      {{"node", state.peer->member.node}, {"why", "route stream: " + news.why}});
  }
  EndLink(state.peer);
}

void LinkLoop::OnEnded(const Ended& ended) {
  Peer& peer = peers_[ended.node];
  // A new link may have said hello: what is said of the one before is not about it.
  const PeerTable::Status status = table_.StatusOf(ended.node);
  if (!status.up || status.epoch != ended.epoch) return;
  if (ended.end == End::kDistrusted) return Distrust(&peer, ended.why);
  if (ended.end == End::kFinished) {
    if (peer.finished++ == 0) peer.finish_by = options_.clock() + kFarewellMs;
    if (peer.finished < streams_.at(peer.stream).sockets->count()) return;
  } else {
    options_.log->Log(LogLevel::kWarn, "peer.broken",
                      {{"node", peer.member.node}, {"why", ended.why}});
  }
  EndLink(&peer);
}

void LinkLoop::SetUp(StreamState* state) {
  Peer& peer = *state->peer;
  std::vector<shard::PeerConnection>& connections = state->sockets->connections();
  askers_.Renew(peer.member, /*new_link=*/true);
  peer.finished = 0;
  peer.finish_by = kNever;
  peer.probe = ExitProbe(peer.member, connections.front(), std::move(state->sockets->witness()));
  state->heartbeat->PingSoon();
  shard::LinkUp event;
  event.node = peer.member.number;
  event.shards = state->shards;
  event.routes = state->routes;
  event.retained_syncs = state->retained_syncs;
  event.site = state->site;
  event.same_process = std::exchange(peer.process, state->process) == state->process;
  event.epoch = table_.SetUp(event.node);
  options_.log->Log(LogLevel::kInfo, "peer.up", {{"node", peer.member.node}});
  if (options_.on_links) options_.on_links();
  DeliverToAll(event);
  // After all have heard of the peer: from now on each may pass on what is for another.
  for (shard::PeerConnection& each : connections) {
    const auto shard = static_cast<ShardId>(each.number % options_.shards);
    options_.deliver(shard, shard::LinkConnection{event.node, event.epoch, std::move(each)});
  }
}

void LinkLoop::SetDown(Peer* peer) {
  if (const auto routes = std::exchange(streams_.at(peer->stream).routes, nullptr)) routes->Close();
  peer->stream = nullptr;
  peer->finish_by = kNever;
  peer->dial_at = options_.clock() + kFirstPauseMs;
  if (!table_.SetDown(peer->member.number)) return;
  options_.log->Log(LogLevel::kWarn, "peer.down", {{"node", peer->member.node}});
  DeliverToAll(shard::LinkDown{peer->member.number});
  if (options_.on_links) options_.on_links();
}

void LinkLoop::EndLink(Peer* peer) {
  Stream* const stream = peer->stream;
  SetDown(peer);
  stream->End();
}

void LinkLoop::Distrust(Peer* peer, const std::string& why) {
  options_.log->Log(LogLevel::kError, "peer.distrusted",
                    {{"node", peer->member.node}, {"why", why}});
  EndLink(peer);
  peer->distrusted_until = peer->dial_at = options_.clock() + kDistrustMs;
}

void LinkLoop::Lost(Stream* stream, StreamState* state, const std::string& why) {
  if (state->peer == nullptr) return;
  Peer& peer = *state->peer;
  if (peer.stream == stream) SetDown(&peer);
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
  // A node that joins is a member just before it listens.
  if (peer.pause < kLongestPauseMs) return;
  peer.told = why;
  options_.log->Log(LogLevel::kWarn, "peer.unreachable",
                    {{"node", peer.member.node}, {"address", peer.member.address}, {"why", why}});
}

void LinkLoop::EndSilent(TimeMs now) {
  if (now - std::exchange(turned_at_, now) > kStallMs) resumed_at_ = now;
  if (now - resumed_at_ < kStallMs) return;
  for (const Peer& peer : used_peers()) {
    if (peer.stream == nullptr) continue;
    const shard::NodeNumber node = peer.member.number;
    if (const std::optional<TimeMs> ms = table_.CheckSilence(node, now)) {
      OnEnded({node, table_.StatusOf(node).epoch, End::kBroken,
               absl::StrCat("the node has not answered for ", *ms, " ms")});
    }
  }
}

TimeMs LinkLoop::ProbeAt(const Peer& peer) const {
  return options_.on_links && peer.stream == nullptr ? peer.probe.probe_at() : kNever;
}

void LinkLoop::ProbePort(Peer* peer, TimeMs now) {
  const PeerTable::Status before = table_.StatusOf(peer->member.number);
  const ExitProbe::Port port = peer->probe.ProbePort(now);
  if (before.refused && port == ExitProbe::Port::kOpen) {  // the peer is back
    peer->dial_at = 0;
    peer->pause = kFirstPauseMs;
  }
  const bool refused = port == ExitProbe::Port::kRefused;
  const bool hung_up = peer->probe.HasHungUp(before.heard_at);
  if (table_.SetPort(peer->member.number, refused, hung_up)) options_.on_links();
}

// The node with the smaller number dials, while there is neither a link nor an attempt.
TimeMs LinkLoop::DialAt(const Peer& peer) const {
  const bool dials = makes_links_ && !peer.member.node.empty() &&
                     peer.member.number > options_.self && peer.stream == nullptr &&
                     peer.dialing == nullptr;
  return dials ? peer.dial_at : kNever;
}

// Each attempt has a channel of its own. One that has failed to resolve a name waits up to two
// minutes before it asks again.
void LinkLoop::Dial(Peer* peer, TimeMs now) {
  const Member& member = peer->member;
  const std::string address =
      peer->by_domain ? absl::StrCat(member.node, ".", options_.peer_domain) : member.address;
  v1::Hello hello = OwnHello(options_, process_);
  hello.set_callee(member.node);
  Stream* const stream =
      DialStream(address, options_.credentials, member.node, hello, StreamPoster());
  StreamState& state = streams_[stream];
  state.peer = peer;
  state.ours = true;
  state.opened_at = now;
  peer->dialing = stream;
  stream->Read();
}

void LinkLoop::DeliverToAll(const shard::ClusterEvent& event) {
  for (ShardId to = 0; to < options_.shards; ++to)
    options_.deliver(to, event);
}

}  // namespace skein::cluster
