#include "broker/server/process/watchdog.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "absl/strings/numbers.h"

namespace skein::process {
namespace {

void SendSignOfLife(const std::string& path) {
  constexpr std::string_view kAlive = "WATCHDOG=1";
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const size_t size = path.copy(address.sun_path, sizeof address.sun_path);
  if (address.sun_path[0] == '@') address.sun_path[0] = '\0';  // an abstract name
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  ::sendto(fd, kAlive.data(), kAlive.size(), MSG_DONTWAIT | MSG_NOSIGNAL,
           reinterpret_cast<const sockaddr*>(&address),
           static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size));
  ::close(fd);
}

}  // namespace

std::unique_ptr<Watchdog> Watchdog::Start(std::function<bool()> alive) {
  const char* const socket = std::getenv("NOTIFY_SOCKET");
  const char* const timeout = std::getenv("WATCHDOG_USEC");
  int64_t micros = 0;
  if (socket == nullptr || timeout == nullptr || !absl::SimpleAtoi(timeout, &micros) || micros <= 0)
    return nullptr;
  return std::make_unique<Watchdog>(socket, std::chrono::microseconds(micros), std::move(alive));
}

Watchdog::Watchdog(std::string socket, std::chrono::microseconds timeout,
                   std::function<bool()> alive)
    : thread_([this, socket = std::move(socket), timeout, alive = std::move(alive)] {
        do {
          if (alive()) SendSignOfLife(socket);
        } while (!stop_.WaitForNotificationWithTimeout(absl::FromChrono(timeout / 4)));
      }) {}

Watchdog::~Watchdog() {
  stop_.Notify();
  thread_.join();
}

}  // namespace skein::process
