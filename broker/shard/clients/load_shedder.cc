#include "broker/shard/clients/load_shedder.h"

#include <utility>

namespace skein::shard::clients {

bool LoadShedder::Admit(const Accepted& accepted) {
  const uint16_t listener = accepted.listener;
  if (const Refusal refusal = Judge(accepted)) {
    diagnostics_.events.Add(env_.now, EventKind::kRefused, {},
                            env_.options.listeners[listener].name, accepted.peer.ToString(),
                            refusal.why);
    Shed(listener, refusal);
    return false;
  }
  env_.stats.connections_accepted.Add();
  env_.stats.listeners[listener].accepted.Add();
  return true;
}

bool LoadShedder::AdmitRelayed(uint16_t listener) {
  if (listeners_.BeginHandshake(listener, env_.options.listeners[listener].max_handshakes,
                                env_.now))
    return true;
  Shed(listener, {"the listener's max_handshakes", ShedReason::kMaxHandshakes});
  return false;
}

Refusal LoadShedder::Judge(const Accepted& accepted) {
  if (retired_) return {"the node is drained or out of service", ShedReason::kDrained};
  if (refuses_callers_ && env_.options.listeners[accepted.listener].http)
    return {"the node is stopping", ShedReason::kDrained};
  if (overloaded_)
    return {"the node is overloaded (limits.max_loop_lag_ms)", ShedReason::kOverloaded};
  if (quota_.MemoryAdmitsNobody())
    return {"clients use too much memory (limits.max_client_memory)", ShedReason::kClientMemory};
  return listeners_.Admit(accepted, env_.options, env_.now);
}

void LoadShedder::Shed(uint16_t listener, const Refusal& refusal) {
  constexpr TimeMs kLogEveryMs = 1'000;
  ShardStats& stats = env_.stats;
  stats.listeners[listener].shed.Add(refusal.reason);
  if (refusal.reason == ShedReason::kOverloaded) stats.Hit(LimitHit::kMaxLoopLag);
  if (refusal.reason == ShedReason::kMaxConnections) stats.Hit(LimitHit::kMaxConnections);
  if (refusal.reason == ShedReason::kClientMemory) stats.Hit(LimitHit::kMaxClientMemory);
  ++shed_;
  if (env_.now - logged_at_ < kLogEveryMs) return;
  logged_at_ = env_.now;
  env_.Log(LogLevel::kWarn, "listener.refusing",
           {{"listener", env_.options.listeners[listener].name},
            {"why", refusal.why},
            {"connections", std::exchange(shed_, 0)}});
}

}  // namespace skein::shard::clients
