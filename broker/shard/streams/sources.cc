#include "broker/shard/streams/sources.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <tuple>
#include <utility>

#include "broker/base/cluster_version.h"
#include "broker/routing/topic.h"

namespace skein::shard::streams {
namespace {

using session::StreamReader;
using session::StreamSource;

// Another node may keep a new topic so long before this one knows of it.
constexpr TimeMs kDefinitionLagMs = 60'000;

// Returns the filter of the topics that match both. They must overlap.
std::string CommonPartOf(std::string_view first, std::string_view second) {
  std::string common;
  routing::LevelIterator one(first);
  routing::LevelIterator other(second);
  while (!one.done() && !other.done()) {
    const bool takes_other = one.level() == "#" || (one.level() == "+" && other.level() != "#");
    common.append(takes_other ? other.level() : one.level()).push_back('/');
    if (one.level() == "#" && other.level() == "#") break;
    if (one.level() != "#") one.Next();
    if (other.level() != "#") other.Next();
  }
  common.pop_back();
  return common;
}

std::vector<std::string> CommonPartsOf(const std::vector<std::string>& filters,
                                       std::string_view filter) {
  std::vector<std::string> parts;
  for (const std::string& each : filters) {
    if (routing::FiltersOverlap(each, filter)) parts.push_back(CommonPartOf(each, filter));
  }
  return parts;
}

void AddMissing(std::vector<std::string> parts, std::vector<std::string>* to) {
  for (std::string& part : parts) {
    if (std::ranges::find(*to, part) == to->end()) to->push_back(std::move(part));
  }
}

bool AnyCovers(const std::vector<std::string>& filters, std::string_view part) {
  return std::ranges::any_of(
      filters, [part](const std::string& each) { return routing::FilterCovers(each, part); });
}

bool AnyOverlaps(const std::vector<std::string>& filters, std::string_view part) {
  return std::ranges::any_of(
      filters, [part](const std::string& each) { return routing::FiltersOverlap(each, part); });
}

bool KeepsAll(const DeclaredStream* stream, const std::vector<std::string>& parts) {
  return stream != nullptr && std::ranges::all_of(parts, [stream](const std::string& part) {
           return AnyCovers(stream->from, part);
         });
}

bool HasOneSource(const Env& env, const StreamReader& reader) {
  return HasNamedStream(env, reader) || env.ClusterVersion() < kStreamSourcesVersion;
}

bool HasRival(const Env& env, const StreamSource& source) {
  return std::ranges::any_of(env.options.streams, [&source](const DeclaredStream& stream) {
    const auto keeps_some = [&stream](const std::string& part) { return KeepsSome(stream, part); };
    return stream.name != source.stream && std::ranges::any_of(source.filters, keeps_some);
  });
}

bool AnyServes(const Env& env, std::span<const StreamSource> sources, const std::string& part) {
  return std::ranges::any_of(sources, [&](const StreamSource& source) {
    return AnyCovers(source.filters, part) &&
           KeepsAll(FindStream(env.options.streams, source.stream), {part});
  });
}

// Appends a source for each kept part of the filter that is `wanted`, and that no source serves.
// Returns false if there is none.
template <class Wanted>
bool AddSources(const Env& env, const std::string& filter, TimeMs since, Wanted wanted,
                std::vector<StreamSource>* sources) {
  const size_t before = sources->size();
  const Coverage coverage(env, filter);
  for (const std::string& part : coverage.Parts()) {
    if (AnyServes(env, *sources, part) || !wanted(part)) continue;
    const std::vector<std::string> keepers = coverage.KeepersOf(part);
    if (keepers.empty()) continue;
    sources->push_back({keepers.front(), {part}});
    sources->back().BeginAt(since, env.now);
  }
  return sources->size() > before;
}

bool AnyPart(const std::string& /*part*/) {
  return true;
}

// Returns false if no single stream can serve the reader. One that has named its stream must not
// get a stream that only overlaps its filter, since that filter may be "#".
bool TakeOneSource(const Env& env, TimeMs since, StreamReader* reader) {
  for (std::string& name : Coverage(env, reader->filter).KeepersOf(reader->filter)) {
    const DeclaredStream* const stream = FindStream(env.options.streams, name);
    if (HasNamedStream(env, *reader) && !KeepsAll(stream, {reader->filter})) continue;
    reader->sources = {{std::move(name), {reader->filter}}};
    reader->sources.front().BeginAt(since, env.now);
    return true;
  }
  return false;
}

// Appends the source unless it is lost, and then successors for the topics that it no longer gets.
// A later, wider source cannot take those over, because it has skipped their messages. Returns true
// if some topics have changed their stream.
bool KeepOrReplace(const Env& env, std::span<const StreamSource> rest, bool passed,
                   std::vector<StreamSource>* sources) {
  const StreamSource& source = rest.front();
  const DeclaredStream* const stream = FindStream(env.options.streams, source.stream);
  const bool lost = passed || stream == nullptr;
  if (!lost) sources->push_back(source);
  bool replaced = lost;
  for (const std::string& filter : source.filters) {
    if (!lost && KeepsAll(stream, {filter})) continue;
    const auto lacks_successor = [&](const std::string& part) {
      return lost || std::ranges::none_of(rest.subspan(1), [&part](const StreamSource& later) {
               return std::ranges::count(later.filters, part) > 0;
             });
    };
    replaced |= AddSources(env, filter, source.reached, lacks_successor, sources);
  }
  return replaced;
}

}  // namespace

bool KeepsSome(const DeclaredStream& stream, std::string_view filter) {
  return AnyOverlaps(stream.from, filter);
}

bool HasNamedStream(const Env& env, const StreamReader& reader) {
  return reader.replay ||
         env.tenants.WithoutPrefix(reader.key).starts_with(session::kStreamIdPrefix);
}

Coverage::Coverage(const Env& env, std::string_view filter) {
  for (const DeclaredStream& stream : env.options.streams) {
    if (!KeepsSome(stream, filter)) continue;
    streams_.push_back(&stream);
    AddMissing(CommonPartsOf(stream.from, filter), &kept_);
  }
  std::map<const DeclaredStream*, std::tuple<ptrdiff_t, uint32_t, uint64_t>> ranks;
  for (const DeclaredStream* const stream : streams_) {
    const auto keeps = [stream](const std::string& part) { return AnyCovers(stream->from, part); };
    ranks[stream] = {std::ranges::count_if(kept_, keeps),
                     stream->max_age_seconds == 0 ? UINT32_MAX : stream->max_age_seconds,
                     stream->max_bytes};
  }
  std::ranges::stable_sort(streams_, std::greater<>(),
                           [&ranks](const DeclaredStream* stream) { return ranks.at(stream); });
}

std::vector<std::string> Coverage::Parts() const {
  std::vector<std::string> parts = kept_;
  for (size_t next = 0; next < parts.size() && parts.size() < kMaxParts; ++next)
    AddMissing(CommonPartsOf(kept_, parts[next]), &parts);
  std::map<std::string, ptrdiff_t> depths;
  for (const std::string& part : parts) {
    depths[part] = std::ranges::count_if(
        kept_, [&part](const std::string& kept) { return routing::FilterCovers(kept, part); });
  }
  std::ranges::stable_sort(parts, std::greater<>(),
                           [&depths](const std::string& part) { return depths.at(part); });
  return parts;
}

std::vector<std::string> Coverage::KeepersOf(std::string_view part) const {
  const std::vector<std::string> kept = CommonPartsOf(kept_, part);
  std::vector<std::string> names;
  for (const DeclaredStream* const stream : streams_) {
    if (!kept.empty() && KeepsAll(stream, kept)) names.push_back(stream->name);
  }
  return names;
}

bool PlanSources(const Env& env, TimeMs since, StreamReader* reader) {
  return HasOneSource(env, *reader)
             ? TakeOneSource(env, since, reader)
             : AddSources(env, reader->filter, since, AnyPart, &reader->sources);
}

Adapted AdaptSources(const Env& env, StreamReader* reader, std::optional<size_t> passed) {
  const std::span<const StreamSource> old = reader->sources;
  if (HasOneSource(env, *reader)) {
    const bool lost = !reader->replay && !HasStreamIn(env.options.streams, *reader);
    return lost && TakeOneSource(env, old.front().reached, reader) ? Adapted::kReplaced
                                                                   : Adapted::kUnchanged;
  }
  if (passed && (old[*passed].reached == 0 || !HasRival(env, old[*passed])))
    return Adapted::kUnchanged;
  std::vector<StreamSource> sources;
  bool replaced = false;
  for (size_t index = 0; index < old.size(); ++index)
    replaced |= KeepOrReplace(env, old.subspan(index), index == passed, &sources);
  const TimeMs newest = std::ranges::max_element(old, {}, &StreamSource::reached)->reached;
  const TimeMs since = std::max<TimeMs>(newest - kDefinitionLagMs, 0);
  const bool extended = AddSources(env, reader->filter, since, AnyPart, &sources);
  if (sources.empty() || (!replaced && !extended)) return Adapted::kUnchanged;
  reader->sources = std::move(sources);
  return replaced ? Adapted::kReplaced : Adapted::kExtended;
}

void JoinSources(std::vector<StreamSource>* sources) {
  for (auto one = sources->end(); one != sources->begin();) {
    if ((--one)->has_begun()) continue;
    const auto is_twin = [&one](const StreamSource& other) {
      return other.stream == one->stream && other.position == one->position;
    };
    const auto ends_search = [&](const StreamSource& other) {
      const auto overlaps = [&other](const auto& part) { return AnyOverlaps(other.filters, part); };
      return is_twin(other) || std::ranges::any_of(one->filters, overlaps);
    };
    const auto later = std::find_if(one + 1, sources->end(), ends_search);
    if (later == sources->end() || !is_twin(*later)) continue;
    for (std::string& part : one->filters) {
      if (!AnyCovers(later->filters, part)) later->filters.push_back(std::move(part));
    }
    one = sources->erase(one);
  }
}

const std::string& FilterToAsk(const StreamReader& reader, size_t source) {
  const std::vector<std::string>& filters = reader.sources[source].filters;
  return filters.size() == 1 ? filters.front() : reader.filter;
}

// A stream that is not declared here may still be in the catalog, so it keeps its topics.
bool BelongsTo(const Env& env, const StreamReader& reader, size_t source, std::string_view topic) {
  const auto own = reader.sources.begin() + static_cast<ptrdiff_t>(source);
  if (own->filters.size() > 1 && !routing::TopicMatchesAny(topic, own->filters)) return false;
  return std::none_of(reader.sources.begin(), own, [&](const StreamSource& earlier) {
    if (!routing::TopicMatchesAny(topic, earlier.filters)) return false;
    const DeclaredStream* const stream = FindStream(env.options.streams, earlier.stream);
    return stream == nullptr || routing::TopicMatchesAny(topic, stream->from);
  });
}

bool HasStreamIn(const std::vector<DeclaredStream>& streams, const StreamReader& reader) {
  return std::ranges::any_of(reader.sources, [&streams](const StreamSource& source) {
    return FindStream(streams, source.stream) != nullptr;
  });
}

}  // namespace skein::shard::streams
