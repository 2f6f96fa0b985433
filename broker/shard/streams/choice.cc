#include "broker/shard/streams/choice.h"

#include <algorithm>
#include <utility>

#include "broker/shard/streams/sources.h"

namespace skein::shard::streams {

std::optional<Choice> Choice::For(const Env& env, const session::StreamReader& reader) {
  if (reader.has_begun() || HasNamedStream(env, reader)) return std::nullopt;
  const Coverage coverage(env, reader.filter);
  Choice choice;
  for (size_t index = 0; index < reader.sources.size(); ++index) {
    const session::StreamSource& source = reader.sources[index];
    if (source.has_begun() || source.position.since == kNever || source.filters.size() > 1)
      continue;
    std::vector<std::string> keepers = coverage.KeepersOf(source.filters.front());
    if (keepers.size() < 2) continue;
    for (std::string& stream : keepers)
      choice.candidates_.push_back({index, std::move(stream), Impatient(source.position)});
  }
  if (choice.candidates_.empty()) return std::nullopt;
  return choice;
}

bool Choice::Judge(const Env& env, const StreamPage& page, session::StreamReader* reader) {
  const auto own = std::ranges::find_if(page.entries, [&](const StreamPage::Entry& entry) {
    return BelongsTo(env, *reader, source(), entry.message->topic());
  });
  candidates_[asked_].position = Impatient(page.next);
  if (own == page.entries.end() && page.next.next < page.end) return false;
  const Moment first = own == page.entries.end() ? kEndOfTime : MomentOf(*own);
  const bool preferred = asked_ == 0 || candidates_[asked_ - 1].source != source();
  if (preferred || first < oldest_) {
    oldest_ = first;
    reader->sources[source()].stream = stream();
  }
  return true;
}

}  // namespace skein::shard::streams
