#include "broker/server/process/execute_self.h"

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/numbers.h"
#include "broker/base/read_file.h"

namespace skein::process {

void ExecuteSelf() {
  std::string text = ReadFile("/proc/self/cmdline").value_or("");
  std::vector<char*> arguments;
  for (size_t at = 0; at < text.size(); at = text.find('\0', at) + 1)
    arguments.push_back(text.data() + at);
  arguments.push_back(nullptr);
  // All sockets close on exec. Clients and peers must notice the restart, and must not connect to
  // an inherited listening socket that nothing accepts from.
  std::error_code error;
  for (const auto& each : std::filesystem::directory_iterator("/proc/self/fd", error)) {
    int fd = 0;
    if (absl::SimpleAtoi(each.path().filename().string(), &fd) && fd > STDERR_FILENO)
      fcntl(fd, F_SETFD, FD_CLOEXEC);
  }
  // Executes the program by its path, so that the process keeps its name. /proc/self/exe is the
  // fallback if the file has been replaced.
  execv(std::filesystem::read_symlink("/proc/self/exe", error).c_str(), arguments.data());
  execv("/proc/self/exe", arguments.data());
}

}  // namespace skein::process
