// Finds the stream that reaches furthest back, for each source that several streams could serve.
//
// Purpose: definitions tell which streams keep a topic, but not which of them has its past. So
// before a source begins, the reader asks each of them for the first message that would belong to
// that source, one after the other. Thread: confined to the shard. Limits: a stream that does not
// answer delays the reader.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "broker/session/streams.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/streams/pull.h"

namespace skein::shard::streams {

class Choice {
 public:
  // Returns nothing if no source has a choice.
  static std::optional<Choice> For(const Env& env, const session::StreamReader& reader);

  // What to ask for next.
  size_t source() const { return candidates_[asked_].source; }
  const std::string& stream() const { return candidates_[asked_].stream; }
  const session::StreamPosition& position() const { return candidates_[asked_].position; }
  // Takes the page with which the candidate's stream has answered. Returns false if the stream has
  // to be asked again.
  bool Judge(const Env& env, const StreamPage& page, const session::StreamReader& reader);
  // Turns to the next candidate. Returns false after the last.
  bool Advance() { return ++asked_ < candidates_.size(); }
  // Gives each part its streams, the oldest first, up to one that has all later messages.
  void Decide(std::vector<session::StreamSource>* sources);

 private:
  struct Candidate {
    size_t source;
    std::string stream;
    session::StreamPosition position;
    bool steady;  // it has not given the part up
    Moment first = kEndOfTime;
  };

  std::vector<Candidate> candidates_;  // by source; the preferred stream comes first
  size_t asked_ = 0;
};

}  // namespace skein::shard::streams
