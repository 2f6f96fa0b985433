// What the process has in use, as Linux tells it.
#include "broker/server/process/client_memory.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstring>
#include <memory>
#include <thread>

namespace skein::process {
namespace {

TEST(ClientMemoryTest, CountsWhatIsInUseAndNotWhatWasFreed) {
  constexpr size_t kBytes = 64u << 20;
  ClientMemory memory(0, [] { return 0; });
  const uint64_t before = memory.Measure().bytes;
  EXPECT_GT(before, 0u);
  auto block = std::make_unique<char[]>(kBytes);
  std::memset(block.get(), 1, kBytes);
  EXPECT_GT(ClientMemory(0, [] { return 0; }).Measure().bytes, before + kBytes / 2);
  EXPECT_LT(ClientMemory(0, [] { return kBytes; }).Measure().bytes, before + kBytes / 2);
  block.reset();
  const shard::MemoryFigure after = ClientMemory(0, [] { return 0; }).Measure();
  EXPECT_TRUE(after.exact);
  EXPECT_LT(after.bytes, before + kBytes / 2);
}

TEST(ClientMemoryTest, ACheckpointRaisesTheFigureOnlyToTheLimit) {
  constexpr size_t kBytes = 64u << 20;
  const uint64_t limit = ClientMemory(0, [] { return 0; }).Measure().bytes + kBytes / 4;
  uint64_t checkpoint = 2 * kBytes;
  ClientMemory memory(
      limit, [] { return 0; }, [&checkpoint] { return checkpoint; });
  EXPECT_LT(memory.Measure().bytes, limit);
  const auto batch = std::make_unique<char[]>(kBytes);
  std::memset(batch.get(), 1, kBytes);
  EXPECT_EQ(memory.Measure().bytes, limit + 1);
  checkpoint = 0;
  while (memory.Measure().bytes == limit + 1)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  EXPECT_GT(memory.Measure().bytes, limit + kBytes / 2);
  checkpoint = 2 * kBytes;
  EXPECT_GT(memory.Measure().bytes, limit + kBytes / 2) << "a checkpoint does not lower it";
}

}  // namespace
}  // namespace skein::process
