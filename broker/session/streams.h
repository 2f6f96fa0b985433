// What is stored of a stream beside its messages, and of those who read it.
//
// Purpose: a stream is a durable session that never connects (docs/adr/0076). Its marks are entries
// of its partition. A reader is stored like a subscription of the session that reads. Thread:
// values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/types.h"
#include "broker/routing/subscription_table.h"

namespace skein::session {

inline constexpr std::string_view kStreamIdPrefix = "$stream/";

inline std::string StreamIdOf(std::string_view name) {
  return std::string(kStreamIdPrefix).append(name);
}

inline std::string_view StreamNameOf(std::string_view client_id) {
  return client_id.substr(kStreamIdPrefix.size());
}

// Ends a stretch of a stream's messages. Retention removes whole stretches.
struct StreamMark {
  uint64_t sequence = 1;  // the first one behind the stretch
  // Of the messages from there on. Each load of the stream begins a higher life, because a restored
  // or recreated stream uses sequences again.
  uint64_t life = 0;
  uint64_t bytes = 0;
  TimeMs lowest = kNever;  // of the times of receipt, which are not sorted
  TimeMs highest = 0;
  TimeMs closed_at = 0;
  uint64_t erased = 0;  // messages; `bytes` does not count them
};

// The value of its PutEntry, and back. Nothing: the value is damaged.
std::string EncodeStreamMark(const StreamMark& mark);
std::optional<StreamMark> DecodeStreamMark(const std::string& value);

struct StreamPosition {
  uint64_t life = 0;  // in which `next` was reached; 0: only `since` is known
  uint64_t next = 0;
  // The reader begins with its first message that is not older. kNever: at the stream's end.
  TimeMs since = 0;

  bool operator==(const StreamPosition&) const = default;
};

// A stream from which a reader gets some of its topics.
struct StreamSource {
  std::string stream;
  std::vector<std::string> filters;  // at least one
  StreamPosition position = {};
  TimeMs reached = 0;  // of the last message, or of the offset; 0: not known

  bool has_begun() const { return position.life != 0; }
  void BeginAt(TimeMs since, TimeMs now) {
    position = {.since = since};
    reached = since == kNever ? now : std::max<TimeMs>(since, 1);
  }
};

struct StreamReader {
  static constexpr uint64_t kUnknown = UINT64_MAX;

  // An operator refills the session's queue with the messages of a period.
  struct Replay {
    TimeMs since = 0;
    TimeMs until = kNever;
    uint64_t end = 0;  // of the stream when the replay began; 0: not known yet
  };

  std::string key;  // in the place of a subscription's filter
  routing::SubscriptionOptions options = {};
  std::string filter = {};                 // empty: all messages
  std::string offset = {};                 // as the client has written it
  std::vector<StreamSource> sources = {};  // at least one; a replay has exactly one
  // Messages that the client has not been told of yet, or that the replay has skipped; or kUnknown.
  uint64_t missed = 0;
  std::optional<Replay> replay = {};
  uint64_t id = 0;  // names it to the stream's shard while it reads; not stored

  bool has_begun() const { return std::ranges::all_of(sources, &StreamSource::has_begun); }
  void AddMissed(uint64_t messages) { missed += std::min(messages, kUnknown - missed); }
  // A replay that has skipped messages stays after its end, so that operators see their number.
  bool has_ended() const {
    return replay && replay->end != 0 && sources.front().position.next >= replay->end;
  }
};

// Returns a reader of that stream alone.
StreamReader ReaderOf(std::string stream, std::string filter = {});
// Returns the names of the reader's streams, with commas.
std::string StreamNamesOf(const StreamReader& reader);

// Subscribed::reader, and back. That record has the key and the options.
std::string EncodeStreamReader(const StreamReader& reader, uint32_t cluster_version);
std::optional<StreamReader> DecodeStreamReader(std::string_view key,
                                               const routing::SubscriptionOptions& options,
                                               const std::string& value);

inline constexpr char kOffsetsAllowed[] =
    "a duration such as 2h, an RFC 3339 time, microseconds since 1970, earliest or latest";

// Returns the StreamPosition::since that an offset means at `now`; nothing: it is none.
std::optional<TimeMs> ParseOffset(std::string_view text, TimeMs now);

}  // namespace skein::session
