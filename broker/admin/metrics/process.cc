#include "broker/admin/metrics/process.h"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmath>
#include <cstdlib>
#include <ctime>
#include <iterator>
#include <sstream>
#include <string>

#include "broker/base/read_file.h"

namespace skein::metrics {
namespace {

// Since 1970, in whole seconds. Not from /proc/stat, which the systemd unit hides.
double BootTime() {
  const auto seconds = [](clockid_t clock) {
    timespec now{};
    clock_gettime(clock, &now);
    return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) / 1e9;
  };
  // Once: a start time that changes looks like a restart.
  static const double boot = std::floor(seconds(CLOCK_REALTIME) - seconds(CLOCK_BOOTTIME));
  return boot;
}

double OpenDescriptors() {
  DIR* const folder = opendir("/proc/self/fd");
  if (folder == nullptr) return 0;
  double count = 0;
  while (const dirent* entry = readdir(folder))
    count += entry->d_name[0] == '.' ? 0 : 1;
  closedir(folder);
  return count - 1;  // the one that was open for this
}

}  // namespace

ProcessFigures ReadProcess() {
  ProcessFigures figures;
  const std::string stat = ReadFile("/proc/self/stat").value_or("");
  const size_t name_end = stat.rfind(')');  // the name may have blanks in it
  if (name_end == stat.npos) return figures;
  std::istringstream in(stat.substr(name_end + 2));
  // proc(5): from field 3 on.
  const std::vector<std::string> fields{std::istream_iterator<std::string>(in), {}};
  constexpr size_t kFirst = 3;
  if (fields.size() < 24 - kFirst + 1) return figures;
  const auto field = [&](size_t number) {
    return std::strtod(fields[number - kFirst].c_str(), nullptr);
  };
  const auto ticks = static_cast<double>(sysconf(_SC_CLK_TCK));
  figures.cpu_seconds = (field(14) + field(15)) / ticks;
  figures.threads = field(20);
  figures.start_time = BootTime() + field(22) / ticks;
  figures.virtual_bytes = field(23);
  figures.resident_bytes = field(24) * static_cast<double>(sysconf(_SC_PAGESIZE));
  figures.open_fds = OpenDescriptors();
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0) figures.max_fds = static_cast<double>(limit.rlim_cur);
  return figures;
}

MemoryFigures ReadMemory() {
  MemoryFigures figures;
  std::istringstream lines(ReadFile("/proc/self/status").value_or(""));
  const auto kib = [](const std::string& line) {
    return std::strtoull(line.c_str() + line.find(':') + 1, nullptr, 10) * 1024;
  };
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("VmRSS:")) figures.resident_bytes = kib(line);
    if (line.starts_with("VmHWM:")) figures.most_resident_bytes = kib(line);
  }
  return figures;
}

void AddProcess(const ProcessFigures& figures, Sheet* sheet) {
  sheet->Counter("process_cpu_seconds_total", "CPU time of the process, user and system.",
                 figures.cpu_seconds);
  sheet->Gauge("process_resident_memory_bytes", "Memory of the process that is resident.",
               figures.resident_bytes);
  sheet->Gauge("process_virtual_memory_bytes", "Address space of the process.",
               figures.virtual_bytes);
  sheet->Gauge("process_threads", "Threads of the process.", figures.threads);
  sheet->Gauge("process_open_fds", "Open file descriptors.", figures.open_fds);
  sheet->Gauge("process_max_fds", "File descriptors that the process may have.", figures.max_fds);
  sheet->Gauge("process_start_time_seconds", "When the process started, seconds since 1970.",
               figures.start_time);
}

}  // namespace skein::metrics
