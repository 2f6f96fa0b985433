#include "cluster/link/seeds.h"

#include <netdb.h>
#include <poll.h>

#include <chrono>
#include <future>

#include "absl/strings/str_cat.h"
#include "broker/net/connect.h"

namespace skein::cluster {
namespace {

constexpr size_t kMostSeedAddresses = 64;
constexpr int kSeedConnectMs = 1'000;
// A proxy accepts a connection, and closes it when it finds nobody behind it. A real node keeps the
// connection open for at least this long.
constexpr int kSeedHoldMs = 200;

absl::Status ResolveSeed(const std::string& seed, std::vector<net::PeerAddress>* addresses) {
  const size_t colon = seed.rfind(':');
  std::string host = seed.substr(0, colon);
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), seed.substr(colon + 1).c_str(), &hints, &found);
  if (error == EAI_NONAME || error == EAI_NODATA) return absl::OkStatus();
  if (error != 0)
    return absl::UnavailableError(absl::StrCat("cannot resolve ", host, ": ", gai_strerror(error)));
  size_t count = 0;
  for (const addrinfo* each = found; each != nullptr && count++ < kMostSeedAddresses;
       each = each->ai_next) {
    if (each->ai_family == AF_INET)
      addresses->emplace_back(*reinterpret_cast<const sockaddr_in*>(each->ai_addr));
    if (each->ai_family == AF_INET6)
      addresses->emplace_back(*reinterpret_cast<const sockaddr_in6*>(each->ai_addr));
  }
  ::freeaddrinfo(found);
  return absl::OkStatus();
}

enum class SeedAnswer : uint8_t { kNobody, kSilent, kNode };

SeedAnswer AskSeed(const net::PeerAddress& address) {
  const auto late =
      std::chrono::steady_clock::now() + std::chrono::milliseconds(kSeedConnectMs / 2);
  const absl::StatusOr<std::vector<net::Fd>> opened = net::Connect(address, 1, kSeedConnectMs);
  if (!opened.ok())
    return std::chrono::steady_clock::now() < late ? SeedAnswer::kNobody : SeedAnswer::kSilent;
  pollfd closed{opened->front().get(), POLLRDHUP, 0};
  return ::poll(&closed, 1, kSeedHoldMs) <= 0 ? SeedAnswer::kNode : SeedAnswer::kNobody;
}

}  // namespace

absl::StatusOr<SeedsFound> FindRunningNodes(const std::vector<std::string>& seeds) {
  std::vector<net::PeerAddress> addresses;
  absl::Status resolved;
  for (const std::string& seed : seeds)
    resolved.Update(ResolveSeed(seed, &addresses));
  std::vector<std::future<SeedAnswer>> answers;
  for (const net::PeerAddress& address : addresses)
    answers.push_back(std::async(std::launch::async, AskSeed, address));
  SeedsFound found;
  for (size_t i = 0; i < addresses.size(); ++i) {
    const SeedAnswer answer = answers[i].get();
    if (answer == SeedAnswer::kNode) found.running.push_back(addresses[i].ToString());
    if (answer == SeedAnswer::kSilent) found.silent.push_back(addresses[i].ToString());
  }
  if (found.running.empty() && !resolved.ok()) return resolved;
  return found;
}

}  // namespace skein::cluster
