// Which streams serve a reader's filter (docs/adr/0076).
//
// Purpose: divides the filter among the streams by topic. A stream that never gives a topic up has
// its messages from some time until now, so the one that reaches furthest back has all that the
// others have. A stream that has given the topic up comes before it if it reaches further back.
// Invariant: a message belongs to the reader's first source that has a matching filter, and
// whose stream kept the topic at the message's time. A source for new topics comes last, and a
// successor takes the place of the source that it follows. So a new stream or filter takes no topic
// from the stream that serves it, and causes neither a gap nor a repeat. Thread: confined to the
// shard. Limits: quadratic in the declared filters that overlap the reader's; kMaxParts. A replay,
// a reader that names its stream, and all readers below kStreamSourcesVersion have one source.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/session/streams.h"
#include "broker/shard/kernel/env.h"

namespace skein::shard::streams {

// Returns true if the stream keeps some topics of the filter.
bool KeepsSome(const DeclaredStream& stream, std::string_view filter);

// Returns true if the reader is a replay, or its client has named the stream.
bool HasNamedStream(const Env& env, const session::StreamReader& reader);

// Returns true if the stream keeps some topics of the filter, or has kept them.
bool EverKeptSome(const DeclaredStream& stream, std::string_view filter);

// What the declared streams have kept of one filter since some time.
class Coverage {
 public:
  // Beyond so many parts, the topics that two filters have in common get no part of their own.
  static constexpr size_t kMaxParts = 256;

  // since: kNever leaves out all former filters.
  Coverage(const Env& env, std::string_view filter, TimeMs since = kNever);

  TimeMs since() const { return since_; }

  // Returns the kept filters, and what they have in common. A part comes before those that contain
  // it, so all streams that keep a topic keep its first matching part.
  std::vector<std::string> Parts() const;
  // Returns the streams that keep all that is kept of the part, and have not given it up in
  // between. Those that keep most of the whole filter come first, and then those with the longest
  // max_age and the largest max_bytes.
  std::vector<std::string> KeepersOf(std::string_view part) const;
  // Returns the streams that have given the part up, also if they keep it again.
  std::vector<std::string> FormerKeepersOf(const std::string& part) const;

 private:
  TimeMs since_;
  std::vector<const DeclaredStream*> streams_;
  std::vector<std::string> kept_;
};

// Gives a new reader its sources. Returns false if the streams cannot serve its filter.
bool PlanSources(const Env& env, TimeMs since, session::StreamReader* reader);

enum class Adapted {
  kUnchanged,
  kExtended,  // by topics that no source had, or that a source has given up at a known time
  kReplaced,  // another stream continues some topics from a time, which is not exact
};
// Makes the sources fit the declared streams. A reader keeps its last sources if nothing can
// replace them. passed: a source that retention has passed; it goes if other streams may have more.
Adapted AdaptSources(const Env& env, session::StreamReader* reader,
                     std::optional<size_t> passed = {});

// Returns true if a source for this part continues one of the sources before it.
bool Succeeds(std::span<const session::StreamSource> earlier, std::string_view part);

// Unites sources that would begin at the same place, unless that gives a topic to another stream.
void JoinSources(std::vector<session::StreamSource>* sources);

// Returns the filter with which the source's stream is asked.
const std::string& FilterToAsk(const session::StreamReader& reader, size_t source);
// Returns true if a message that matches FilterToAsk() belongs to the source. Shortly after an
// edit, it can belong to two. time: of the message; kNever: of a future one.
bool BelongsTo(const Env& env, const session::StreamReader& reader, size_t source,
               std::string_view topic, TimeMs time);

// The last messages of a reader with an edited stream. Nodes learn of an edit at different times,
// so only a message's identity tells if two streams have it. Merging by time keeps the two close
// together.
class RecentMessages {
 public:
  static constexpr size_t kMost = 1'024;

  // Nothing is remembered unless two of the reader's sources can have the same message.
  void Fit(const Env& env, const session::StreamReader& reader);
  bool Has(const mqtt::Message& message) const;
  void Add(const mqtt::Message& message);

 private:
  std::optional<std::deque<size_t>> hashes_;
};

// Returns true if one of the reader's streams is among those.
bool HasStreamIn(const std::vector<DeclaredStream>& streams, const session::StreamReader& reader);

}  // namespace skein::shard::streams
