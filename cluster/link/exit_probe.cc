#include "cluster/link/exit_probe.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"

namespace skein::cluster {
namespace {

constexpr int kProbeTimeoutMs = 20;

// Needs no name lookup. A peer that has dialed connects from another port than it listens on.
net::PeerAddress ListenAddressOf(const shard::PeerConnection& connection, const Member& member) {
  uint32_t port = 0;
  (void)absl::SimpleAtoi(member.address.substr(member.address.rfind(':') + 1), &port);
  const net::PeerAddress other = net::PeerAddress::Of(connection.fd.get());
  return other.known() ? net::PeerAddress(other.bytes(), static_cast<uint16_t>(port)) : other;
}

}  // namespace

ExitProbe::ExitProbe(const Member& member, const shard::PeerConnection& connection, net::Fd witness)
    : address_(ListenAddressOf(connection, member)), witness_(std::move(witness)) {}

ExitProbe::Port ExitProbe::ProbePort(TimeMs now) {
  probe_at_ = now + kIntervalMs;
  const auto opened = net::Connect(address_, 1, kProbeTimeoutMs);
  WatchWitness(now);
  if (opened.ok()) return Port::kOpen;
  const bool refused = absl::StrContains(opened.status().message(), std::strerror(ECONNREFUSED));
  return refused ? Port::kRefused : Port::kSilent;
}

void ExitProbe::WatchWitness(TimeMs now) {
  if (witness_.valid() && witness_closed_at_ == kNever && net::PeerHasClosed(witness_.get()))
    witness_closed_at_ = now;
}

// A proxy may close an idle connection in order, too; then pings go on.
bool ExitProbe::HasHungUp(TimeMs heard_at) const {
  return witness_closed_at_ != kNever && heard_at < witness_closed_at_ + PeerLink::kHeardMs;
}

}  // namespace skein::cluster
