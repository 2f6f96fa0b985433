#include "broker/shard/streams/sources.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/hash/hash.h"
#include "broker/base/absl_view.h"
#include "broker/base/cluster_version.h"
#include "broker/routing/topic.h"

namespace skein::shard::streams {
namespace {

using session::StreamReader;
using session::StreamSource;

// Another node may keep a new topic so long before this one knows of it.
constexpr TimeMs kDefinitionLagMs = 60'000;
// All publishers have learnt of an edit so long after its FormerFilters::until.
constexpr TimeMs kEditLagMs = 10'000;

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

// Returns the first time after `since` at which the stream gave the part up, or kNever.
TimeMs GivenUpAt(const DeclaredStream& stream, std::string_view part, TimeMs since) {
  TimeMs kept_until = kNever;
  for (const FormerFilters& former : stream.former) {
    if (former.until <= since) continue;
    if (AnyCovers(former.from, part)) {
      kept_until = former.until;
    } else if (kept_until != kNever) {
      return kept_until;
    }
  }
  return AnyCovers(stream.from, part) ? kNever : kept_until;
}

bool KeepsSteadily(const DeclaredStream* stream, const std::string& part, TimeMs since) {
  return KeepsAll(stream, {part}) && GivenUpAt(*stream, part, since) == kNever;
}

// Returns false also shortly after the stream has taken the topic back, because some publishers may
// not know that yet. A topic's first messages need no such doubt: an older stream would serve them.
bool SurelyKept(const DeclaredStream& stream, std::string_view topic, TimeMs time) {
  bool had = false;
  TimeMs back_at = 0;
  for (const FormerFilters& former : stream.former) {
    const bool keeps = routing::TopicMatchesAny(topic, former.from);
    if (time < former.until) return keeps && time >= back_at;
    if (had && !keeps) back_at = former.until + kEditLagMs;
    had |= keeps;
  }
  return routing::TopicMatchesAny(topic, stream.from) && time >= back_at;
}

size_t HashOfIdentity(const mqtt::Message& message) {
  const mqtt::Identity identity = message.identity();
  const std::tuple all(identity.time, identity.serial, AsAbsl(message.topic()));
  return absl::Hash<std::remove_const_t<decltype(all)>>()(all);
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

bool AnyServes(const Env& env, std::span<const StreamSource> sources, const std::string& part,
               TimeMs since) {
  return std::ranges::any_of(sources, [&](const StreamSource& source) {
    return AnyCovers(source.filters, part) &&
           KeepsSteadily(FindStream(env.options.streams, source.stream), part, since);
  });
}

// Appends sources for each kept part that is `wanted`, and that no source serves: the streams that
// have given it up, and one that keeps it. Returns false if there is none.
template <class Wanted>
bool AddSources(const Env& env, const Coverage& coverage, TimeMs since, Wanted wanted,
                std::vector<StreamSource>* sources) {
  const size_t before = sources->size();
  for (const std::string& part : coverage.Parts()) {
    if (AnyServes(env, *sources, part, coverage.since()) || !wanted(part)) continue;
    std::vector<std::string> streams = coverage.FormerKeepersOf(part);
    for (const StreamSource& source : *sources) {
      if (AnyCovers(source.filters, part)) std::erase(streams, source.stream);
    }
    const std::vector<std::string> keepers = coverage.KeepersOf(part);
    if (!keepers.empty()) streams.push_back(keepers.front());
    for (std::string& stream : streams) {
      sources->push_back({std::move(stream), {part}});
      sources->back().BeginAt(since, env.now);
    }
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

// Returns the index of the source's last successor, or its own. Only a successor comes after a
// source that covers one of its filters.
size_t LastSuccessorOf(std::span<const StreamSource> sources, size_t index) {
  const auto succeeds = [&](const std::string& later) {
    return Succeeds(sources.subspan(index, 1), later);
  };
  size_t last = sources.size() - 1;
  while (last > index && std::ranges::none_of(sources[last].filters, succeeds))
    --last;
  return last;
}

// Appends successors for the topics that the first of `rest` no longer gets. A later, wider source
// cannot take those over, because it has skipped their messages.
Adapted AddSuccessors(const Env& env, std::span<const StreamSource> rest, bool lost,
                      std::vector<StreamSource>* sources) {
  const StreamSource& source = rest.front();
  const DeclaredStream* const stream = FindStream(env.options.streams, source.stream);
  // With the time of the edit, BelongsTo() tells where the successor begins.
  const bool exact = !lost && !stream->former.empty();
  const TimeMs since = exact ? std::max<TimeMs>(source.reached - kEditLagMs, 0) : source.reached;
  bool added = false;
  for (const std::string& filter : source.filters) {
    if (!lost && KeepsSteadily(stream, filter, since)) continue;
    const auto lacks_successor = [&](const std::string& part) {
      const auto succeeds = [&](const std::string& later) {
        return routing::FilterCovers(filter, later) && routing::FilterCovers(later, part);
      };
      return std::ranges::none_of(rest.subspan(1), [&succeeds](const StreamSource& later) {
        return std::ranges::any_of(later.filters, succeeds);
      });
    };
    const TimeMs given_up = exact ? GivenUpAt(*stream, filter, since) : kNever;
    const TimeMs begin = given_up == kNever ? since : given_up - 1;
    added |= AddSources(env, Coverage(env, filter, begin), begin, lacks_successor, sources);
  }
  if (lost || (added && !exact)) return Adapted::kReplaced;
  return added ? Adapted::kExtended : Adapted::kUnchanged;
}

}  // namespace

bool KeepsSome(const DeclaredStream& stream, std::string_view filter) {
  return AnyOverlaps(stream.from, filter);
}

bool EverKeptSome(const DeclaredStream& stream, std::string_view filter) {
  return KeepsSome(stream, filter) ||
         std::ranges::any_of(stream.former, [filter](const auto& former) {
           return AnyOverlaps(former.from, filter);
         });
}

bool HasNamedStream(const Env& env, const StreamReader& reader) {
  return reader.replay ||
         env.tenants.WithoutPrefix(reader.key).starts_with(session::kStreamIdPrefix);
}

Coverage::Coverage(const Env& env, std::string_view filter, TimeMs since)
    : since_(env.ClusterVersion() < kStreamSourcesVersion ? kNever : since) {
  for (const DeclaredStream& stream : env.options.streams) {
    if (!EverKeptSome(stream, filter)) continue;
    streams_.push_back(&stream);
    AddMissing(CommonPartsOf(stream.from, filter), &kept_);
    for (const FormerFilters& former : stream.former) {
      if (former.until > since_) AddMissing(CommonPartsOf(former.from, filter), &kept_);
    }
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
    if (!kept.empty() && KeepsAll(stream, kept) && GivenUpAt(*stream, part, since_) == kNever)
      names.push_back(stream->name);
  }
  return names;
}

std::vector<std::string> Coverage::FormerKeepersOf(const std::string& part) const {
  std::vector<std::string> names;
  for (const DeclaredStream* const stream : streams_) {
    if (GivenUpAt(*stream, part, since_) != kNever) names.push_back(stream->name);
  }
  return names;
}

bool PlanSources(const Env& env, TimeMs since, StreamReader* reader) {
  return HasOneSource(env, *reader) ? TakeOneSource(env, since, reader)
                                    : AddSources(env, Coverage(env, reader->filter, since), since,
                                                 AnyPart, &reader->sources);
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
  Adapted result = Adapted::kUnchanged;
  const auto is_lost = [&](size_t index) {
    return index == passed || FindStream(env.options.streams, old[index].stream) == nullptr;
  };
  // A new successor comes after the others, or it would repeat what those have given.
  std::multimap<size_t, size_t> by_last_successor;
  for (size_t index = old.size(); index-- > 0;)
    by_last_successor.emplace(LastSuccessorOf(old, index), index);
  for (size_t index = 0; index < old.size(); ++index) {
    if (!is_lost(index)) sources.push_back(old[index]);
    for (auto [each, end] = by_last_successor.equal_range(index); each != end; ++each)
      result = std::max(
          result, AddSuccessors(env, old.subspan(each->second), is_lost(each->second), &sources));
  }
  const TimeMs newest = std::ranges::max_element(old, {}, &StreamSource::reached)->reached;
  const TimeMs since = std::max<TimeMs>(newest - kDefinitionLagMs, 0);
  if (AddSources(env, Coverage(env, reader->filter, newest), since, AnyPart, &sources))
    result = std::max(result, Adapted::kExtended);
  if (sources.empty() || result == Adapted::kUnchanged) return Adapted::kUnchanged;
  reader->sources = std::move(sources);
  return result;
}

bool Succeeds(std::span<const StreamSource> earlier, std::string_view part) {
  return std::ranges::any_of(
      earlier, [part](const StreamSource& each) { return AnyCovers(each.filters, part); });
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
      // AddSuccessors() knows a successor by its part.
      if (Succeeds({sources->begin(), one}, part) || !AnyCovers(later->filters, part))
        later->filters.push_back(std::move(part));
    }
    one = sources->erase(one);
  }
}

const std::string& FilterToAsk(const StreamReader& reader, size_t source) {
  const std::vector<std::string>& filters = reader.sources[source].filters;
  return filters.size() == 1 ? filters.front() : reader.filter;
}

// A stream that is not declared here may still be in the catalog, so it keeps its topics.
bool BelongsTo(const Env& env, const StreamReader& reader, size_t source, std::string_view topic,
               TimeMs time) {
  const auto own = reader.sources.begin() + static_cast<ptrdiff_t>(source);
  if (own->filters.size() > 1 && !routing::TopicMatchesAny(topic, own->filters)) return false;
  return std::none_of(reader.sources.begin(), own, [&](const StreamSource& earlier) {
    if (!routing::TopicMatchesAny(topic, earlier.filters)) return false;
    if (earlier.stream == own->stream) return true;
    const DeclaredStream* const stream = FindStream(env.options.streams, earlier.stream);
    return stream == nullptr || SurelyKept(*stream, topic, time);
  });
}

void RecentMessages::Fit(const Env& env, const StreamReader& reader) {
  const auto is_edited = [&env](const StreamSource& source) {
    const DeclaredStream* const stream = FindStream(env.options.streams, source.stream);
    return stream != nullptr && !stream->former.empty();
  };
  if (!hashes_ && reader.sources.size() > 1 && std::ranges::any_of(reader.sources, is_edited))
    hashes_.emplace();
}

bool RecentMessages::Has(const mqtt::Message& message) const {
  return hashes_ && std::ranges::find(*hashes_, HashOfIdentity(message)) != hashes_->end();
}

void RecentMessages::Add(const mqtt::Message& message) {
  if (!hashes_ || !message.has_identity()) return;
  if (hashes_->size() == kMost) hashes_->pop_front();
  hashes_->push_back(HashOfIdentity(message));
}

bool HasStreamIn(const std::vector<DeclaredStream>& streams, const StreamReader& reader) {
  return std::ranges::any_of(reader.sources, [&streams](const StreamSource& source) {
    return FindStream(streams, source.stream) != nullptr;
  });
}

}  // namespace skein::shard::streams
