#include "broker/server/definitions/filter_history.h"

#include <optional>
#include <utility>

#include "broker/server/definitions/merge.h"
#include "skein/entries/v1/entries.pb.h"

namespace skein::definitions {
namespace {

// Returns a stream with only `from` and `former`.
std::optional<DeclaredStream> RememberedFilters(const std::optional<catalog::Entry>& entry) {
  entries::v1::StreamFilters stored;
  if (!entry || !stored.ParseFromString(std::string(entry->value))) return std::nullopt;
  DeclaredStream stream{.from = {stored.filters().begin(), stored.filters().end()}};
  for (const entries::v1::StreamFilters::Former& each : stored.former())
    stream.former.push_back({{each.filters().begin(), each.filters().end()}, each.until_ms()});
  return stream;
}

std::string EncodeFilters(const DeclaredStream& stream) {
  entries::v1::StreamFilters stored;
  stored.mutable_filters()->Add(stream.from.begin(), stream.from.end());
  for (const FormerFilters& former : stream.former) {
    entries::v1::StreamFilters::Former* const each = stored.add_former();
    each->mutable_filters()->Add(former.from.begin(), former.from.end());
    each->set_until_ms(former.until);
  }
  return stored.SerializeAsString();
}

void InheritFilters(DeclaredStream before, TimeMs now, DeclaredStream* stream) {
  std::vector<FormerFilters>& former = stream->former = std::move(before.former);
  if (before.from == stream->from) return;
  // Retention removes whole stretches, so messages outlive max_age a little.
  const TimeMs longest = TimeMs{2'000} * stream->max_age_seconds;
  std::erase_if(
      former, [&](const FormerFilters& each) { return longest > 0 && each.until + longest < now; });
  if (former.size() >= FilterHistory::kMostEdits) former.erase(former.begin());
  former.push_back({std::move(before.from), now});
}

}  // namespace

catalog::Batch FilterHistory::Follow(const catalog::Table& table, TimeMs now,
                                     std::vector<DeclaredStream>* streams) {
  catalog::Batch batch{.cluster_version = kStreamSourcesVersion};
  std::erase_if(
      seen_, [streams](const auto& each) { return FindStream(*streams, each.first) == nullptr; });
  for (DeclaredStream& stream : *streams) {
    const std::optional<catalog::Entry> entry = table.Find(EntryKind::kStreamFilters, stream.name);
    std::optional<DeclaredStream> before = RememberedFilters(entry);
    const bool remembered = before && before->from == stream.from;
    if (remembered) seen_[stream.name] = stream.from;
    const auto seen = seen_.find(stream.name);
    const bool due = !before || seen == seen_.end() || seen->second != stream.from;
    if (!before) before = {.from = seen_.try_emplace(stream.name, stream.from).first->second};
    InheritFilters(*std::move(before), now, &stream);
    if (due)
      batch.changes.push_back({EntryKind::kStreamFilters, stream.name, EncodeFilters(stream),
                               entry ? entry->revision : catalog::kAbsent});
  }
  return batch;
}

void AddFilterEdits(const std::vector<Step>& steps, const catalog::Table& table, TimeMs now,
                    catalog::Batch* batch) {
  for (const Step& step : steps) {
    if (step.entry().kind != "streams") continue;
    const std::string& name = step.entry().name;
    if (step.ends_sessions) batch->changes.push_back({EntryKind::kStreamFilters, name});
    std::optional<DeclaredStream> stream = step.after ? StreamOf(*step.after) : std::nullopt;
    if (!stream) continue;
    std::optional<DeclaredStream> before =
        RememberedFilters(table.Find(EntryKind::kStreamFilters, name));
    if (!before && step.before) before = StreamOf(*step.before);
    if (before) InheritFilters(*std::move(before), now, &*stream);
    batch->changes.push_back({EntryKind::kStreamFilters, name, EncodeFilters(*stream)});
  }
}

}  // namespace skein::definitions
