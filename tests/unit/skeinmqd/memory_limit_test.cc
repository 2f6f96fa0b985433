// What the process may have, as Linux tells it.
#include "cmd/skeinmqd/client_memory.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "tests/support/temp_folder.h"

namespace skein {
namespace {

class MemoryLimitTest : public testing::Test {
 protected:
  MemoryLimitTest() { Write("/proc/meminfo", "MemTotal:  8000 kB\nMemFree: 1 kB\n"); }

  void Write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text;
  }

  const TempFolder temp_;
  const std::string root_ = temp_.path();
};

TEST_F(MemoryLimitTest, WithoutAGroupItIsTheMachines) {
  EXPECT_EQ(MemoryLimit(root_), 8'000u * 1024);
  Write("/proc/self/cgroup", "0::/\n");
  EXPECT_EQ(MemoryLimit(root_), 8'000u * 1024);
}

TEST_F(MemoryLimitTest, Version2WithTheLeastOfAllAbove) {
  Write("/proc/self/cgroup", "0::/pods/a/broker\n");
  Write("/sys/fs/cgroup/pods/a/broker/memory.max", "max\n");
  EXPECT_EQ(MemoryLimit(root_), 8'000u * 1024);
  Write("/sys/fs/cgroup/pods/a/memory.max", "3000000\n");
  Write("/sys/fs/cgroup/pods/memory.max", "5000000\n");
  EXPECT_EQ(MemoryLimit(root_), 3'000'000u);
  Write("/sys/fs/cgroup/pods/a/broker/memory.max", "2000000\n");
  EXPECT_EQ(MemoryLimit(root_), 2'000'000u);
}

TEST_F(MemoryLimitTest, InAContainerTheGroupIsTheRoot) {
  Write("/proc/self/cgroup", "0::/\n");
  Write("/sys/fs/cgroup/memory.max", "2000000\n");
  EXPECT_EQ(MemoryLimit(root_), 2'000'000u);
}

TEST_F(MemoryLimitTest, Version1) {
  Write("/proc/self/cgroup", "5:cpu,cpuacct:/docker/x\n4:hugetlb,memory:/docker/x\n0::/\n");
  Write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  EXPECT_EQ(MemoryLimit(root_), 8'000u * 1024);
  Write("/sys/fs/cgroup/memory/docker/x/memory.limit_in_bytes", "4000000\n");
  EXPECT_EQ(MemoryLimit(root_), 4'000'000u);
}

}  // namespace
}  // namespace skein
