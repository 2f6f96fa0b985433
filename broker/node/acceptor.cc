#include "broker/node/acceptor.h"

#include "broker/clients/event_tag.h"
#include "broker/net/file_limit.h"
#include "broker/net/socket.h"

namespace skein::shard {
namespace {

constexpr TimeMs kPauseMs = 100;

}  // namespace

void Acceptor::Watch(bool on) {
  watching_ = on;
  for (size_t i = 0; i < sockets_.size(); ++i) {
    const int fd = sockets_[i].fd();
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
    net::AcceptResult accepted = sockets_[listener].Accept();
    if (accepted.status == net::AcceptResult::Status::kNone) return;
    if (accepted.status == net::AcceptResult::Status::kRetry) continue;
    if (accepted.status == net::AcceptResult::Status::kExhausted)
      return Pause(listener, accepted.error);
    const Accepted connection{listener, accepted.peer, accepted.fd.get(),
                              net::ShareOf(accepted.fd.get())};
    if (!clients_.shedder().Admit(connection)) continue;  // the descriptor closes
    const int fd = accepted.fd.Release();
    clients_.io().Open(fd, state_.ports.listeners->TransportFor(listener, fd), listener,
                       state_.now);
  }
}

void Acceptor::Pause(uint16_t listener, int error) {
  state_.ports.log->Log(
      LogLevel::kError, "listener.exhausted",
      {{"listener", state_.options.listeners[listener].name}, {"error", net::ErrnoText(error)}});
  paused_until_ = state_.now + kPauseMs;
}

}  // namespace skein::shard
