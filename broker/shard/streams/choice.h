// Which stream serves a filter.
//
// Purpose: definitions tell which streams can serve it, but not which of them has its past. So a
// new reader asks each for its first message, and begins in the one with the oldest. If that stream
// keeps only a part of the filter, the reader changes at a Seam to one that keeps all. A seam is
// not stored: a reader that resumes in such a stream finds it again. Thread: confined to the shard.
// Limits: StreamsFor() is quadratic in the filters that overlap the reader's.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/session/streams.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/topology/stream_mail.h"

namespace skein::shard::streams {

// Returns true if the stream keeps some topics of the filter.
bool KeepsSome(const DeclaredStream& stream, std::string_view filter);

// Returns the streams that keep each topic of the filter that any stream keeps. The one with the
// longest max_age, and then with the largest max_bytes, comes first.
std::vector<std::string> StreamsFor(const Env& env, std::string_view filter);

// A stream that is asked with a `since` says at once that it has nothing more.
inline session::StreamPosition Impatient(session::StreamPosition position) {
  position.since = std::max<TimeMs>(position.since, 1);
  return position;
}

// Orders the messages of different streams.
using Moment = std::pair<TimeMs, uint64_t>;
Moment MomentOf(const StreamPage::Entry& entry);

struct Seam {
  std::string successor;
  TimeMs since = 0;  // where the reader begins there
  Moment first;      // of the message that it gets there first
};

class Choice {
 public:
  struct Result {
    std::string stream;
    std::optional<Seam> seam = {};
  };

  // Returns nothing if the reader has named its stream, or no other can serve it better.
  static std::optional<Choice> For(const Env& env, const session::StreamReader& reader);

  // What to ask for next.
  const std::string& candidate() const { return candidates_[asked_].name; }
  const session::StreamPosition& position() const { return position_; }
  // Takes the answer. Returns false if the candidate has to be asked again.
  bool Judge(const StreamPage& page);
  // Turns to the next candidate. Returns the result after the last.
  std::optional<Result> Advance(TimeMs now);

 private:
  struct Candidate {
    std::string name;
    bool keeps_all = false;
    Moment first = {kNever, 0};
  };

  // Returns the one with the oldest message among those of that kind, or null.
  const Candidate* Oldest(bool keeps_all) const;

  std::vector<Candidate> candidates_;
  size_t asked_ = 0;
  bool resumes_ = false;  // the reader has begun in the first candidate, which tells `since_`
  TimeMs since_ = 0;
  session::StreamPosition position_;
};

}  // namespace skein::shard::streams
