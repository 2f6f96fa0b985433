// The reads of stored queues that one part has under way.
//
// Purpose: the part notes a Purpose with each read, and gets it back with the page. Such a part has
// a method TakePages(), and is named in Parts::WithReaders(). Thread: confined to the shard.
// Limits: the PageBudget.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/queue_reader.h"

namespace skein::shard {

// A cursor that ends cancels its read, so a Purpose may point to the cursor's owner.
template <class Purpose>
class PageReads : public PageBudget {
 public:
  struct Arrival {
    Purpose purpose;
    CursorPage page;
  };

  PageReads(QueueReader* reader, const PageBudget& budget) : PageBudget(budget), reader_(*reader) {}
  PageReads(const PageReads&) = delete;
  PageReads& operator=(const PageReads&) = delete;

  // See QueueReader::Read().
  void Read(const session::SessionKey& queue, session::Lsn after, session::QueueCursor* cursor,
            Purpose purpose, session::StreamRange range = {}) {
    purposes_.emplace(reader_.Read(queue, after, cursor, this, std::move(range)),
                      std::move(purpose));
  }
  void Read(const session::Session& session, session::Lsn after, session::QueueCursor* cursor,
            Purpose purpose) {
    purposes_.emplace(reader_.Read(session, after, cursor, this), std::move(purpose));
  }

  // Returns the shard's next page if it is for this part, and moves the cursor behind it.
  std::optional<Arrival> Take() {
    while (reader_.IsNextFor(*this)) {
      auto read = purposes_.extract(reader_.next_token());
      std::optional<CursorPage> page = reader_.TakeNext();
      if (page) return Arrival{std::move(read.mapped()), std::move(*page)};
    }
    return std::nullopt;
  }

 private:
  QueueReader& reader_;
  absl::flat_hash_map<uint64_t, Purpose> purposes_;  // by token
};

}  // namespace skein::shard
