#include "cmd/skeinmqd/client_memory.h"

#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace skein {

ClientMemory::ClientMemory(uint64_t limit, std::function<uint64_t()> store)
    : limit_(limit),
      store_(std::move(store)),
      page_bytes_(static_cast<uint64_t>(sysconf(_SC_PAGESIZE))),
      statm_(open("/proc/self/statm", O_RDONLY | O_CLOEXEC)) {}

ClientMemory::~ClientMemory() {
  if (statm_ >= 0) close(statm_);
}

shard::MemoryFigure ClientMemory::Measure() {
  const uint64_t used = Used();
  if (used <= limit_) return {used, true};
  const Clock::time_point began = Clock::now();
  // A write buffer that the store has freed must not pass for a leap of the clients' memory.
  const bool leaps = used > std::max(trimmed_, limit_) + (limit_ / 16);
  if (began < next_trim_ && !leaps) return {used, false};
  malloc_trim(0);
  const Clock::time_point ended = Clock::now();
  constexpr std::chrono::milliseconds kPause(100);
  next_trim_ = ended + std::max<Clock::duration>(kPause, 20 * (ended - began));
  trimmed_ = Used();
  return {trimmed_, true};
}

// proc(5): "size resident shared ...", in pages; shared are those of files.
uint64_t ClientMemory::Used() const {
  char text[128] = {};
  if (pread(statm_, text, sizeof text - 1, 0) <= 0) return 0;
  char* at = text;
  std::strtoull(at, &at, 10);
  const uint64_t resident = std::strtoull(at, &at, 10);
  const uint64_t shared = std::strtoull(at, &at, 10);
  const uint64_t bytes = (resident - std::min(resident, shared)) * page_bytes_;
  return bytes - std::min(bytes, store_());
}

}  // namespace skein
