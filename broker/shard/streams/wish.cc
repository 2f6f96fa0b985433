#include "broker/shard/streams/wish.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "broker/base/absl_view.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/codec.h"
#include "broker/routing/topic.h"
#include "broker/shard/kernel/mount.h"

namespace skein::shard::streams {
namespace {

constexpr std::string_view kSincePrefix = "$share/$since:";

// The broker has only two groups that begin with $, and nobody names one "since:1h" on purpose.
bool IsMisspeltSince(std::string_view typed) {
  if (!typed.starts_with('$')) return false;
  if (absl::StrContains(absl::AsciiStrToLower(AsAbsl(typed)), "$since")) return true;
  if (TakeField(&typed, '/') != "$share") return false;
  const std::string_view group = TakeField(&typed, '/');
  return (group.starts_with('$') && group != "$queue") || group.starts_with("since:");
}

// Sets the reader's stream and filter. name: of the stream, if the client has given one. Returns
// the flaw, if any.
std::string ChooseStream(const Env& env, std::string_view prefix,
                         std::optional<std::string_view> name, std::string_view filter,
                         session::StreamReader* reader) {
  reader->filter = std::string(prefix).append(filter.empty() ? "#" : filter);
  const DeclaredStream* const stream =
      name ? FindStream(env.options.streams, *name) : FindCovering(env, reader->filter);
  if (!name && stream == nullptr) return "no single stream keeps all topics of this filter";
  const auto overlaps = [&](const std::string& from) {
    return (filter.empty() && prefix.empty()) || routing::FiltersOverlap(from, reader->filter);
  };
  if (name && (stream == nullptr || std::ranges::none_of(stream->from, overlaps)))
    return "no stream of this name keeps such topics";
  reader->stream = stream->name;
  if (filter.empty() && stream->from.size() == 1 && stream->from[0].starts_with(prefix))
    reader->filter = stream->from[0];
  return {};
}

std::pair<uint32_t, uint64_t> ReachOf(const DeclaredStream& stream) {
  return {stream.max_age_seconds == 0 ? UINT32_MAX : stream.max_age_seconds, stream.max_bytes};
}

}  // namespace

const DeclaredStream* FindCovering(const Env& env, std::string_view filter) {
  const auto covers = [filter](const std::string& from) {
    return routing::FilterCovers(from, filter);
  };
  const DeclaredStream* best = nullptr;
  for (const DeclaredStream& stream : env.options.streams) {
    if (std::ranges::any_of(stream.from, covers) &&
        (best == nullptr || ReachOf(stream) > ReachOf(*best)))
      best = &stream;
  }
  return best;
}

bool HasLostStream(const Env& env, const session::StreamReader& reader) {
  return env.options.has_all_queues && FindStream(env.options.streams, reader.stream) == nullptr &&
         FindCovering(env, reader.filter) == nullptr;
}

std::optional<Wish> WishOf(const Env& env, const session::Session& session, std::string_view typed,
                           const mqtt::Properties& properties) {
  if (session.of_connector()) return std::nullopt;
  return WishOf(env, env.tenants.PrefixOf(session), typed, properties);
}

std::optional<Wish> WishOf(const Env& env, std::string_view prefix, std::string_view typed,
                           const mqtt::Properties& properties) {
  std::optional<std::string_view> offset;
  mqtt::ForEachUserProperty(properties, [&offset](std::string_view key, std::string_view value) {
    if (key == "stream-offset") offset = value;
  });
  std::optional<std::string_view> name;
  std::string_view filter = typed;
  if (typed.starts_with(kSincePrefix)) {
    filter.remove_prefix(kSincePrefix.size());
    offset = TakeField(&filter, '/');
  } else if (IsMisspeltSince(typed)) {
    return Wish{.flaw = "no such prefix or group: a stream is read by $share/$since:OFFSET/FILTER"};
  } else if (typed.starts_with(session::kStreamIdPrefix) && !env.options.streams.empty()) {
    filter.remove_prefix(session::kStreamIdPrefix.size());
    name = TakeField(&filter, '/');
    offset = offset.value_or("latest");
  }
  if (!offset) return std::nullopt;

  Wish wish;
  const std::optional<TimeMs> since = session::ParseOffset(*offset, env.now);
  if (env.options.streams.empty()) {
    wish.flaw = "no stream is declared";
  } else if (!since) {
    wish.flaw = std::string("the offset is not valid; allowed: ") + session::kOffsetsAllowed;
  } else if (filter.starts_with("$share/") || session::IsQueueId(filter)) {
    wish.flaw = "a shared group cannot read a stream";
  } else if (!(name && filter.empty()) &&
             routing::ValidateTopicFilter(filter, UINT32_MAX) != routing::FilterError::kOk) {
    wish.flaw = "the filter is not valid";
  } else {
    wish.flaw = ChooseStream(env, prefix, name, filter, &wish.reader);
    wish.reader.offset = *offset;
    wish.reader.position.since = *since;
  }
  return wish;
}

}  // namespace skein::shard::streams
