#include "broker/server/process/client_memory.h"

#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace skein::process {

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

shard::MemoryFigure ClientMemory::Measure() {
  Reading reading = Read();
  // glibc keeps up to 64 MiB at the end of each thread's heap, which malloc_trim() leaves there.
  constexpr int kKeptBytes = 2 << 20;
  if (reading.used > limit_ / 2 && !std::exchange(frugal_, true))
    mallopt(M_TRIM_THRESHOLD, kKeptBytes);
  bool exact = reading.used <= limit_;
  if (!exact && TrimIfDue()) {
    reading = Read();
    exact = true;
  }
  // Doubtful bytes can raise the figure to just above the limit, where only heavy users are
  // refused. They do not raise it further, where all users would be refused.
  last_ = std::clamp(std::max(last_, limit_ + 1), reading.used - reading.doubtful, reading.used);
  return {last_, exact};
}

bool ClientMemory::TrimIfDue() {
  const Clock::time_point began = Clock::now();
  if (began < next_trim_) return false;
  malloc_trim(0);
  const Clock::time_point ended = Clock::now();
  constexpr std::chrono::milliseconds kPause(100);
  next_trim_ = ended + std::max<Clock::duration>(kPause, 20 * (ended - began));
  return true;
}

ClientMemory::Reading ClientMemory::Read() {
  const uint64_t checkpoint_before = checkpoint_();
  const uint64_t resident = Resident();
  const uint64_t store = store_();
  const uint64_t most = store + std::max(checkpoint_before, checkpoint_());
  const Clock::time_point now = Clock::now();
  if (most >= store_peak_ || now >= store_peak_until_) {
    store_peak_ = most;
    store_peak_until_ = now + kReturnsWithin;
  }
  const uint64_t used = resident - std::min(resident, store);
  return {used, std::min(used, store_peak_ - store)};
}

// proc(5): "size resident shared ...", in pages; shared are those of files.
uint64_t ClientMemory::Resident() const {
  char text[128] = {};
  if (pread(statm_, text, sizeof text - 1, 0) <= 0) return 0;
  char* at = text;
  std::strtoull(at, &at, 10);
  const uint64_t resident = std::strtoull(at, &at, 10);
  const uint64_t shared = std::strtoull(at, &at, 10);
  return (resident - std::min(resident, shared)) * page_bytes_;
}

}  // namespace skein::process
