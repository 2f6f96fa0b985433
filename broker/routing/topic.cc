// See topic.h.
#include "broker/routing/topic.h"

#include <algorithm>

namespace skein::routing {
namespace {

constexpr std::string_view kShare = "$share";

// "$share" as the first level: a shared subscription, well formed or not.
bool StartsShared(std::string_view filter) {
  return filter.starts_with(kShare) &&
         (filter.size() == kShare.size() || filter[kShare.size()] == '/');
}

// Of a filter without "$share/{name}/".
FilterError ValidateLevels(std::string_view filter, uint32_t max_levels) {
  uint32_t levels = 0;
  for (LevelIterator it(filter); !it.done(); it.Next()) {
    if (++levels > max_levels) return FilterError::kTooManyLevels;
    if (!HasWildcard(it.level())) continue;
    if (it.level().size() > 1) return FilterError::kWildcardPlacement;
    if (it.level() == "#" && !it.last()) return FilterError::kWildcardPlacement;
  }
  return FilterError::kOk;
}

}  // namespace

FilterError ValidateTopicFilter(std::string_view filter, uint32_t max_levels) {
  if (filter.empty()) return FilterError::kEmpty;
  if (filter.size() > kMaxTopicBytes) return FilterError::kTooLong;
  if (!StartsShared(filter)) return ValidateLevels(filter, max_levels);

  if (filter.size() <= kShare.size() + 1) return FilterError::kShareSyntax;
  const std::string_view rest = filter.substr(kShare.size() + 1);
  const size_t slash = rest.find('/');
  if (slash == 0 || slash >= rest.size() - 1) return FilterError::kShareSyntax;
  if (HasWildcard(rest.substr(0, slash))) return FilterError::kShareSyntax;
  return ValidateLevels(rest.substr(slash + 1), max_levels);
}

ParsedFilter ParseFilter(std::string_view filter) {
  ParsedFilter parsed;
  // Not a copy of the view, for which g++ 12 goes through the stack and stalls on earlier stores.
  parsed.topic_filter = {filter.data(), filter.size()};
  if (StartsShared(filter) && filter.size() > kShare.size()) {
    const std::string_view rest = filter.substr(kShare.size() + 1);
    const size_t slash = rest.find('/');
    if (slash != std::string_view::npos) {
      parsed.share_name = rest.substr(0, slash);
      parsed.topic_filter = rest.substr(slash + 1);
    }
  }
  parsed.wildcard = HasWildcard(parsed.topic_filter);
  return parsed;
}

bool TopicMatchesFilter(std::string_view topic, std::string_view topic_filter) {
  if (topic.starts_with('$') && (topic_filter.starts_with('+') || topic_filter.starts_with('#'))) {
    return false;
  }
  LevelIterator name(topic);
  for (LevelIterator filter(topic_filter); !filter.done(); filter.Next()) {
    if (filter.level() == "#") return true;  // also the parent level itself: "sport/#", "sport"
    if (name.done()) return false;
    if (filter.level() != "+" && filter.level() != name.level()) return false;
    name.Next();
  }
  return name.done();
}

bool TopicMatchesAny(std::string_view topic, std::span<const std::string> topic_filters) {
  return std::ranges::any_of(topic_filters, [topic](const std::string& filter) {
    return TopicMatchesFilter(topic, filter);
  });
}

bool FilterCovers(std::string_view outer, std::string_view inner) {
  for (LevelIterator level(inner), wide(outer); !level.done() && !wide.done();
       level.Next(), wide.Next()) {
    if (level.level() == "#" && wide.level() != "#") return false;
  }
  return TopicMatchesFilter(inner, outer);  // a "+" of `inner` then matches only a wildcard
}

bool FiltersOverlap(std::string_view one, std::string_view other) {
  for (LevelIterator a(one), b(other);; a.Next(), b.Next()) {
    if ((!a.done() && a.level() == "#") || (!b.done() && b.level() == "#")) return true;
    if (a.done() || b.done()) return a.done() && b.done();
    if (a.level() != b.level() && a.level() != "+" && b.level() != "+") return false;
  }
}

std::string AsTopicLevel(std::string_view client_id) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string level;
  for (const char c : client_id) {
    const auto byte = static_cast<uint8_t>(c);
    if (byte >= 0x20 && byte != 0x7F && c != '%' && c != '/' && c != '+' && c != '#') {
      level += c;
    } else {
      level += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return level;
}

}  // namespace skein::routing
