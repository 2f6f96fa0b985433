#include "broker/shard/streams/choice.h"

#include <algorithm>
#include <cstdint>
#include <functional>

#include "broker/routing/topic.h"

namespace skein::shard::streams {
namespace {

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

std::vector<std::string> KeptPartsOf(const Env& env, std::string_view filter) {
  std::vector<std::string> parts;
  for (const DeclaredStream& stream : env.options.streams) {
    for (const std::string& from : stream.from) {
      if (routing::FiltersOverlap(from, filter)) parts.push_back(CommonPartOf(from, filter));
    }
  }
  return parts;
}

bool KeepsAll(const DeclaredStream& stream, std::string_view filter) {
  return std::ranges::any_of(stream.from, [filter](const std::string& from) {
    return routing::FilterCovers(from, filter);
  });
}

std::pair<uint32_t, uint64_t> ReachOf(const DeclaredStream* stream) {
  return {stream->max_age_seconds == 0 ? UINT32_MAX : stream->max_age_seconds, stream->max_bytes};
}

}  // namespace

bool KeepsSome(const DeclaredStream& stream, std::string_view filter) {
  return std::ranges::any_of(stream.from, [filter](const std::string& from) {
    return routing::FiltersOverlap(from, filter);
  });
}

std::vector<std::string> StreamsFor(const Env& env, std::string_view filter) {
  const std::vector<std::string> parts = KeptPartsOf(env, filter);
  if (parts.empty()) return {};
  std::vector<const DeclaredStream*> fitting;
  for (const DeclaredStream& stream : env.options.streams) {
    const auto keeps = [&stream](const std::string& part) { return KeepsAll(stream, part); };
    if (std::ranges::all_of(parts, keeps)) fitting.push_back(&stream);
  }
  std::ranges::stable_sort(fitting, std::greater<>(), ReachOf);
  std::vector<std::string> names(fitting.size());
  std::ranges::transform(fitting, names.begin(), &DeclaredStream::name);
  return names;
}

Moment MomentOf(const StreamPage::Entry& entry) {
  const mqtt::Identity identity = entry.message->identity();
  return {identity.known() ? identity.time : entry.time, identity.serial};
}

std::optional<Choice> Choice::For(const Env& env, const session::StreamReader& reader) {
  const bool named = env.tenants.WithoutPrefix(reader.key).starts_with(session::kStreamIdPrefix);
  if (named || reader.replay || reader.position.since == kNever ||
      FindStream(env.options.streams, reader.stream) == nullptr)
    return std::nullopt;
  const std::vector<std::string> whole = StreamsFor(env, reader.filter);
  const auto is_whole = [&whole](const std::string& name) {
    return std::ranges::count(whole, name) > 0;
  };
  Choice choice;
  choice.resumes_ = reader.position.life != 0;
  if (whole.empty() || (choice.resumes_ && is_whole(reader.stream))) return std::nullopt;
  for (const DeclaredStream& stream : env.options.streams) {
    const bool in_part = choice.resumes_
                             ? stream.name == reader.stream
                             : !is_whole(stream.name) && KeepsSome(stream, reader.filter);
    if (in_part) choice.candidates_.push_back({stream.name});
  }
  for (const std::string& name : whole)
    choice.candidates_.push_back({name, /*keeps_all=*/true});
  if (choice.candidates_.size() == 1) return std::nullopt;
  choice.position_ = Impatient(reader.position);
  choice.since_ = choice.resumes_ ? env.now : choice.position_.since;
  return choice;
}

bool Choice::Judge(const StreamPage& page) {
  position_ = page.next;
  const bool found = !page.entries.empty();
  if (!found && page.next.next < page.end) return false;
  if (found) candidates_[asked_].first = MomentOf(page.entries.front());
  if (resumes_ && asked_ == 0 && found) since_ = page.entries.front().time;
  return true;
}

const Choice::Candidate* Choice::Oldest(bool keeps_all) const {
  const Candidate* oldest = nullptr;
  for (const Candidate& each : candidates_) {
    if (each.keeps_all == keeps_all && (oldest == nullptr || each.first < oldest->first))
      oldest = &each;
  }
  return oldest;
}

std::optional<Choice::Result> Choice::Advance(TimeMs now) {
  position_ = {.since = since_};
  if (++asked_ < candidates_.size()) return std::nullopt;
  const Candidate& whole = *Oldest(/*keeps_all=*/true);
  const Candidate* const part = Oldest(/*keeps_all=*/false);
  if (!resumes_ && (part == nullptr || part->first >= whole.first)) return Result{whole.name};
  // What is published from now on is in both.
  const Moment first = whole.first.first == kNever ? Moment(now + 1, 0) : whole.first;
  return Result{part->name, Seam{whole.name, since_, first}};
}

}  // namespace skein::shard::streams
