#include "cluster/link/peer_net.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/net/clock.h"
#include "broker/net/connect.h"
#include "cluster/link/peer_net_impl.h"
#include "cluster/wire/records.h"

namespace skein::cluster {
namespace {

constexpr TimeMs kHelloMs = 5'000;  // within which a peer says who it is, and opens its connections
// Between looks at the port of a peer whose link has ended, and how long one waits for an answer.
constexpr TimeMs kKnockMs = 200;
constexpr int kKnockPatienceMs = 20;

}  // namespace

absl::Status PeerNet::Impl::Start() {
  for (const Member& member : options_.members) {
    if (member.number == options_.self) self_ = member.node;
  }
  absl::StatusOr<net::Endpoint> endpoint = net::ParseListenUrl("tcp://" + options_.listen);
  if (!endpoint.ok()) return endpoint.status();
  // Every address of one family stands for every address: peers may have names with both.
  if (endpoint->host == "0.0.0.0" || endpoint->host == "::") endpoint->host.clear();
  absl::StatusOr<net::Listener> listener = net::Listener::Bind(*endpoint);
  if (!listener.ok())
    return absl::UnavailableError(
        absl::StrCat("cluster.listen: ", std::string(listener.status().message())));
  absl::StatusOr<std::unique_ptr<net::EventLoop>> loop = net::EventLoop::Create();
  if (!loop.ok()) return loop.status();
  post_ = [this](Stream* stream, Stream::Event event) {
    std::lock_guard lock(mutex_);
    posted_.push_back({stream, event});
    work_ = true;
    wake_.notify_one();
  };
  server_ = ServeStreams(
      options_.credentials, post_,
      {[this](const auto& hello, const auto& names) { return WhyNoAnswer(hello, names); },
       [this](AskedQuestion asked) { desk_.Take(std::move(asked)); }});
  if (server_ == nullptr) return absl::UnavailableError("cluster.listen: gRPC does not start");
  door_ = std::make_unique<Door>(std::move(*listener), std::move(*loop),
                                 Door::Hooks{[this](net::Fd fd) { server_->Adopt(std::move(fd)); },
                                             [this](net::Fd fd, const Greeting& greeting) {
                                               const std::lock_guard lock(mutex_);
                                               arrived_.push_back({std::move(fd), greeting});
                                               work_ = true;
                                               wake_.notify_one();
                                             }});
  TakeMembers(options_.members);
  thread_ = std::thread([this] { Run(); });
  return absl::OkStatus();
}

void PeerNet::Impl::SetMembers(std::vector<Member> members) {
  std::lock_guard lock(mutex_);
  new_members_ = std::move(members);
  work_ = true;
  wake_.notify_one();
}

void PeerNet::Impl::SetState(uint64_t version, std::string text) {
  const std::lock_guard lock(mutex_);
  version_ = version;
  state_ = std::move(text);
  work_ = true;
  wake_.notify_one();
}

std::vector<PeerLink> PeerNet::Impl::Links() {
  const std::lock_guard lock(mutex_);
  std::vector<PeerLink> links;
  for (const auto& [number, member] : known_) {
    const Peer& peer = peers_[number];
    links.push_back({number, peer.up, peer.heard_at, peer.refused, peer.hears, peer.versions,
                     peer.up_since, peer.confirmed_at, peer.report, peer.clock_ahead_ms, peer.ended,
                     peer.loss.evidence(), peer.losses, peer.clog.Judge(options_.clock())});
  }
  return links;
}

void PeerNet::Impl::TakeMembers(std::vector<Member> members) {
  std::vector<bool> stays(peers_.size());
  for (Member& member : members) {
    if (member.number == options_.self || member.number >= peers_.size()) continue;
    Peer& peer = peers_[member.number];
    stays[member.number] = true;
    if (peer.member == member) continue;
    // The link may have been there before the state had the new address.
    const bool linked = peer.stream != nullptr && peer.member.node == member.node &&
                        peer.advertised == member.address;
    if (!peer.member.node.empty() && !linked) Remove(member.number);
    numbers_[member.node] = member.number;
    peer.dial_at = 0;
    peer.pause = kFirstPauseMs;
    peer.member = std::move(member);
    RenewAsker(&peer);
    const std::lock_guard lock(mutex_);
    peer.asks_as = peer.member.node;
    known_[peer.member.number] = peer.member;
  }
  for (NodeNumber node = 0; node < peers_.size(); ++node) {
    if (!stays[node] && !peers_[node].member.node.empty()) Remove(node);
  }
}

void PeerNet::Impl::Remove(NodeNumber node) {
  Peer& peer = peers_[node];
  Stream* const stream = peer.stream;
  if (stream != nullptr) {
    SetDown(node);
    stream->End();
  }
  if (peer.dialing != nullptr) peer.dialing->End();
  peer.dialing = nullptr;
  peer.by_domain = false;
  peer.told.clear();
  numbers_.erase(peer.member.node);
  peer.member = Member();
  const std::lock_guard lock(mutex_);
  peer.asker.reset();
  peer.asks_as.clear();
  known_.erase(node);
  peer.release.clear();
  peer.heard_at = 0;
  peer.refused = peer.ended = false;
  peer.witness.Reset();
  peer.segments = peer.metered = {};
  peer.loss = {};
  peer.losses.clear();
  peer.hears.clear();
  peer.confirmed_at = 0;
  peer.report = {};
  peer.process = 0;
  peer.door = {};
  peer.bytes_in = peer.bytes_out = 0;
  peer.round_trip = LatencyHistogram();
}

void PeerNet::Impl::Stop() {
  {
    std::lock_guard lock(mutex_);
    if (stopping_) return;
    stopping_ = true;
    work_ = true;
    wake_.notify_one();
  }
  desk_.Stop();
  if (door_ != nullptr) door_->Stop();
  if (server_ != nullptr) server_->Shutdown();
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    work_ = true;
    wake_.notify_one();
  }
  if (thread_.joinable()) thread_.join();
  server_.reset();
}

std::vector<NodeNumber> PeerNet::Impl::Linked() {
  const std::lock_guard lock(mutex_);
  std::vector<NodeNumber> linked;
  for (NodeNumber node = 0; node < peers_.size(); ++node) {
    if (peers_[node].up) linked.push_back(node);
  }
  return linked;
}

std::vector<LinkFigures> PeerNet::Impl::Figures() {
  const std::lock_guard lock(mutex_);
  std::vector<LinkFigures> all;
  for (const auto& [number, member] : known_) {
    const Peer& peer = peers_[number];
    all.push_back({member, peer.up, peer.release, peer.bytes_in, peer.bytes_out, peer.segments.sent,
                   peer.segments.lost, peer.round_trip});
  }
  return all;
}

void PeerNet::Impl::Note(NodeNumber node, uint32_t epoch, End end, std::string why) {
  const std::lock_guard lock(mutex_);
  ended_.push_back({node, epoch, end, std::move(why)});
  work_ = true;
  wake_.notify_one();
}

void PeerNet::Impl::Run() {
  bool ending = false;
  bool closed = false;
  for (;;) {
    std::deque<Posted> posted;
    std::optional<std::vector<Member>> members;
    std::vector<Arrived> arrived;
    std::vector<Ended> ended;
    std::vector<RouteNews> route_news;
    {
      std::unique_lock lock(mutex_);
      const TimeMs wait = std::clamp<TimeMs>(NextDial() - options_.clock(), 0, kKnockMs);
      wake_.wait_for(lock, std::chrono::milliseconds(wait), [this] { return work_; });
      work_ = false;
      closed = closed_;
      posted.swap(posted_);
      members.swap(new_members_);
      arrived.swap(arrived_);
      ended.swap(ended_);
      route_news.swap(route_news_);
      if (stopping_ && !std::exchange(ending, true)) {
        for (auto& [stream, state] : streams_)
          stream->End();
      }
    }
    for (const Posted& each : posted) {
      if (ending && each.event == Stream::Event::kOpened) {
        streams_[each.stream] = {};
        each.stream->End();
      } else if (!ending || each.event == Stream::Event::kDone) {
        Handle(each);
      }
    }
    if (ending) {
      if (closed && streams_.empty()) return;
      continue;
    }
    for (Arrived& each : arrived)
      OnArrived(std::move(each));
    for (const Ended& each : ended)
      OnEnded(each);
    for (const RouteNews& each : route_news)
      OnRouteNews(each);
    if (members.has_value()) TakeMembers(std::move(*members));
    const TimeMs now = options_.clock();
    EndFinished(now);
    EndSilent(now);
    MeterLoss(now);
    DialDue(now);
    Knock(now);
    for (auto& [stream, state] : streams_) {
      if (state.node >= 0 && peers_[static_cast<size_t>(state.node)].stream == stream)
        WritePing(stream, &state);
    }
  }
}

void PeerNet::Impl::Handle(const Posted& posted) {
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
      if (state.node >= 0 && peers_[static_cast<size_t>(state.node)].dialing != stream)
        Lost(stream, &state, {});
      stream->End();
      return;
    default:
      Lost(stream, &state, stream->error.empty() ? "the link ended" : stream->error);
      streams_.erase(found);
      delete stream;
  }
}

v1::Hello PeerNet::Impl::OwnHello() const {
  v1::Hello hello;
  hello.set_version(PeerNetOptions::kProtocol);
  hello.set_oldest(PeerNetOptions::kOldestProtocol);
  hello.set_cluster(options_.cluster);
  hello.set_node(self_);
  hello.set_partitions(options_.partitions);
  hello.set_shards(options_.shards);
  hello.set_members(digest_);
  hello.set_release(options_.release);
  hello.set_route_stream(true);
  hello.set_witness(true);
  hello.set_process(process_);
  hello.set_cluster_id(options_.cluster_id);
  hello.set_address(options_.advertise);
  hello.set_timed_publishes(options_.clock_micros != nullptr);
  *hello.mutable_versions() = ToWire(options_.versions());
  return hello;
}

void PeerNet::Impl::WriteHello(Stream* stream, StreamState* state, const std::string& refusal) {
  v1::Hello& hello = *stream->out.mutable_hello();
  hello = OwnHello();
  hello.set_refusal(refusal);
  hello.set_key(state->key);
  hello.set_route_stream(state->routes != nullptr);
  state->writing = true;
  stream->Write();
}

void PeerNet::Impl::WritePing(Stream* stream, StreamState* state) {
  if (state->writing) return;
  const TimeMs now = options_.clock();
  const bool due = !state->pinging && now - state->ping_sent_at >= PeerLink::kPingMs;
  std::unique_lock lock(mutex_);
  std::vector<NodeNumber> hears;
  for (const auto& [node, member] : known_) {
    if (peers_[node].up && now - peers_[node].heard_at < PeerLink::kHeardMs) hears.push_back(node);
  }
  const bool news = version_ > state->version;
  if (!due && state->pong == 0 && !news && hears == state->hears) return;
  v1::Ping& ping = *stream->out.mutable_ping();
  ping.Clear();
  ping.set_version(version_);
  if (news) ping.set_state(state_);
  state->version = std::max(state->version, version_);
  ping.mutable_hears()->Add(hears.begin(), hears.end());
  state->hears = std::move(hears);
  v1::Report& report = *ping.mutable_report() = ToWire(report_);
  report.set_clock(now);
  report.set_wall(net::Clock::Wall());
  for (const auto& [node, member] : known_) {
    if (const int evidence = peers_[node].loss.evidence(); evidence > 0)
      (*report.mutable_losses())[node] = static_cast<uint32_t>(evidence);
  }
  lock.unlock();
  *ping.mutable_versions() = ToWire(options_.versions());
  ping.set_pong(std::exchange(state->pong, 0));
  ping.set_ping(due ? ++state->ping : 0);
  if (due) {
    state->pinged_at = Micros();
    state->ping_sent_at = now;
    state->pinging = true;
  }
  if (state->timed) ping.set_clock_micros(Micros());
  state->writing = true;
  stream->Write();
}

void PeerNet::Impl::Knock(TimeMs now) {
  if (!options_.on_links) return;
  for (Peer& peer : peers_) {
    if (peer.stream != nullptr || !peer.door.known() || now < peer.knock_at) continue;
    peer.knock_at = now + kKnockMs;
    const auto opened = net::Connect(peer.door, 1, kKnockPatienceMs);
    const bool refused = absl::StrContains(opened.status().message(), std::strerror(ECONNREFUSED));
    if (peer.refused && opened.ok()) {  // it is back
      peer.dial_at = 0;
      peer.pause = kFirstPauseMs;
    }
    const bool ended = HasHungUp(&peer, now) && refused;
    {
      const std::lock_guard lock(mutex_);
      if (peer.refused == refused && peer.ended == ended) continue;
      peer.refused = refused;
      peer.ended = ended;
    }
    options_.on_links();
  }
}

TimeMs PeerNet::Impl::NextDial() const {
  TimeMs next = kNever;
  for (const Peer& peer : peers_) {
    if (options_.on_links && peer.stream == nullptr && peer.door.known())
      next = std::min(next, peer.knock_at);
  }
  for (const Peer& peer : peers_) {
    if (MustDial(peer)) next = std::min(next, peer.dial_at);
  }
  return next;
}

void PeerNet::Impl::DialDue(TimeMs now) {
  for (Peer& peer : peers_) {
    if (MustDial(peer) && peer.dial_at <= now) Dial(&peer, now);
  }
  for (auto& [stream, state] : streams_) {
    const Peer* const peer = state.node < 0 ? nullptr : &peers_[static_cast<size_t>(state.node)];
    const bool silent = peer == nullptr || peer->dialing == stream ||
                        (peer->stream == stream && !IsComplete(state));
    if (silent && now - state.opened_at > kHelloMs) stream->End();
  }
}

PeerNet::PeerNet(PeerNetOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}

PeerNet::~PeerNet() {
  Stop();
}

void PeerNet::SetMembers(std::vector<Member> members) {
  impl_->SetMembers(std::move(members));
}

absl::Status PeerNet::Start() {
  return impl_->Start();
}

void PeerNet::SetState(uint64_t version, std::string text) {
  impl_->SetState(version, std::move(text));
}

void PeerNet::SetReport(NodeReport report) {
  impl_->SetReport(std::move(report));
}

std::vector<PeerLink> PeerNet::Links() const {
  return impl_->Links();
}

void PeerNet::End(NodeNumber node) {
  impl_->NoteSilent(node);
}

std::vector<LinkFigures> PeerNet::Figures() const {
  return impl_->Figures();
}

std::vector<NodeNumber> PeerNet::Linked() const {
  return impl_->Linked();
}

std::vector<std::optional<admin::Response>> PeerNet::Ask(
    const std::vector<shard::NodeNumber>& nodes, const admin::Request& request, int ms) const {
  return impl_->Ask(nodes, request, ms);
}

void PeerNet::BeginStop() {
  impl_->BeginStop();
}

void PeerNet::Stop() {
  impl_->Stop();
}

void PeerNet::Encode(std::vector<shard::Mail>* mail, shard::ShardAddress to, TimeMs now,
                     shard::SharedMessages* shared, std::string* out) {
  const int64_t ahead = impl_->ClockAheadMicros(to.node());
  for (shard::Mail& each : *mail)
    EncodeRecord(&each, to.shard(), now, shared, out, ahead);
  mail->clear();
}

void PeerNet::EncodeEnd(std::string* out) {
  EncodeEndOfTurn(out);
}

shard::Decoded PeerNet::Decode(std::string_view record, NodeNumber from, TimeMs now,
                               shard::SharedMessages* shared, ShardId* to, shard::Mail* mail,
                               std::string* why) {
  return DecodeRecord(record, from, impl_->partitions(), now, shared, to, mail, why);
}

void PeerNet::OnEnded(NodeNumber node, uint32_t epoch, bool orderly, std::string why) {
  impl_->Note(node, epoch, orderly ? Impl::End::kFinished : Impl::End::kBroken, std::move(why));
}

void PeerNet::Refuse(NodeNumber node, uint32_t epoch, std::string why) {
  impl_->Note(node, epoch, Impl::End::kDistrusted, std::move(why));
}

void PeerNet::CountSegments(NodeNumber node, net::Segments segments) {
  impl_->CountSegments(node, segments);
}

void PeerNet::NoteSendQueue(NodeNumber node, uint32_t epoch, ShardId from, net::SendQueue queue) {
  impl_->NoteSendQueue(node, epoch, from, queue);
}

void PeerNet::CountBytes(NodeNumber node, uint64_t in, uint64_t out) {
  impl_->CountBytes(node, in, out);
}

}  // namespace skein::cluster
