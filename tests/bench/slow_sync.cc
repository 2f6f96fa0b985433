// Preloaded into a broker under measurement: each sync takes 5 ms longer, as on a network volume.
// Unlike tests/support/hang.cc it costs no other call anything.
#include <dlfcn.h>
#include <unistd.h>

namespace {

constexpr useconds_t kDelayMicros = 5'000;

int Delayed(const char* name, int fd) {
  usleep(kDelayMicros);
  return reinterpret_cast<int (*)(int)>(dlsym(RTLD_NEXT, name))(fd);
}

}  // namespace

extern "C" int fsync(int fd) {
  return Delayed("fsync", fd);
}

extern "C" int fdatasync(int fd) {
  return Delayed("fdatasync", fd);
}
