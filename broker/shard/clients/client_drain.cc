#include "broker/shard/clients/client_drain.h"

#include <algorithm>

namespace skein::shard::clients {

void ClientDrain::DisconnectAll() {
  lifecycle_.CloseAll();
  for (size_t slot = 0; slot < relays_.slots(); ++slot)
    relays_.AskOwnerToDisconnect(slot, /*gently=*/false);
}

void ClientDrain::BeginPaced() {
  if (phase_ == Phase::kDone) return DisconnectAll();
  if (phase_ == Phase::kNo) phase_ = Phase::kUnderWay;
  connections_.draining = true;
  next_at_ = env_.now;
}

void ClientDrain::Run() {
  next_at_ = env_.now + DrainPace::kStepMs;
  if (phase_ == Phase::kUnderWay) {
    if (!DisconnectSome()) return;
    phase_ = Phase::kSettling;
    last_told_at_ = env_.now;
    settling_since_ = env_.now;
  }
  if (!Settle()) return;
  DisconnectAll();
  phase_ = Phase::kDone;
  next_at_ = kNever;
  env_.ports.progress->emptied.fetch_add(1);
}

// The client of a durable session that is still here would only be relayed back.
bool ClientDrain::Disconnect(Connection& connection) {
  if (!connection.open() || connection.session == kNoSession ||
      sessions_[connection.session].recorded())
    return false;
  dismissals_.Dismiss(connection, EndCause::kNodeStops);
  return true;
}

bool ClientDrain::Settle() {
  const TimeMs acks_until = std::max(settling_since_, dismissals_.DeadlineOf(settling_since_));
  bool any_left = relays_.size() > 0;
  for (ConnectionSlot slot = 0; slot < connections_.slots(); ++slot) {
    Connection& connection = connections_[slot];
    const bool follows =
        connection.open() && connection.resumes && connection.session == kNoSession;
    if (follows || Disconnect(connection)) last_told_at_ = env_.now;
    any_left |= follows || (dismissals_.IsDismissed(connection) && connection.open()) ||
                connection.state == Connection::State::kSentAway;
  }
  for (size_t slot = 0; slot < relays_.slots(); ++slot) {
    if (relays_.AskOwnerToDisconnect(slot, /*gently=*/env_.now < acks_until))
      last_told_at_ = env_.now;
  }
  return !any_left ||
         env_.now >= std::min(acks_until + kSettleMs, last_told_at_ + Lifecycle::kCrossingMs);
}

bool ClientDrain::DisconnectSome() {
  DrainPace& pace = connections_.drain_pace;
  while (next_client_ < connections_.slots()) {
    if (!pace.Allows(env_.now)) return false;
    if (Disconnect(connections_[next_client_++])) pace.Consume(1, env_.now);
  }
  while (next_relay_ < relays_.slots()) {
    if (!pace.Allows(env_.now)) return false;
    if (relays_.AskOwnerToDisconnect(next_relay_++, dismissals_.MayWait()))
      pace.Consume(1, env_.now);
  }
  return true;
}

}  // namespace skein::shard::clients
