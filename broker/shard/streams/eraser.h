// Erases the messages of a filter from this shard's streams (docs/adr/0079).
//
// Purpose: reads the matching messages a page at a time, and has Keeper erase them. Erasures of one
// stream may overlap, because a page never shows a message that is erased already. Thread: confined
// to the shard. Limits: an erasure stops after kSliceMs, and says where the next one goes on;
// kMostErasures at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/streams/keeper.h"

namespace skein::shard::streams {

struct ErasureOrder {
  std::string stream;
  std::string filter;
  uint64_t from = 1;  // a sequence, or Eraser::kResume
  bool dry_run = false;
  std::string about = {};  // only topics about this tenant, see Registry::About(); empty: all
};

struct Erasure {
  ErasureOrder order;
  absl::Status status = {};  // NotFound: the stream is not here
  uint64_t messages = 0;
  uint64_t bytes = 0;
  uint64_t next = 0;  // where to go on; 0: it has reached the end that the stream had when it began

  // Of Eraser.
  session::QueueCursor cursor = {};
  session::SessionKey key = {};
  uint64_t below = 0;
  TimeMs until = 0;
  session::Lsn last_record = {};
};

class Eraser : private Uses<Env, Journal> {
 public:
  static constexpr TimeMs kSliceMs = 300;
  static constexpr size_t kMostErasures = 3 * kMaxStreams;
  // For a caller that keeps no cursor: go on where its last erasure of this filter has stopped.
  static constexpr uint64_t kResume = 0;

  Eraser(Uses uses, StreamsByName* streams, Keeper* keeper)
      : Uses(uses), streams_(*streams), keeper_(*keeper) {}

  std::shared_ptr<const Erasure> Begin(ErasureOrder order);
  // Returns true if it has stopped, and all copies have what it has erased.
  bool IsDone(const Erasure& erasure) const {
    return !erasure.cursor.reading() && journal_.durable() >= erasure.last_record;
  }
  void TakePages();

 private:
  absl::Status CheckMayBegin(const Stream& stream) const;
  void Read(const Stream& stream, const std::shared_ptr<Erasure>& erasure);
  void OnPage(const std::shared_ptr<Erasure>& erasure, CursorPage* page);

  StreamsByName& streams_;
  Keeper& keeper_;
  PageReads<std::shared_ptr<Erasure>> pages_{
      &journal_.queues(),
      {.messages = 1'024, .bytes = uint64_t{1} << 20, .free_reads = kMostErasures}};
};

}  // namespace skein::shard::streams
