// Preloaded into a broker under measurement: counts its allocations and syncs in the file that
// $SKEIN_CALL_COUNTS names, as two 64-bit numbers. Several processes can share the file.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

// NOLINTBEGIN(bugprone-reserved-identifier, readability-identifier-naming): the names are glibc's
extern "C" void* __libc_malloc(size_t size);

namespace {

struct Counts {
  std::atomic<uint64_t> allocations;
  std::atomic<uint64_t> syncs;
};

// Returns null if the file cannot be mapped.
Counts* MapCounts() noexcept {
  const char* const path = std::getenv("SKEIN_CALL_COUNTS");  // NOLINT(concurrency-mt-unsafe)
  const int fd = path == nullptr ? -1 : open(path, O_RDWR | O_CLOEXEC);
  if (fd < 0) return nullptr;
  void* const bytes = mmap(nullptr, sizeof(Counts), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  close(fd);
  return bytes == MAP_FAILED ? nullptr : static_cast<Counts*>(bytes);
}

// Null until this library's turn to be initialised. Other libraries allocate before that.
Counts* const kCounts = MapCounts();

int CountSync(const char* name, int fd) {
  if (kCounts != nullptr) kCounts->syncs.fetch_add(1, std::memory_order_relaxed);
  return reinterpret_cast<int (*)(int)>(dlsym(RTLD_NEXT, name))(fd);
}

}  // namespace

extern "C" void* malloc(size_t size) noexcept {
  if (kCounts != nullptr) kCounts->allocations.fetch_add(1, std::memory_order_relaxed);
  return __libc_malloc(size);
}

extern "C" int fsync(int fd) {
  return CountSync("fsync", fd);
}

extern "C" int fdatasync(int fd) {
  return CountSync("fdatasync", fd);
}
// NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming)
