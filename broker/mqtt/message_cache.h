// The memory of messages, with a cache for threads that make and drop many.
//
// Purpose: a turn makes thousands of messages and a later turn drops them, while malloc keeps only
// seven free blocks of a size at hand; it merges the others and splits them again. A thread that
// has a MessageCache keeps the small blocks that it frees for its next messages.
// Thread: any; a block may be freed on another thread than it was made on. Limits: kMostBytes for
// each cache. With AddressSanitizer nothing is cached, so that it sees a use after free.
#pragma once

#include <array>
#include <cstddef>
#include <new>

namespace skein::mqtt {

class MessageCache {
 public:
  static constexpr size_t kMostBytes = size_t{1} << 20;
  static constexpr size_t kLargestBlock = 1'024;

  // Becomes the calling thread's cache. A thread has at most one, and must destroy it itself.
  MessageCache();
  MessageCache(const MessageCache&) = delete;
  MessageCache& operator=(const MessageCache&) = delete;
  ~MessageCache();

  static void* Allocate(size_t size) {
    MessageCache* const cache = current_;
    if (size > kLargestBlock) return ::operator new(size);
    const size_t kind = KindOf(size);
    if (cache == nullptr || cache->free_[kind] == nullptr) return ::operator new(SizeOf(kind));
    Block* const block = cache->free_[kind];
    cache->free_[kind] = block->next;
    cache->bytes_ -= SizeOf(kind);
    return block;
  }

  // size: as it was given to Allocate().
  static void Free(void* memory, size_t size) {
    MessageCache* const cache = current_;
    if (cache == nullptr || size > kLargestBlock) return ::operator delete(memory);
    const size_t kind = KindOf(size);
    // Frees all cached blocks. Otherwise blocks of sizes that are no longer used would fill the
    // cache permanently.
    if (cache->bytes_ + SizeOf(kind) > kMostBytes) cache->Clear();
    cache->free_[kind] = new (memory) Block{cache->free_[kind]};
    cache->bytes_ += SizeOf(kind);
  }

  size_t bytes() const { return bytes_; }

 private:
  struct Block {
    Block* next;
  };

  // The sizes that glibc's malloc rounds to, so that rounding costs no memory.
  static constexpr size_t kStep = 16;
  static constexpr size_t kSmallest = 8;
  static constexpr size_t KindOf(size_t size) { return (size + kStep - kSmallest - 1) / kStep; }
  static constexpr size_t SizeOf(size_t kind) { return kind * kStep + kSmallest; }

  void Clear();

  static inline constinit thread_local MessageCache* current_ = nullptr;

  std::array<Block*, kLargestBlock / kStep + 1> free_{};
  size_t bytes_ = 0;
};

}  // namespace skein::mqtt
