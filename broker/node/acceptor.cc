#include "broker/node/acceptor.h"

#include "broker/net/file_limit.h"
#include "broker/net/socket.h"
#include "broker/node/event_tag.h"

namespace skein::shard {
namespace {

constexpr TimeMs kPauseMs = 100;
constexpr TimeMs kLogShedEveryMs = 1'000;

}  // namespace

void Acceptor::Watch(bool on) {
  if (on == watching_) return;
  watching_ = on;
  resume_at_ = kNever;
  for (size_t i = 0; i < listeners_.size(); ++i) {
    const int fd = listeners_.socket(i).fd();
    if (!on) {
      loop_.Remove(fd);
    } else if (!loop_.Add(fd, EPOLLIN | EPOLLEXCLUSIVE, EventTag(EventSource::kListener, i))) {
      state_.ports.log->Log(LogLevel::kError, "listener.unwatched",
                            {{"listener", state_.options.listeners[i].name}});
    }
  }
}

void Acceptor::OnEvent(uint16_t listener) {
  for (int i = 0; i < kAcceptsATurn; ++i) {
    net::AcceptResult accepted = listeners_.socket(listener).Accept();
    if (accepted.status == net::AcceptResult::Status::kNone) return;
    if (accepted.status == net::AcceptResult::Status::kRetry) continue;
    if (accepted.status == net::AcceptResult::Status::kExhausted)
      return Pause(listener, accepted.error);
    if (const Refusal refusal = Admit(listener, accepted)) {
      state_.events.Add(state_.now, EventKind::kRefused, {},
                        state_.options.listeners[listener].name, accepted.peer.ToString(),
                        refusal.why);
      Shed(listener, refusal);
      continue;  // the descriptor closes
    }
    state_.stats.connections_accepted.Add();
    state_.stats.listeners[listener].accepted.Add();
    const int fd = accepted.fd.Release();
    clients_.Open(fd, listeners_.TransportFor(listener, fd), listener, state_.now);
  }
}

void Acceptor::Pause(uint16_t listener, int error) {
  state_.ports.log->Log(
      LogLevel::kError, "listener.exhausted",
      {{"listener", state_.options.listeners[listener].name}, {"error", net::ErrnoText(error)}});
  Watch(false);
  resume_at_ = state_.now + kPauseMs;
}

Refusal Acceptor::Admit(uint16_t listener, const net::AcceptResult& accepted) {
  if (retired_) return {"the node is drained or out of service", ShedReason::kDrained};
  if (overloaded_)
    return {"the node is overloaded (limits.max_loop_lag_ms)", ShedReason::kOverloaded};
  if (state_.pressure != Pressure::kNone)
    return {"clients use too much memory (limits.max_client_memory)", ShedReason::kClientMemory};
  if (!net::IsSpare(accepted.fd.get())) {
    listeners_.open_handshakes().Displace(listener, state_.now);  // for the next one
    return {"the process may open too few files (ulimit -n)", ShedReason::kMaxConnections};
  }
  return listeners_.Admit(listener, accepted.peer, state_.options, state_.now);
}

bool Acceptor::AdmitRelayed(uint16_t listener) {
  if (listeners_.BeginHandshake(listener, state_.options.listeners[listener].max_handshakes,
                                state_.now))
    return true;
  Shed(listener, {"the listener's max_handshakes", ShedReason::kMaxHandshakes});
  return false;
}

void Acceptor::Shed(uint16_t listener, const Refusal& refusal) {
  ShardStats& stats = state_.stats;
  stats.connections_refused.Add();
  stats.listeners[listener].shed.Add(refusal.reason);
  if (refusal.reason == ShedReason::kOverloaded) stats.Hit(LimitHit::kMaxLoopLag);
  if (refusal.reason == ShedReason::kMaxConnections) stats.Hit(LimitHit::kMaxConnections);
  if (refusal.reason == ShedReason::kClientMemory) stats.Hit(LimitHit::kMaxClientMemory);
  LogShed(listener, refusal.why);
}

void Acceptor::LogShed(uint16_t listener, const char* why) {
  ++shed_;
  if (state_.now - shed_logged_at_ < kLogShedEveryMs) return;
  shed_logged_at_ = state_.now;
  state_.ports.log->Log(LogLevel::kWarn, "listener.refusing",
                        {{"listener", state_.options.listeners[listener].name},
                         {"why", why},
                         {"connections", shed_}});
  shed_ = 0;
}

}  // namespace skein::shard
