// Whose the last descriptors of the process are.
//
// Purpose: clients are strangers, and a store that cannot open its files cannot go on. So the store
// has a share of its own, the rest of the process (operators' connections, for instance) another,
// and clients what is left. Thread: any.
#pragma once

#include <sys/resource.h>

#include <algorithm>
#include <cstdint>

namespace skein::net {

// Of a process that may open `limit`.
inline uint64_t StoreFiles(uint64_t limit) {
  return std::min<uint64_t>(1'024, limit / 4);
}

// kReserve: the first half of the share for the rest of the process, which it lends to clients
// while one user has most of the connections.
enum class FileShare : uint8_t { kClients, kReserve, kProcess };

// Whose the descriptor is that a connection was given. The system gives the lowest number that is
// free, so the number says how many are open, whoever opened them.
inline FileShare ShareOf(int fd) {
  rlimit limit{};  // it can be changed from outside at any time
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return FileShare::kClients;
  const uint64_t share = StoreFiles(limit.rlim_cur);
  const uint64_t clients = limit.rlim_cur - 2 * share;
  if (static_cast<uint64_t>(fd) < clients) return FileShare::kClients;
  return static_cast<uint64_t>(fd) < clients + share / 2 ? FileShare::kReserve
                                                         : FileShare::kProcess;
}

}  // namespace skein::net
