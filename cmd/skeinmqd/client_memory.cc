#include "cmd/skeinmqd/client_memory.h"

#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace skein {

ClientMemory::ClientMemory(uint64_t limit, std::function<uint64_t()> store,
                           std::function<uint64_t()> checkpoint)
    : limit_(limit),
      store_(std::move(store)),
      checkpoint_(std::move(checkpoint)),
      page_bytes_(static_cast<uint64_t>(sysconf(_SC_PAGESIZE))),
      statm_(open("/proc/self/statm", O_RDONLY | O_CLOEXEC)) {}

ClientMemory::~ClientMemory() {
  if (statm_ >= 0) close(statm_);
}

// Memory that may be the store's can bring the figure just above the limit, where only heavy users
// are refused. It does not raise the figure further, where all users would be.
shard::MemoryFigure ClientMemory::Measure() {
  NoteStorePeak();
  shard::MemoryFigure figure = MeasureAll();
  const uint64_t store = NoteStorePeak();
  const uint64_t least = figure.bytes - std::min(figure.bytes, store_peak_ - store);
  last_ = figure.bytes = std::clamp(std::max(last_, limit_ + 1), least, figure.bytes);
  return figure;
}

uint64_t ClientMemory::NoteStorePeak() {
  const Clock::time_point now = Clock::now();
  const uint64_t store = store_();
  const uint64_t most = store + checkpoint_();
  if (most >= store_peak_ || now >= store_peak_until_) {
    store_peak_ = most;
    store_peak_until_ = now + kReturnsWithin;
  }
  return store;
}

shard::MemoryFigure ClientMemory::MeasureAll() {
  const uint64_t used = Used();
  // glibc keeps up to 64 MiB at the end of each thread's heap, which malloc_trim() leaves there.
  constexpr int kKeptBytes = 2 << 20;
  if (used > limit_ / 2 && !std::exchange(frugal_, true)) mallopt(M_TRIM_THRESHOLD, kKeptBytes);
  if (used <= limit_) return {used, true};
  const Clock::time_point began = Clock::now();
  if (began < next_trim_) return {used, false};
  malloc_trim(0);
  const Clock::time_point ended = Clock::now();
  constexpr std::chrono::milliseconds kPause(100);
  next_trim_ = ended + std::max<Clock::duration>(kPause, 20 * (ended - began));
  return {Used(), true};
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
