#include "broker/shard/node/acceptor.h"

#include "broker/net/file_limit.h"
#include "broker/net/socket.h"
#include "broker/shard/clients/event_tag.h"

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
    } else if (!loop_.Add(fd, EPOLLIN | EPOLLEXCLUSIVE,
                          clients::EventTag(clients::EventSource::kListener, i))) {
      env_.Log(LogLevel::kError, "listener.unwatched",
               {{"listener", env_.options.listeners[i].name}});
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
    const clients::Accepted connection{listener, accepted.peer, accepted.fd.get(),
                                       net::ShareOf(accepted.fd.get())};
    if (!clients_.shedder().Admit(connection)) continue;  // the descriptor closes
    const int fd = accepted.fd.Release();
    clients_.io().Open(fd, env_.ports.listeners->TransportFor(listener, fd), listener, env_.now);
  }
}

void Acceptor::Pause(uint16_t listener, int error) {
  env_.Log(LogLevel::kError, "listener.exhausted",
           {{"listener", env_.options.listeners[listener].name}, {"error", net::ErrnoText(error)}});
  paused_until_ = env_.now + kPauseMs;
}

}  // namespace skein::shard
