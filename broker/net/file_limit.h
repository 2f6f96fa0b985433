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

// kReserve is half of the descriptors that the process keeps for operators and peers. While a user
// is heavy, other users' connections may have them (docs/adr/0022).
enum class FileShare : uint8_t { kClients, kReserve, kProcess };

// Returns the share that a new connection's descriptor falls into. The system gives the lowest
// number that is free, so the number says how many are open, whoever opened them.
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
