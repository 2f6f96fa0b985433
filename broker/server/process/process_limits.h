// The memory and the processors that Linux lets the process use.
//
// Purpose: defaults that fit a container, a systemd unit or a whole machine. The process's cgroups
// count, v1 or v2, and all above them that it can see. Thread: any. Limits: each call reads files.
// root: where /proc and /sys are, for tests.
#pragma once

#include <cstdint>
#include <string>

namespace skein::process {

// Bytes: the least of the machine's memory and of the cgroups' hard and throttling limits.
uint64_t MemoryLimit(const std::string& root = "");

// The processors that the process may run on: taskset, a cpuset, or all.
unsigned AllowedCores();

// The least of `cores` and of the cgroups' CPU quotas, rounded up to whole cores.
unsigned CpuLimit(unsigned cores = AllowedCores(), const std::string& root = "");

}  // namespace skein::process
