#include "broker/shard/clients/surplus_clients.h"

namespace skein::shard::clients {

void SurplusClients::Begin(const CloseSockets& order) {
  order_ = order;
  if (order.new_lap || lap_began_ == kNever) lap_began_ = env_.now;
  next_at_ = env_.now;
  pass_ = Pass::kIdleDurable;
  next_slot_ = 0;
}

void SurplusClients::Run() {
  DrainPace& pace = connections_.drain_pace;
  for (size_t step = 0; step < kSlice; ++step) {
    if (!pace.Allows(env_.now)) {
      next_at_ = env_.now + DrainPace::kStepMs;
      return;
    }
    if (next_slot_ >= (pass_ == Pass::kRelayed ? relays_.slots() : connections_.slots())) {
      if (pass_ == Pass::kOthers) return Stop();
      pass_ = pass_ == Pass::kIdleDurable ? Pass::kRelayed : Pass::kOthers;
      next_slot_ = 0;
      // The other shards may still have clients of the last pass.
      next_at_ = env_.now + DrainPace::kStepMs;
      return;
    }
    const size_t slot = next_slot_++;
    if (!IsCandidate(slot)) continue;
    if (order_.left->fetch_sub(1) <= 0) return Stop();
    Disconnect(slot);
    pace.Consume(1, env_.now);
  }
}

bool SurplusClients::IsCandidate(size_t slot) const {
  if (pass_ == Pass::kRelayed) return relays_.ServedSince(slot) < lap_began_;
  const Connection& connection = connections_[static_cast<ConnectionSlot>(slot)];
  if (connection.state != Connection::State::kServing || connection.internal || connection.edge ||
      dismissals_.IsDismissed(connection) || connection.connected_at >= lap_began_)
    return false;
  return pass_ == Pass::kOthers ||
         (sessions_[connection.session].recorded() && !dismissals_.OwesAcks(connection));
}

void SurplusClients::Disconnect(size_t slot) {
  if (pass_ == Pass::kRelayed) {
    relays_.AskOwnerToDisconnect(slot, /*gently=*/true);
  } else {
    dismissals_.Dismiss(connections_[static_cast<ConnectionSlot>(slot)], EndCause::kRebalanced);
  }
}

}  // namespace skein::shard::clients
