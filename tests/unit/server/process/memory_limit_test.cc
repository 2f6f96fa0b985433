// What the process may have, as Linux tells it.
#include "broker/server/process/process_limits.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "tests/support/temp_folder.h"

namespace skein::process {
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

TEST_F(MemoryLimitTest, WithoutMeminfoTheKernelIsAsked) {
  std::filesystem::remove(root_ + "/proc/meminfo");
  EXPECT_EQ(MemoryLimit(root_), static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * getpagesize());
}

TEST_F(MemoryLimitTest, MemoryHighCounts) {
  Write("/proc/self/cgroup", "0::/system.slice/skeinmq.service\n");
  Write("/sys/fs/cgroup/system.slice/skeinmq.service/memory.max", "3000000\n");
  Write("/sys/fs/cgroup/system.slice/skeinmq.service/memory.high", "2000000\n");
  EXPECT_EQ(MemoryLimit(root_), 2'000'000u);
}

TEST_F(MemoryLimitTest, AGroupBelowTheTopOfAContainersMount) {
  Write("/proc/self/cgroup", "0::/machine\\x2da/init.scope\n");
  Write("/proc/self/mountinfo",
        "30 25 0:26 /other /elsewhere rw - cgroup2 cgroup2 rw\n"
        "31 25 0:26 /machine\\134x2da /my\\040groups rw shared:9 - cgroup2 cgroup2 rw\n");
  Write("/elsewhere/memory.max", "1000000\n");
  Write("/my groups/memory.max", "3000000\n");
  EXPECT_EQ(MemoryLimit(root_), 3'000'000u);
  Write("/my groups/init.scope/memory.max", "2000000\n");
  EXPECT_EQ(MemoryLimit(root_), 2'000'000u);
}

using CpuLimitTest = MemoryLimitTest;

TEST_F(CpuLimitTest, AQuotaIsRoundedUpToCores) {
  EXPECT_EQ(CpuLimit(16, root_), 16u);
  Write("/proc/self/cgroup", "0::/\n");
  for (const auto& [text, cores] : {std::pair{"max 100000\n", 16u},
                                    {"200000 100000\n", 2u},
                                    {"150000 100000\n", 2u},
                                    {"1000 100000\n", 1u},
                                    {"200000 50000\n", 4u},
                                    {"6400000 100000\n", 16u},
                                    {"100000 0\n", 16u},
                                    {"", 16u}}) {
    Write("/sys/fs/cgroup/cpu.max", text);
    EXPECT_EQ(CpuLimit(16, root_), cores) << text;
  }
}

TEST_F(CpuLimitTest, Version2WithTheLeastOfAllAbove) {
  Write("/proc/self/cgroup", "0::/pods/a/broker\n");
  Write("/sys/fs/cgroup/pods/a/broker/cpu.max", "max 100000\n");
  Write("/sys/fs/cgroup/pods/a/cpu.max", "300000 100000\n");
  Write("/sys/fs/cgroup/pods/cpu.max", "800000 100000\n");
  EXPECT_EQ(CpuLimit(16, root_), 3u);
}

TEST_F(CpuLimitTest, Version1AsDockerMountsIt) {
  Write("/proc/self/cgroup", "6:cpuset:/docker/x\n5:cpu,cpuacct:/docker/x\n0::/\n");
  Write("/proc/self/mountinfo",
        "40 39 0:30 /docker/x /sys/fs/cgroup/cpuset ro - cgroup cgroup rw,cpuset\n"
        "41 39 0:31 /docker/x /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n");
  Write("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
  Write("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
  EXPECT_EQ(CpuLimit(16, root_), 16u);
  Write("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "250000\n");
  EXPECT_EQ(CpuLimit(16, root_), 3u);
}

}  // namespace
}  // namespace skein::process
