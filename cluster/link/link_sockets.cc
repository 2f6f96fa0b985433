#include "cluster/link/link_sockets.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <random>
#include <utility>

#include "broker/net/connect.h"
#include "broker/net/tls_transport.h"
#include "cluster/link/door.h"

namespace skein::cluster {
namespace {

constexpr int kConnectMs = 1'000;

// So that a firewall does not forget a connection without data.
void KeepAlive(int fd) {
  const int on = 1;
  const int idle_seconds = 30;
  ::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds);
}

std::string NewKey() {
  std::random_device device;
  std::string key(Greeting::kKeyBytes, '\0');
  for (char& byte : key)
    byte = static_cast<char>(device());
  return key;
}

}  // namespace

LinkSockets::LinkSockets(const PeerNetOptions* options, const v1::Hello& hello, bool dialed)
    : options_(*options),
      peer_(hello.node()),
      dialed_(dialed),
      key_(dialed ? hello.key() : NewKey()),
      count_(std::max<size_t>(options->shards, hello.shards())) {}

std::string LinkSockets::Connect(const std::string& address) {
  absl::StatusOr<std::vector<net::Fd>> opened =
      net::Connect(net::ParseAddress(address), count_ + 1, kConnectMs);
  if (!opened.ok()) return std::string(opened.status().message());
  Greeting greeting;
  if (key_.size() != greeting.key.size()) return "it has given no key";
  std::copy(key_.begin(), key_.end(), greeting.key.begin());
  std::string why;
  for (size_t i = 0; i < opened->size(); ++i) {
    greeting.number = static_cast<ShardId>(i);
    std::string bytes = greeting.Encode();
    const iovec part{bytes.data(), bytes.size()};
    // The first bytes of a connection always have room.
    if (net::Writev((*opened)[i].get(), &part, 1).bytes != bytes.size())
      why = "a connection for mail ended at once";
    Add(std::move((*opened)[i]), greeting.number);
  }
  return why.empty() && connections_.size() < count_ ? "no memory for TLS" : why;
}

bool LinkSockets::Accept(net::Fd fd, ShardId number) {
  const bool for_mail =
      number < count_ && std::none_of(connections_.begin(), connections_.end(),
                                      [&](const auto& each) { return each.number == number; });
  if (!for_mail && !(number == count_ && lacks_witness_)) return false;
  Add(std::move(fd), number);
  return true;
}

void LinkSockets::Add(net::Fd fd, ShardId number) {
  if (number == count_) {
    KeepAlive(fd.get());
    witness_ = std::move(fd);
    lacks_witness_ = false;
    return;
  }
  // The shards write at least once a second, so the kernel notices a flow that a firewall forgot.
  const auto patience_ms = static_cast<unsigned>(options_.mail_silence_ms());
  ::setsockopt(fd.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms, sizeof patience_ms);
  std::unique_ptr<net::Transport> transport;
  if (const auto tls = options_.credentials.current()->mail) {
    transport = net::MakePeerTransport(tls, fd.get(), peer_, dialed_);
    if (transport == nullptr) return;  // the link misses it, and ends: never in plain text
  }
  connections_.push_back({std::move(fd), std::move(transport), number});
}

}  // namespace skein::cluster
