#include "cluster/link/door.h"

#include <sys/socket.h>

#include <cstring>
#include <utility>

namespace skein::cluster {
namespace {

// No first byte of HTTP/2 or TLS.
constexpr std::string_view kMagic = "SKEINMQ1";
constexpr uint64_t kListenerTag = 0;
constexpr TimeMs kAcceptPauseMs = 100;
constexpr int kWaitMs = 1'000;

}  // namespace

std::string Greeting::Encode() const {
  std::string bytes(kMagic);
  bytes.append(key.data(), key.size());
  bytes.push_back(static_cast<char>(number));
  bytes.resize(kBytes);
  return bytes;
}

bool Greeting::Decode(std::string_view bytes, Greeting* greeting) {
  if (!bytes.starts_with(kMagic)) return false;
  std::memcpy(greeting->key.data(), bytes.data() + kMagic.size(), kKeyBytes);
  greeting->number = static_cast<uint8_t>(bytes[kMagic.size() + kKeyBytes]);
  return true;
}

Door::Door(net::Listener listener, std::unique_ptr<net::EventLoop> loop, Hooks hooks)
    : listener_(std::move(listener)), loop_(std::move(loop)), hooks_(std::move(hooks)) {
  loop_->Add(listener_.fd(), EPOLLIN, kListenerTag);
  thread_ = std::thread([this] { Run(); });
}

void Door::Stop() {
  if (!thread_.joinable()) return;
  stopping_ = true;
  loop_->Wake();
  thread_.join();
}

void Door::Run() {
  while (!stopping_) {
    const TimeMs wait = accept_again_at_ == 0 ? kWaitMs : kAcceptPauseMs;
    for (const net::EventLoop::Event& event : loop_->Wait(static_cast<int>(wait))) {
      if (event.tag == kListenerTag) {
        Accept();
        continue;
      }
      const auto found = waiting_.find(event.tag);
      if (found != waiting_.end() && !Listen(&found->second)) waiting_.erase(found);
    }
    SendAway();
    if (accept_again_at_ != 0 && clock_.Now() >= accept_again_at_) {
      accept_again_at_ = 0;
      loop_->Add(listener_.fd(), EPOLLIN, kListenerTag);
    }
  }
}

void Door::Accept() {
  using Status = net::AcceptResult::Status;
  for (;;) {
    net::AcceptResult accepted = listener_.Accept();
    if (accepted.status == Status::kNone) return;
    if (accepted.status == Status::kExhausted) {
      loop_->Remove(listener_.fd());
      accept_again_at_ = clock_.Now() + kAcceptPauseMs;
      return;
    }
    if (accepted.status != Status::kConnection) continue;
    if (waiting_.size() >= kMostWaiting) {
      loop_->Remove(waiting_.begin()->second.fd.get());
      waiting_.erase(waiting_.begin());
    }
    if (!loop_->Add(accepted.fd.get(), EPOLLIN, ++last_)) continue;
    waiting_[last_] = {std::move(accepted.fd), {}, clock_.Now() + kPatienceMs};
  }
}

bool Door::Listen(Visitor* visitor) {
  const int fd = visitor->fd.get();
  if (visitor->said.empty()) {
    char first = 0;
    const ssize_t seen = ::recv(fd, &first, 1, MSG_PEEK);
    if (seen > 0 && first != kMagic.front()) {
      loop_->Remove(fd);
      hooks_.on_grpc(std::move(visitor->fd));
      return false;
    }
  }
  std::array<char, Greeting::kBytes> buffer{};
  const net::IoResult got = net::Read(fd, buffer.data(), buffer.size() - visitor->said.size());
  if (got.status == net::IoStatus::kWouldBlock) return true;
  if (got.status == net::IoStatus::kOk) {
    visitor->said.append(buffer.data(), got.bytes);
    if (visitor->said.size() < Greeting::kBytes) return true;
  }
  loop_->Remove(fd);
  Greeting greeting;
  if (visitor->said.size() == Greeting::kBytes && Greeting::Decode(visitor->said, &greeting))
    hooks_.on_mail(std::move(visitor->fd), greeting);
  return false;
}

void Door::SendAway() {
  while (!waiting_.empty() && waiting_.begin()->second.until <= clock_.Now()) {
    loop_->Remove(waiting_.begin()->second.fd.get());
    waiting_.erase(waiting_.begin());
  }
}

}  // namespace skein::cluster
