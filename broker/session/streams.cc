#include "broker/session/streams.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "broker/base/cluster_version.h"
#include "broker/base/number_text.h"
#include "broker/base/typed_text.h"
#include "skein/entries/v1/entries.pb.h"

namespace skein::session {

std::string EncodeStreamMark(const StreamMark& mark) {
  entries::v1::StreamMark out;
  out.set_sequence(mark.sequence);
  out.set_life(mark.life);
  out.set_bytes(mark.bytes);
  out.set_lowest_ms(mark.lowest);
  out.set_highest_ms(mark.highest);
  out.set_closed_at_ms(mark.closed_at);
  out.set_erased(mark.erased);
  return out.SerializeAsString();
}

std::optional<StreamMark> DecodeStreamMark(const std::string& value) {
  entries::v1::StreamMark in;
  if (!in.ParseFromString(value)) return std::nullopt;
  return StreamMark{in.sequence(),   in.life(),         in.bytes(), in.lowest_ms(),
                    in.highest_ms(), in.closed_at_ms(), in.erased()};
}

StreamReader ReaderOf(std::string stream, std::string filter) {
  return {.filter = filter, .sources = {{std::move(stream), {std::move(filter)}}}};
}

std::string StreamNamesOf(const StreamReader& reader) {
  std::set<std::string> names;
  for (const StreamSource& source : reader.sources)
    names.insert(source.stream);
  return absl::StrJoin(names, ", ");
}

std::string EncodeStreamReader(const StreamReader& reader, uint32_t cluster_version) {
  entries::v1::StreamReader out;
  const auto write_place = [](const StreamSource& source, auto* to) {
    to->set_stream(source.stream);
    to->set_life(source.position.life);
    to->set_next(source.position.next);
    to->set_since_ms(source.position.since);
  };
  if (cluster_version < kStreamSourcesVersion) {
    write_place(reader.sources.front(), &out);
  } else {
    for (const StreamSource& source : reader.sources) {
      entries::v1::StreamReader::Source* const each = out.add_sources();
      write_place(source, each);
      each->mutable_filters()->Add(source.filters.begin(), source.filters.end());
      each->set_reached_ms(source.reached);
    }
  }
  out.set_filter(reader.filter);
  out.set_offset(reader.offset);
  out.set_missed(reader.missed);
  if (reader.replay) {
    out.mutable_replay()->set_since_ms(reader.replay->since);
    out.mutable_replay()->set_until_ms(reader.replay->until);
    out.mutable_replay()->set_end(reader.replay->end);
  }
  return out.SerializeAsString();
}

std::optional<StreamReader> DecodeStreamReader(std::string_view key,
                                               const routing::SubscriptionOptions& options,
                                               const std::string& value) {
  entries::v1::StreamReader in;
  if (!in.ParseFromString(value)) return std::nullopt;
  StreamReader reader{std::string(key), options, in.filter(), in.offset()};
  for (const entries::v1::StreamReader::Source& each : in.sources()) {
    if (each.filters().empty()) return std::nullopt;
    reader.sources.push_back({each.stream(),
                              {each.filters().begin(), each.filters().end()},
                              {each.life(), each.next(), each.since_ms()},
                              each.reached_ms()});
  }
  if (reader.sources.empty())
    reader.sources.push_back({in.stream(), {in.filter()}, {in.life(), in.next(), in.since_ms()}});
  reader.missed = in.missed();
  if (in.has_replay())
    reader.replay = {in.replay().since_ms(), in.replay().until_ms(), in.replay().end()};
  return reader;
}

std::optional<TimeMs> ParseOffset(std::string_view text, TimeMs now) {
  constexpr size_t kLongest = 40;
  // A smaller number is meant as seconds, milliseconds or a sequence, and would read everything.
  constexpr uint64_t kLeastMicros = 100'000'000'000'000;
  if (text == "earliest") return 0;
  if (text == "latest") return kNever;
  if (text.empty() || text.size() > kLongest || text[0] < '0' || text[0] > '9') return std::nullopt;
  if (const std::optional<uint64_t> micros = ParseDigits(text)) {
    if (*micros != 0 && *micros < kLeastMicros) return std::nullopt;
    return static_cast<TimeMs>(*micros / 1'000);
  }
  if (absl::Time time; absl::ParseTime(absl::RFC3339_full, std::string(text), &time, nullptr))
    return std::max<TimeMs>(absl::ToUnixMillis(time), 0);
  const bool has_unit = absl::ascii_isalpha(static_cast<unsigned char>(text.back()));
  const std::optional<uint64_t> ago = ParseNumber(text, Unit::kMilliseconds);
  if (!has_unit || !ago) return std::nullopt;
  return now - static_cast<TimeMs>(std::min(static_cast<uint64_t>(now), *ago));
}

}  // namespace skein::session
