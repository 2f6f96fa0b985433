#include "broker/server/process/process_limits.h"

#include <sched.h>
#include <sys/sysinfo.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <limits>
#include <optional>
#include <thread>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"

namespace skein::process {
namespace {

using Words = std::vector<std::string>;

// A cgroup hierarchy is seen at `point`, from the group `top` down.
struct CgroupMount {
  std::string point;
  std::string top;
};

bool ListHas(const std::string& list, const std::string& name) {
  return absl::c_linear_search(Words(absl::StrSplit(list, ',')), name);
}

// A path of mountinfo, which writes blanks and backslashes as octal escapes.
std::string MountPath(const std::string& field) {
  std::string path;
  if (!absl::CUnescape(field, &path)) path = field;
  return path == "/" ? "" : path;
}

// Returns the mounts of a cgroup v1 controller, or the cgroup v2 mounts if `controller` is empty.
std::vector<CgroupMount> CgroupMounts(const std::string& root, const std::string& controller) {
  std::vector<CgroupMount> mounts;
  std::ifstream lines(root + "/proc/self/mountinfo");
  // proc(5): "36 35 0:30 /top /point rw [optional fields] - type source options".
  for (std::string line; std::getline(lines, line);) {
    const Words fields = absl::StrSplit(line, ' ');
    if (fields.size() < 10) continue;
    const std::string& type = fields[fields.size() - 3];
    if (controller.empty() ? type == "cgroup2"
                           : type == "cgroup" && ListHas(fields.back(), controller))
      mounts.push_back({MountPath(fields[4]), MountPath(fields[3])});
  }
  if (!mounts.empty()) return mounts;
  if (!controller.empty()) return {{"/sys/fs/cgroup/" + controller, ""}};
  return {{"/sys/fs/cgroup", ""}, {"/sys/fs/cgroup/unified", ""}};
}

// The folders of the process's groups that may have this controller, and of the groups above them.
Words CgroupFolders(const std::string& root, const std::string& controller) {
  Words folders;
  std::ifstream lines(root + "/proc/self/cgroup");
  // "4:cpu,cpuacct:/path" in v1, "0::/path" in v2.
  for (std::string line; std::getline(lines, line);) {
    const Words fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() < 3 || !fields[2].starts_with('/')) continue;
    if (!fields[1].empty() && !ListHas(fields[1], controller)) continue;
    const std::string group = fields[2] == "/" ? "" : fields[2];
    for (const CgroupMount& mount : CgroupMounts(root, fields[1].empty() ? "" : controller)) {
      if (!(group + "/").starts_with(mount.top + "/")) continue;
      for (std::string below = group.substr(mount.top.size());; below.resize(below.rfind('/'))) {
        folders.push_back(root + mount.point + below);
        if (below.empty()) break;
      }
    }
  }
  return folders;
}

// /proc/meminfo first, since LXC shows a container's memory there. The systemd unit hides the file.
uint64_t MachineMemory(const std::string& root) {
  std::ifstream lines(root + "/proc/meminfo");
  for (std::string name, line; lines >> name && std::getline(lines, line);) {
    if (name == "MemTotal:") return std::strtoull(line.c_str(), nullptr, 10) * 1024;
  }
  struct sysinfo machine {};
  if (sysinfo(&machine) != 0) return std::numeric_limits<uint64_t>::max();
  return uint64_t{machine.totalram} * machine.mem_unit;
}

// Returns the cgroup's CPU quota divided by its period, rounded up to whole cores.
std::optional<uint64_t> CpuQuota(const std::string& folder) {
  int64_t quota = 0;
  int64_t period = 0;
  if (!(std::ifstream(folder + "/cpu.max") >> quota >> period)) {
    std::ifstream(folder + "/cpu.cfs_quota_us") >> quota;
    std::ifstream(folder + "/cpu.cfs_period_us") >> period;
  }
  if (quota <= 0 || period <= 0) return std::nullopt;
  return (quota - 1) / period + 1;
}

}  // namespace

uint64_t MemoryLimit(const std::string& root) {
  uint64_t least = MachineMemory(root);
  for (const std::string& folder : CgroupFolders(root, "memory")) {
    for (const char* file : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
      uint64_t bytes = 0;  // "max" is no number, and no limit
      if (std::ifstream(folder + file) >> bytes) least = std::min(least, bytes);
    }
  }
  return least;
}

unsigned AllowedCores() {
  cpu_set_t allowed;
  if (sched_getaffinity(0, sizeof allowed, &allowed) == 0) return CPU_COUNT(&allowed);
  return std::max(1u, std::thread::hardware_concurrency());  // more than a cpu_set_t holds
}

unsigned CpuLimit(unsigned cores, const std::string& root) {
  uint64_t least = cores;
  for (const std::string& folder : CgroupFolders(root, "cpu"))
    least = std::min(least, CpuQuota(folder).value_or(least));
  return static_cast<unsigned>(least);
}

}  // namespace skein::process
