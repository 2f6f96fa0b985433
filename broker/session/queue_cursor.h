// A position in a stored queue, and the read that is under way from there.
//
// Purpose: whoever pages through a stored queue keeps a cursor, and shard::QueueReader moves it.
// A cursor that ends cancels its read. Thread: confined to the shard. Limits: one read at a time.
#pragma once

#include <cstdint>
#include <utility>

namespace skein::session {

class QueueCursor {
 public:
  // Links a cursor to its read, until one of the two ends.
  class Link {
   public:
    explicit Link(QueueCursor* cursor) : cursor_(cursor) { cursor->link_ = this; }
    Link(const Link&) = delete;
    ~Link() { Release(); }

    // Returns null if the read was cancelled.
    QueueCursor* Release() {
      if (cursor_ != nullptr) cursor_->link_ = nullptr;
      return std::exchange(cursor_, nullptr);
    }

   private:
    QueueCursor* cursor_;
  };

  QueueCursor() = default;
  QueueCursor(const QueueCursor&) = delete;
  QueueCursor& operator=(const QueueCursor&) = delete;
  ~QueueCursor() { Cancel(); }

  // The sequence at which the next page begins.
  uint64_t next() const { return next_; }
  void Seek(uint64_t sequence) { next_ = sequence; }

  bool reading() const { return link_ != nullptr; }
  void Cancel() {
    if (reading()) link_->Release();
  }

 private:
  uint64_t next_ = 1;
  Link* link_ = nullptr;
};

}  // namespace skein::session
