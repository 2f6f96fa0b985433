// Preloaded into a program under test: makes a disk, or an event loop, hang while a file exists,
// and sets its clock.
//
//   LD_PRELOAD=libskein_hang.so SKEIN_HANG=FOLDER program
//
// While FOLDER/sync exists, whoever calls fsync() or fdatasync() does not come back; while
// FOLDER/loop exists, the first thread that calls epoll_wait() does not, except the admin API's,
// which is to report it. Each makes a file of the same name with ".held" when it holds somebody.
// FOLDER/clock has the seconds by which the wall clock is ahead of the machine's, FOLDER/delay the
// milliseconds that each sync takes longer. While FOLDER/full exists, no disk has free space.
// FOLDER/errno has the error with which each sync fails. While FOLDER/read exists, whoever calls
// pread() does not come back, except for a file of /proc, which is on no disk.
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <string>
#include <string_view>

namespace {

bool Exists(const std::string& file) {
  return access(file.c_str(), F_OK) == 0;
}

void HoldWhile(const std::string& file) {
  const int held = open((file + ".held").c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
  if (held >= 0) close(held);
  constexpr timespec kLook{0, 10'000'000};
  while (Exists(file))
    nanosleep(&kLook, nullptr);
}

// Empty: nothing is to hang.
std::string FileOf(const char* name) {
  const char* const folder = std::getenv("SKEIN_HANG");
  return folder == nullptr ? std::string() : std::string(folder) + "/" + name;
}

bool IsOfProc(int fd) {
  struct statfs system {};
  return fstatfs(fd, &system) == 0 && system.f_type == PROC_SUPER_MAGIC;
}

bool IsAdmin() {
  char name[16] = "";
  pthread_getname_np(pthread_self(), name, sizeof name);
  return std::string_view(name) == "admin";
}

// The number in the file; 0: there is none.
int64_t ReadNumber(const std::string& file) {
  char text[32] = "";
  const int fd = open(file.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  const ssize_t size = read(fd, text, sizeof text - 1);
  close(fd);
  return size <= 0 ? 0 : std::atoll(text);
}

// False: it fails, and errno is set.
bool HoldSync() {
  static const std::string file = FileOf("sync");
  if (file.empty()) return true;
  if (Exists(file)) HoldWhile(file);
  if (const int64_t ms = ReadNumber(FileOf("delay"))) usleep(static_cast<useconds_t>(ms * 1'000));
  errno = static_cast<int>(ReadNumber(FileOf("errno")));
  return errno == 0;
}

template <typename Function>
Function* Real(const char* name, Function*) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

}  // namespace

extern "C" {

int fsync(int fd) {
  static const auto real = Real("fsync", &fsync);
  return HoldSync() ? real(fd) : -1;
}

int fdatasync(int fd) {
  static const auto real = Real("fdatasync", &fdatasync);
  return HoldSync() ? real(fd) : -1;
}

ssize_t pread(int fd, void* to, size_t size, off_t offset) {
  static const auto real = Real("pread", &pread);
  static const std::string file = FileOf("read");
  if (!file.empty() && Exists(file) && !IsOfProc(fd)) HoldWhile(file);
  return real(fd, to, size, offset);
}

int statvfs(const char* path, struct statvfs* figures) noexcept {
  static const auto real = Real("statvfs", &statvfs);
  const int result = real(path, figures);
  if (Exists(FileOf("full"))) figures->f_bavail = 0;
  return result;
}

int epoll_wait(int epoll, epoll_event* events, int size, int timeout_ms) {
  static const auto real = Real("epoll_wait", &epoll_wait);
  static const std::string file = FileOf("loop");
  static std::atomic<bool> held{false};
  if (!file.empty() && Exists(file) && !IsAdmin() && !held.exchange(true)) {
    HoldWhile(file);
    held = false;
  }
  return real(epoll, events, size, timeout_ms);
}

int clock_gettime(clockid_t clock, timespec* now) noexcept {
  // A sanitizer's allocator reads the monotonic clock, so that path must not allocate.
  const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock, now));
  if (clock != CLOCK_REALTIME) return result;
  static const std::string file = FileOf("clock");
  if (!file.empty()) now->tv_sec += ReadNumber(file);
  return result;
}

}  // extern "C"
