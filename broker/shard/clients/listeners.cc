#include "broker/shard/clients/listeners.h"

namespace skein::shard::clients {
namespace {

constexpr auto kRelaxed = std::memory_order_relaxed;

}  // namespace

Refusal Listeners::Admit(const Accepted& accepted, const ShardOptions& options, TimeMs now) {
  const uint16_t listener = accepted.listener;
  if (filter_ != nullptr) {
    const Refusal refusal = filter_->Refuse(listener, accepted.peer, now);
    if (refusal) return refusal;
  }
  Refusal refusal = CountConnection(accepted, options);
  const bool crowded = entries_[listener].handshakes.fetch_add(1, kRelaxed) >=
                       options.listeners[listener].max_handshakes;
  const bool displaced = (crowded || refusal) && open_handshakes_.Displace(listener, now);
  if (crowded && !displaced)
    refusal = {"the listener's max_handshakes", ShedReason::kMaxHandshakes};
  if (!refusal) return refusal;
  CountClosed(accepted.fd, listener);
  EndHandshake(listener);
  return refusal;
}

Refusal Listeners::CountConnection(const Accepted& accepted, const ShardOptions& options) {
  const uint64_t of_node = connections_.fetch_add(1, kRelaxed);
  const uint64_t of_listener = entries_[accepted.listener].connections.fetch_add(1, kRelaxed);
  const uint64_t node_bound = options.limits.max_connections;
  const uint64_t listener_bound = options.listeners[accepted.listener].max_connections;
  const bool few_files = accepted.share != net::FileShare::kClients;
  const ConnectedUsers::Excess excess{few_files || of_node >= node_bound,
                                      of_listener >= listener_bound};
  if (!excess.of_node && !excess.of_listener) return {};
  const bool within_reserve = accepted.share != net::FileShare::kProcess &&
                              of_node < node_bound + ReserveOf(node_bound) &&
                              of_listener < listener_bound + ReserveOf(listener_bound);
  if (within_reserve && users_.AdmitToReserve(accepted.fd, accepted.listener, excess)) return {};
  if (few_files)
    return {"the process may open too few files (ulimit -n)", ShedReason::kMaxConnections};
  if (excess.of_listener) return {"the listener's max_connections", ShedReason::kListenerMaximum};
  return {"limits.max_connections", ShedReason::kMaxConnections};
}

void Listeners::CountClosed(int fd, uint16_t listener) {
  users_.Forget(fd, listener);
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

}  // namespace skein::shard::clients
