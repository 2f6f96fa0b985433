#include "broker/clients/listeners.h"

namespace skein::shard {
namespace {

constexpr auto kRelaxed = std::memory_order_relaxed;

}  // namespace

Refusal Listeners::Admit(uint16_t listener, const net::PeerAddress& peer,
                         const ShardOptions& options, TimeMs now) {
  if (gatekeeper_ != nullptr) {
    const Refusal refusal = gatekeeper_->Refuse(listener, peer, now);
    if (refusal) return refusal;
  }
  Entry& entry = entries_[listener];
  const ListenerInfo& info = options.listeners[listener];
  Refusal refusal;
  if (connections_.fetch_add(1, kRelaxed) >= options.limits.max_connections)
    refusal = {"limits.max_connections", ShedReason::kMaxConnections};
  if (entry.connections.fetch_add(1, kRelaxed) >= info.max_connections)
    refusal = {"the listener's max_connections", ShedReason::kListenerMaximum};
  const bool crowded = entry.handshakes.fetch_add(1, kRelaxed) >= info.max_handshakes;
  const bool displaced = (crowded || refusal) && open_handshakes_.Displace(listener, now);
  if (crowded && !displaced)
    refusal = {"the listener's max_handshakes", ShedReason::kMaxHandshakes};
  if (!refusal) return refusal;
  connections_.fetch_sub(1, kRelaxed);
  entry.connections.fetch_sub(1, kRelaxed);
  entry.handshakes.fetch_sub(1, kRelaxed);
  return refusal;
}

void Listeners::CountClosed(uint16_t listener) {
  connections_.fetch_sub(1, kRelaxed);
  entries_[listener].connections.fetch_sub(1, kRelaxed);
}

bool Listeners::BeginHandshake(uint16_t listener, uint32_t max_handshakes, TimeMs now) {
  std::atomic<uint32_t>& handshakes = entries_[listener].handshakes;
  if (handshakes.fetch_add(1, kRelaxed) < max_handshakes ||
      open_handshakes_.Displace(listener, now))
    return true;
  handshakes.fetch_sub(1, kRelaxed);
  return false;
}

}  // namespace skein::shard
