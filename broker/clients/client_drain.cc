#include "broker/clients/client_drain.h"

namespace skein::shard {

void ClientDrain::SendAllAway() {
  lifecycle_.CloseAll(mqtt::ReasonCode::kServerShuttingDown);
  for (size_t slot = 0; slot < relays_.slots(); ++slot)
    relays_.SendAway(slot);
}

void ClientDrain::BeginPaced() {
  if (phase_ == Phase::kDone) return SendAllAway();
  phase_ = Phase::kUnderWay;
  state_.draining = true;
  next_at_ = state_.now;
}

void ClientDrain::Run() {
  next_at_ = state_.now + DrainPace::kStepMs;
  if (!SendSomeAway()) return;
  SendAllAway();
  phase_ = Phase::kDone;
  next_at_ = kNever;
  state_.ports.progress->emptied.fetch_add(1);
}

bool ClientDrain::SendSomeAway() {
  DrainPace& pace = state_.drain_pace;
  while (next_client_ < state_.connections.slots()) {
    if (!pace.Allows(state_.now)) return false;
    Connection& connection = state_.connections[next_client_++];
    // The client of a durable session that is still here would only be relayed back.
    if (!connection.open() || connection.session == kNoSession ||
        state_.sessions[connection.session].recorded())
      continue;
    lifecycle_.Close(connection, mqtt::ReasonCode::kServerShuttingDown, "the server stops");
    pace.Take(1, state_.now);
  }
  while (next_relay_ < relays_.slots()) {
    if (!pace.Allows(state_.now)) return false;
    if (relays_.SendAway(next_relay_++)) pace.Take(1, state_.now);
  }
  return true;
}

}  // namespace skein::shard
