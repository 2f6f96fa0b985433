// How much memory a cache may take if clients can fill it.
//
// Purpose: such a cache is part of the client memory, but no user is charged for it. If caches
// could reach Limits::max_client_memory, the node would refuse all users, and nothing would free
// them.
#pragma once

#include <cstdint>

namespace skein {

inline constexpr uint64_t kUnlimitedCache = uint64_t{1} << 62;

// configured: limits.max_client_memory. process_bytes: what the process may have.
inline uint64_t ClientMemoryOf(uint64_t configured, uint64_t process_bytes) {
  return configured != 0 ? configured : process_bytes / 2;
}

// For each cache of a node. client_memory: 0 if it has no limit.
inline uint64_t CacheBytesOf(uint64_t client_memory) {
  return client_memory == 0 ? kUnlimitedCache : client_memory / 32;
}

}  // namespace skein
