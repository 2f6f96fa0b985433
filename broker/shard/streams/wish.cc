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
#include "broker/shard/streams/sources.h"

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

std::string CheckSomeStream(const Env& env, std::string_view filter, decltype(KeepsSome) keeps) {
  const bool kept = std::ranges::any_of(
      env.options.streams, [&](const DeclaredStream& each) { return keeps(each, filter); });
  return kept ? "" : "no stream keeps topics of this filter";
}

// Sets the reader's source, and returns the flaw, if any. filter: as typed; empty: the stream's
// own.
std::string NameStream(const Env& env, std::string_view name, std::string_view prefix,
                       std::string_view filter, TimeMs since, session::StreamReader* reader) {
  const DeclaredStream* const stream = FindStream(env.options.streams, name);
  const bool everything = filter.empty() && prefix.empty();
  if (stream == nullptr || (!everything && !EverKeptSome(*stream, reader->filter)))
    return "no stream of this name keeps such topics";
  const bool own =
      filter.empty() && stream->from.size() == 1 && stream->from[0].starts_with(prefix);
  *reader = session::ReaderOf(stream->name, own ? stream->from[0] : reader->filter);
  reader->sources.front().BeginAt(since, env.now);
  return {};
}

}  // namespace

bool Wish::Plan(const Env& env) {
  if (!reader.sources.empty() || PlanSources(env, since, &reader)) return true;
  flaw = CheckSomeStream(env, reader.filter, KeepsSome);
  if (flaw.empty())
    flaw = "several streams keep parts of this filter; that needs cluster version 6";
  return false;
}

bool HasLostStream(const Env& env, const session::StreamReader& reader) {
  if (!env.options.has_all_queues || HasStreamIn(env.options.streams, reader)) return false;
  session::StreamReader adapted = reader;
  return AdaptSources(env, &adapted) == Adapted::kUnchanged;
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
    wish.reader.filter = std::string(prefix).append(filter.empty() ? "#" : filter);
    wish.flaw = name ? NameStream(env, *name, prefix, filter, *since, &wish.reader)
                     : CheckSomeStream(env, wish.reader.filter, EverKeptSome);
    wish.since = *since;
    wish.reader.offset = *offset;
  }
  return wish;
}

}  // namespace skein::shard::streams
