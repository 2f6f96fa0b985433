// A reader's request to one stream, and the page that answers it.
//
// Purpose: a reader has one pull for each source, and merges their pages by time. A pull that waits
// for a page holds the others back, unless it has reached its stream's end or cannot be answered.
// The order of one topic does not depend on that, because a topic has one source. Thread: confined
// to the shard. Limits: one page; NextInTime() is linear in the pulls.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "broker/shard/topology/shard_address.h"
#include "broker/shard/topology/stream_mail.h"

namespace skein::shard::streams {

// A stream that is asked with a `since` says at once that it has nothing more.
inline session::StreamPosition Impatient(session::StreamPosition position) {
  position.since = std::max<TimeMs>(position.since, 1);
  return position;
}

// Orders the messages of different streams.
using Moment = std::pair<TimeMs, uint64_t>;
inline constexpr Moment kEndOfTime = {kNever, 0};
Moment MomentOf(const StreamPage::Entry& entry);

class Pull {
 public:
  enum class State {
    kAsking,
    kHolding,  // a page, which is being handed on
    kStalled,  // it has dropped its page, and asks again when the session has room
  };
  struct Request {
    ShardAddress to = {};  // none: the stream is not served
    TimeMs at = 0;
    session::StreamPosition from = {};
    bool refused = false;  // the stream has too many readers
  };

  explicit Pull(std::string stream) : stream_(std::move(stream)) {}

  const std::string& stream() const { return stream_; }
  State state() const { return state_; }
  bool holds() const { return state_ == State::kHolding; }
  bool at_end() const { return at_end_; }
  Request& request() { return request_; }
  const Request& request() const { return request_; }
  StreamPage& page() { return page_; }
  const StreamPage& page() const { return page_; }
  // Returns the next message of the page, or null.
  const StreamPage::Entry* head() const {
    return given_ < page_.entries.size() ? &page_.entries[given_] : nullptr;
  }
  // The time of the next message, or the earliest that it can have.
  Moment next() const;

  void Hold(StreamPage page);
  // Needs a head.
  void Pop() { reached_ = MomentOf(page_.entries[given_++]); }
  void Stall();
  // Drops the page, if any.
  void Reopen();

 private:
  std::string stream_;
  State state_ = State::kAsking;
  Request request_;
  StreamPage page_;
  size_t given_ = 0;
  Moment reached_ = {};
  bool at_end_ = false;  // of the stream, when the last page was read
};

// Returns the index of the pull whose head comes next, or nothing if that is not known yet.
std::optional<size_t> NextInTime(std::span<const Pull> pulls);

}  // namespace skein::shard::streams
