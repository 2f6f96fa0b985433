#include "broker/shard/streams/choice.h"

#include <algorithm>
#include <span>
#include <utility>

#include "broker/shard/streams/sources.h"

namespace skein::shard::streams {
namespace {

// Returns the index behind the sources that would begin the same part at the same place.
size_t EndOfPart(const std::vector<session::StreamSource>& sources, size_t first) {
  size_t end = first + 1;
  while (end < sources.size() && sources[end].filters == sources[first].filters &&
         sources[end].position == sources[first].position)
    ++end;
  return end;
}

}  // namespace

std::optional<Choice> Choice::For(const Env& env, const session::StreamReader& reader) {
  if (reader.has_begun() || HasNamedStream(env, reader)) return std::nullopt;
  const std::vector<session::StreamSource>& sources = reader.sources;
  std::optional<Coverage> coverage;
  Choice choice;
  for (size_t index = 0, end = 0; index < sources.size(); index = end) {
    const session::StreamSource& source = sources[index];
    end = EndOfPart(sources, index);
    if (source.has_begun() || source.position.since == kNever || source.filters.size() > 1)
      continue;
    if (!coverage || coverage->since() != source.position.since)
      coverage.emplace(env, reader.filter, source.position.since);
    std::vector<std::string> streams = coverage->KeepersOf(source.filters.front());
    const size_t keepers = streams.size();
    for (size_t each = index; each < end; ++each) {
      if (std::ranges::count(streams, sources[each].stream) == 0)
        streams.push_back(sources[each].stream);
    }
    if (streams.size() < 2) continue;
    for (size_t each = 0; each < streams.size(); ++each)
      choice.candidates_.push_back(
          {index, streams[each], Impatient(source.position), each < keepers});
  }
  if (choice.candidates_.empty()) return std::nullopt;
  return choice;
}

bool Choice::Judge(const Env& env, const StreamPage& page, const session::StreamReader& reader) {
  // A successor gets messages of topics that an earlier source keeps again.
  const bool succeeds =
      Succeeds(std::span(reader.sources).first(source()), reader.sources[source()].filters.front());
  const auto own = std::ranges::find_if(page.entries, [&](const StreamPage::Entry& entry) {
    return BelongsTo(env, reader, source(), entry.message->topic(),
                     succeeds ? MomentOf(entry).first : kNever);
  });
  candidates_[asked_].position = Impatient(page.next);
  if (own != page.entries.end()) candidates_[asked_].first = MomentOf(*own);
  return own != page.entries.end() || page.next.next >= page.end;
}

// The last part comes first, so that the indexes of the others hold.
void Choice::Decide(std::vector<session::StreamSource>* sources) {
  std::ranges::stable_sort(candidates_, {}, [](const Candidate& each) {
    return std::pair(SIZE_MAX - each.source, each.first);
  });
  for (auto each = candidates_.begin(); each != candidates_.end();) {
    const size_t index = each->source;
    std::vector<session::StreamSource> chosen;
    for (bool complete = false; each != candidates_.end() && each->source == index; ++each) {
      if (complete) continue;
      chosen.emplace_back((*sources)[index]).stream = each->stream;
      complete = each->steady;
    }
    const auto begin = sources->begin();
    const auto place = sources->erase(begin + static_cast<ptrdiff_t>(index),
                                      begin + static_cast<ptrdiff_t>(EndOfPart(*sources, index)));
    sources->insert(place, chosen.begin(), chosen.end());
  }
}

}  // namespace skein::shard::streams
