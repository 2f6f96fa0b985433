// How much of the process's memory clients use.
//
// Purpose: the figures that broker/shard/memory_watch.h goes by. What clients use is all that the
// process has in memory, but for files and what the store keeps of the disk. Owner: main. Thread:
// Measure() on one at a time. Limits: giving memory back to the system takes a twentieth of the
// time at most, unless the figure leaps.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "broker/shard/memory_watch.h"

namespace skein {

class ClientMemory {
 public:
  // limit: see Measure(). store: bytes that are not the clients'.
  ClientMemory(uint64_t limit, std::function<uint64_t()> store);
  ~ClientMemory();
  ClientMemory(const ClientMemory&) = delete;

  // Above the limit the allocator gives back what has been freed before it is measured.
  shard::MemoryFigure Measure();

 private:
  using Clock = std::chrono::steady_clock;

  uint64_t Used() const;

  const uint64_t limit_;
  const std::function<uint64_t()> store_;
  const uint64_t page_bytes_;
  const int statm_;
  Clock::time_point next_trim_;
  uint64_t trimmed_ = 0;  // bytes in use after the last trim
};

}  // namespace skein
