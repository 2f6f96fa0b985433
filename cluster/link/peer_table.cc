#include "cluster/link/peer_table.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "broker/net/clock.h"
#include "cluster/link/hello.h"

namespace skein::cluster {

using shard::NodeNumber;

namespace {

v1::Report ToWire(const NodeReport& report) {
  v1::Report wire;
  wire.set_lease_ms(report.lease_ms);
  wire.set_ailing(report.ailing);
  wire.set_ready(report.ready);
  wire.set_aside(report.aside);
  wire.set_stopping(report.stopping);
  wire.set_queued_bytes(report.queues.used);
  wire.set_queue_quota(report.queues.quota);
  wire.mutable_largest_partitions()->insert(report.queues.largest_partitions.begin(),
                                            report.queues.largest_partitions.end());
  wire.set_copy_problem(report.copy_problem);
  wire.mutable_logs()->insert(report.logs.begin(), report.logs.end());
  for (const auto& [node, clog] : report.clogs)
    (*wire.mutable_clogs())[node] = static_cast<uint32_t>(clog);
  return wire;
}

// Values that are out of range are clamped or dropped.
NodeReport FromWire(const v1::Report& wire, uint32_t partitions) {
  constexpr TimeMs kLongestLeaseMs = 3'600'000;
  constexpr size_t kLongestProblem = 1'024;
  NodeReport report{std::clamp<TimeMs>(wire.lease_ms(), 0, kLongestLeaseMs), wire.ailing(),
                    wire.ready(), wire.aside()};
  report.stopping = wire.stopping();
  report.queues = {wire.queued_bytes(), wire.queue_quota()};
  for (const auto& [partition, bytes] : wire.largest_partitions()) {
    if (partition < partitions) report.queues.largest_partitions[partition] = bytes;
  }
  if (wire.copy_problem().size() <= kLongestProblem) report.copy_problem = wire.copy_problem();
  for (const auto& [partition, end] : wire.logs()) {
    if (partition < partitions) report.logs[partition] = end;
  }
  for (const auto& [node, clog] : wire.clogs()) {
    if (node < shard::kMaxNodes && clog > 0 && clog <= static_cast<uint32_t>(Clog::kLasting))
      report.clogs[static_cast<NodeNumber>(node)] = static_cast<Clog>(clog);
  }
  return report;
}

}  // namespace

PeerTable::PeerTable(const PeerNetOptions* options)
    : options_(*options), hot_(shard::kMaxNodes), peers_(shard::kMaxNodes) {
  for (Peer& peer : peers_)
    peer.clog = ClogMeter(options_.silence_ms);
}

std::vector<PeerLink> PeerTable::Links() const {
  const MutexLock lock(mutex_);
  std::vector<PeerLink> links;
  for (const auto& [node, member] : members_) {
    PeerLink& link = links.emplace_back(peers_[node].link);
    link.node = node;
    link.loss = peers_[node].loss.evidence();
    link.clog = peers_[node].clog.Judge(options_.clock());
  }
  return links;
}

std::vector<LinkFigures> PeerTable::Figures() const {
  const MutexLock lock(mutex_);
  std::vector<LinkFigures> all;
  for (const auto& [node, member] : members_) {
    const Peer& peer = peers_[node];
    all.push_back({member, peer.link.up, peer.release, hot_[node].bytes_in, hot_[node].bytes_out,
                   peer.segments.sent, peer.segments.lost, peer.round_trip});
  }
  return all;
}

std::vector<NodeNumber> PeerTable::Linked() const {
  const MutexLock lock(mutex_);
  std::vector<NodeNumber> linked;
  for (const auto& [node, member] : members_) {
    if (peers_[node].link.up) linked.push_back(node);
  }
  return linked;
}

void PeerTable::SetState(uint64_t version, std::string text) {
  const MutexLock lock(mutex_);
  version_ = version;
  state_ = std::move(text);
}

void PeerTable::SetReport(NodeReport report) {
  const MutexLock lock(mutex_);
  report_ = std::move(report);
}

void PeerTable::CountBytes(NodeNumber node, uint64_t in, uint64_t out) {
  hot_[node].bytes_in.fetch_add(in, std::memory_order_relaxed);
  hot_[node].bytes_out.fetch_add(out, std::memory_order_relaxed);
}

void PeerTable::CountSegments(NodeNumber node, net::Segments segments) {
  const MutexLock lock(mutex_);
  peers_[node].segments.sent += segments.sent;
  peers_[node].segments.lost += segments.lost;
}

// The link to a silent peer is cut, not clogged.
void PeerTable::NoteSendQueue(NodeNumber node, uint32_t epoch, ShardId from, net::SendQueue queue) {
  const MutexLock lock(mutex_);
  const TimeMs now = options_.clock();
  if (now - peers_[node].link.heard_at < PeerLink::kHeardMs)
    peers_[node].clog.Add(epoch, from, queue, now);
}

PeerTable::Status PeerTable::StatusOf(NodeNumber node) const {
  const MutexLock lock(mutex_);
  const Peer& peer = peers_[node];
  return {peer.link.up, peer.epoch, peer.link.heard_at, peer.link.refused};
}

bool PeerTable::HasMember(const std::string& name) const {
  const MutexLock lock(mutex_);
  return std::any_of(members_.begin(), members_.end(),
                     [&](const auto& each) { return each.second.node == name; });
}

void PeerTable::Add(const Member& member) {
  const MutexLock lock(mutex_);
  members_[member.number] = member;
}

void PeerTable::Remove(NodeNumber node) {
  const MutexLock lock(mutex_);
  members_.erase(node);
  Peer& peer = peers_[node];
  peer.link = {.versions = peer.link.versions,
               .up_since = peer.link.up_since,
               .clock_ahead_ms = peer.link.clock_ahead_ms};
  peer.release.clear();
  peer.round_trip = LatencyHistogram();
  peer.segments = peer.metered = {};
  peer.loss = {};
  hot_[node].bytes_in = hot_[node].bytes_out = 0;
}

void PeerTable::OnHello(NodeNumber node, const v1::Hello& hello) {
  const MutexLock lock(mutex_);
  peers_[node].release = hello.release();
  peers_[node].link.versions = FromWire(hello.versions());
}

uint32_t PeerTable::SetUp(NodeNumber node) {
  const MutexLock lock(mutex_);
  Peer& peer = peers_[node];
  peer.link.up = true;
  peer.link.up_since = peer.link.heard_at = peer.ping_heard_at = options_.clock();
  peer.link.clock_ahead_ms.reset();
  peer.link.refused = peer.link.hung_up = false;
  return ++peer.epoch;
}

bool PeerTable::SetDown(NodeNumber node) {
  const MutexLock lock(mutex_);
  return std::exchange(peers_[node].link.up, false);
}

bool PeerTable::SetPort(NodeNumber node, bool refused, bool hung_up) {
  const MutexLock lock(mutex_);
  PeerLink& link = peers_[node].link;
  const bool changed = link.refused != refused || link.hung_up != hung_up;
  link.refused = refused;
  link.hung_up = hung_up;
  return changed;
}

std::optional<TimeMs> PeerTable::CheckSilence(NodeNumber node, TimeMs now) {
  const MutexLock lock(mutex_);
  Peer& peer = peers_[node];
  if (!peer.link.up) return std::nullopt;
  // Lost packets can stall the connection for pings alone. It then has as long as one for mail.
  const uint64_t bytes = hot_[node].bytes_in.load(std::memory_order_relaxed);
  if (std::exchange(peer.bytes_heard, bytes) != bytes) peer.link.heard_at = now;
  const TimeMs without_ping = now - peer.ping_heard_at;
  if (now - peer.link.heard_at < options_.silence_ms && without_ping < options_.mail_silence_ms())
    return std::nullopt;
  return without_ping;
}

// Segments that are lost to a silent peer are not counted: that link is cut, not lossy.
void PeerTable::MeterLoss(TimeMs now) {
  const MutexLock lock(mutex_);
  for (const auto& [node, member] : members_) {
    Peer& peer = peers_[node];
    const SegmentTotals before = std::exchange(peer.metered, peer.segments);
    if (now - peer.link.heard_at < PeerLink::kHeardMs)
      peer.loss.Add(peer.segments.sent - before.sent, peer.segments.lost - before.lost);
  }
}

std::vector<NodeNumber> PeerTable::Heard(TimeMs now) const {
  const MutexLock lock(mutex_);
  std::vector<NodeNumber> heard;
  for (const auto& [node, member] : members_) {
    const PeerLink& link = peers_[node].link;
    if (link.up && now - link.heard_at < PeerLink::kHeardMs) heard.push_back(node);
  }
  return heard;
}

uint64_t PeerTable::state_version() const {
  const MutexLock lock(mutex_);
  return version_;
}

void PeerTable::FillPing(uint64_t peer_version, TimeMs now, v1::Ping* ping) const {
  const MutexLock lock(mutex_);
  ping->set_version(version_);
  if (version_ > peer_version) ping->set_state(state_);
  v1::Report& report = *ping->mutable_report() = ToWire(report_);
  report.set_clock(now);
  report.set_wall(net::Clock::Wall());
  for (const auto& [node, member] : members_) {
    if (const int evidence = peers_[node].loss.evidence(); evidence > 0)
      (*report.mutable_losses())[node] = static_cast<uint32_t>(evidence);
  }
}

bool PeerTable::OnPing(NodeNumber node, const v1::Ping& ping, std::optional<TimeMs> asked_at) {
  constexpr TimeMs kTimelyMs = 5'000;  // a slower answer says nothing of the peer's clock
  const std::vector<NodeNumber> hears(ping.hears().begin(), ping.hears().end());
  const MutexLock lock(mutex_);
  PeerLink& link = peers_[node].link;
  const bool news = hears != link.hears || (asked_at && link.confirmed_at < link.up_since);
  link.heard_at = peers_[node].ping_heard_at = options_.clock();
  link.hears = hears;
  link.versions = FromWire(ping.versions());
  const bool timely = asked_at && link.heard_at - *asked_at < kTimelyMs;
  if (timely) link.confirmed_at = *asked_at;
  ReadReport(ping.report(), timely, &link);
  return news;
}

void PeerTable::ReadReport(const v1::Report& report, bool timely, PeerLink* link) const {
  // The bound keeps a peer's nonsense out of the arithmetic of times.
  const auto ahead = [](TimeMs theirs, TimeMs ours) {
    return std::clamp<TimeMs>(theirs, 0, kNever / 4) - ours;
  };
  link->report = FromWire(report, options_.partitions);
  link->losses.clear();
  for (const auto& [node, evidence] : report.losses()) {
    if (node < shard::kMaxNodes)
      link->losses[static_cast<NodeNumber>(node)] =
          static_cast<int>(std::min<uint32_t>(evidence, LossMeter::kProof));
  }
  if (!timely || report.clock() == 0) return;
  const TimeMs clock = ahead(report.clock(), options_.clock());
  const TimeMs wall = ahead(report.wall(), net::Clock::Wall());
  link->clock_ahead_ms = std::abs(clock) < std::abs(wall) ? clock : wall;
}

// It sinks only by more than the measurements vary, so that the time of the cluster keeps rising.
void PeerTable::UpdateClockLead() {
  constexpr TimeMs kJitterMs = 10;
  const MutexLock lock(mutex_);
  TimeMs lead = 0;
  for (const auto& [node, member] : members_) {
    const int64_t ahead = hot_[node].ahead_micros;
    if (peers_[node].link.up && ahead != kNotTimed && ahead / 1'000 <= kMaxClockSkewMs)
      lead = std::max<TimeMs>(lead, ahead / 1'000);
  }
  if (lead > clock_lead_ || lead < clock_lead_ - kJitterMs) clock_lead_ = lead;
}

void PeerTable::NoteRoundTrip(NodeNumber node, uint64_t micros) {
  const MutexLock lock(mutex_);
  peers_[node].round_trip.Observe(micros);
}

}  // namespace skein::cluster
