#include "broker/net/socket.h"

#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "broker/base/check.h"

namespace skein::net {
namespace {

IoResult Failure() {
  if (errno == EAGAIN || errno == EWOULDBLOCK) return {IoStatus::kWouldBlock};
  return {IoStatus::kError, 0, errno};
}

}  // namespace

void Fd::Reset(int fd) {
  if (fd_ >= 0) Close(fd_);
  fd_ = fd;
}

IoResult Read(int fd, char* buffer, size_t size) {
  SKEIN_CHECK(size > 0);
  ssize_t count;
  do {
    count = ::recv(fd, buffer, size, 0);
  } while (count < 0 && errno == EINTR);
  if (count < 0) return Failure();
  if (count == 0) return {IoStatus::kClosed};
  return {IoStatus::kOk, static_cast<size_t>(count)};
}

IoResult Writev(int fd, const iovec* parts, int count) {
  msghdr message{};
  message.msg_iov = const_cast<iovec*>(parts);  // sendmsg only reads it
  message.msg_iovlen = static_cast<size_t>(std::min(count, IOV_MAX));
  ssize_t sent;
  do {
    // The kernel copies no header and no list for send().
    sent = count == 1 ? ::send(fd, parts->iov_base, parts->iov_len, MSG_NOSIGNAL)
                      : ::sendmsg(fd, &message, MSG_NOSIGNAL);
  } while (sent < 0 && errno == EINTR);
  if (sent < 0) return Failure();
  return {IoStatus::kOk, static_cast<size_t>(sent)};
}

void ShutdownWrite(int fd) {
  ::shutdown(fd, SHUT_WR);
}

bool PeerHasClosed(int fd) {
  // A read cannot tell: after a reset it returns the error once, and 0 from then on.
  tcp_info info{};
  socklen_t size = sizeof info;
  return ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_state == TCP_CLOSE_WAIT;
}

Segments CountSegments(int fd) {
  // Words of the kernel's tcp_info (Linux 4.19), of which glibc declares only the beginning.
  constexpr size_t kTotalRetrans = 25, kDataSegsOut = 39, kDsackDups = 54;
  static_assert(offsetof(tcp_info, tcpi_total_retrans) == kTotalRetrans * sizeof(uint32_t));
  std::array<uint32_t, kDsackDups + 1> info{};
  socklen_t size = sizeof info;
  if (::getsockopt(fd, IPPROTO_TCP, TCP_INFO, info.data(), &size) != 0 || size < sizeof info)
    return {};
  return {info[kDataSegsOut], info[kTotalRetrans] - info[kDsackDups]};
}

SendQueue MeasureSendQueue(int fd) {
  // Words of the kernel's tcp_info (Linux 5.4).
  constexpr size_t kSendMss = 4, kBytesAcked = 30, kSendWindow = 57;
  static_assert(offsetof(tcp_info, tcpi_snd_mss) == kSendMss * sizeof(uint32_t));
  std::array<uint32_t, kSendWindow + 1> info{};
  socklen_t size = sizeof info;
  int waiting = 0;
  // In this order, bytes that are acknowledged between the two calls are counted in neither.
  if (::getsockopt(fd, IPPROTO_TCP, TCP_INFO, info.data(), &size) != 0 || size < sizeof info ||
      ::ioctl(fd, TIOCOUTQ, &waiting) != 0)
    return {};
  SendQueue queue;
  std::memcpy(&queue.carried, &info[kBytesAcked], sizeof queue.carried);
  if (info[kSendWindow] >= info[kSendMss]) queue.waiting = static_cast<uint64_t>(waiting);
  return queue;
}

// Linux releases the descriptor even when close() reports EINTR: repeating it could close someone
// else's.
void Close(int fd) {
  const int result = ::close(fd);
  SKEIN_CHECK(result == 0 || errno != EBADF);
}

uint64_t RaiseFileLimit() {
  rlimit limit{};
  SKEIN_CHECK(::getrlimit(RLIMIT_NOFILE, &limit) == 0);
  if (limit.rlim_cur < limit.rlim_max) {
    rlimit wanted = limit;
    wanted.rlim_cur = limit.rlim_max;
    if (::setrlimit(RLIMIT_NOFILE, &wanted) == 0) limit = wanted;
  }
  return limit.rlim_cur;
}

std::string ErrnoText(int error) {
  return std::generic_category().message(error);
}

absl::Status ErrnoStatus(int error, std::string_view what) {
  const std::string text = absl::StrCat(std::string(what), ": ", ErrnoText(error));
  switch (error) {
    case EMFILE:
    case ENFILE:
    case ENOMEM:
    case ENOBUFS:
    case ENOSPC:
      return absl::ResourceExhaustedError(text);
    default:
      return absl::InternalError(text);
  }
}

}  // namespace skein::net
