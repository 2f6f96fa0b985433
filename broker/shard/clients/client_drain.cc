#include "broker/shard/clients/client_drain.h"

#include <algorithm>

namespace skein::shard::clients {

void ClientDrain::DisconnectAll() {
  lifecycle_.CloseAll();
  for (size_t slot = 0; slot < relays_.slots(); ++slot)
    relays_.AskOwnerToDisconnect(slot, /*gently=*/false);
}

void ClientDrain::BeginCallers() {
  if (callers_ != Callers::kServed) return;
  callers_ = Callers::kLeaving;
  callers_until_ = dismissals_.DeadlineOf(env_.now);
  next_at_ = env_.now;
}

void ClientDrain::DismissCallers() {
  bool any_left = false;
  for (ConnectionSlot slot = 0; slot < connections_.transport_slots(); ++slot) {
    Connection& connection = connections_[slot];
    if (!connection.http || !connection.open()) continue;
    dismissals_.Dismiss(connection, EndCause::kNodeStops);
    any_left = true;
  }
  if (any_left && env_.now < callers_until_) return;
  callers_ = Callers::kGone;
  env_.ports.progress->answered.fetch_add(1);
}

bool ClientDrain::NodeHasCallers() const {
  return std::ranges::any_of(env_.options.listeners, &ListenerInfo::http) &&
         env_.ports.progress->answered.load() < env_.options.count && env_.now < callers_until_;
}

void ClientDrain::BeginPaced() {
  if (phase_ == Phase::kDone) return DisconnectAll();
  BeginCallers();
  if (phase_ == Phase::kNo) phase_ = Phase::kUnderWay;
  connections_.draining = true;
  next_at_ = env_.now;
}

void ClientDrain::Run() {
  next_at_ = env_.now + DrainPace::kStepMs;
  if (callers_ == Callers::kLeaving) DismissCallers();
  if (phase_ == Phase::kNo) {
    if (callers_ == Callers::kGone) next_at_ = kNever;
    return;
  }
  if (phase_ == Phase::kUnderWay) {
    if (NodeHasCallers() || !DisconnectSome()) return;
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
