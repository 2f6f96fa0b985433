#include "broker/connectors/topic_pattern.h"

#include <iomanip>
#include <sstream>
#include <vector>

#include "absl/strings/ascii.h"
#include "broker/mqtt/utf8.h"
#include "broker/routing/topic.h"

namespace skein::connectors {

bool IsFilter(std::string_view text) {
  constexpr size_t kLongest = 32'768;  // it has to fit into a note, see LocalSessions
  return text.size() <= kLongest && mqtt::IsUtf8(text) &&
         routing::ValidateTopicFilter(text, UINT16_MAX) == routing::FilterError::kOk;
}

std::optional<TopicPattern> TopicPattern::Parse(std::string_view line) {
  std::vector<std::string> words = {"", "out", "1", "", ""};
  std::istringstream in{std::string(line)};
  size_t count = 0;
  for (std::string word; in >> std::quoted(word); words[count++] = word) {
    if (count == words.size()) return std::nullopt;
  }
  const std::string direction = absl::AsciiStrToLower(words[1]);
  if (words[2] != "0" && words[2] != "1" && words[2] != "2") return std::nullopt;
  TopicPattern pattern{{words[3], words[3] + words[0], direction == "out" || direction == "both"},
                       {words[4], words[4] + words[0], direction == "in" || direction == "both"},
                       static_cast<Qos>(words[2][0] - '0')};
  for (const Side* side : {&pattern.local, &pattern.remote}) {
    if (!IsFilter(side->filter) || routing::HasWildcard(side->prefix) ||
        side->prefix.starts_with("$share/"))
      return std::nullopt;
  }
  // A shared subscription has no No Local [MQTT-3.8.3-4].
  if (words[0].starts_with("$share/") &&
      (pattern.both() || !pattern.source(direction == "in").prefix.empty()))
    return std::nullopt;
  if (!pattern.local.sends && !pattern.remote.sends) return std::nullopt;
  return pattern;
}

std::optional<std::string> TopicPattern::Map(std::string_view topic, bool inbound) const {
  const Side& from = source(inbound);
  const Side& to = source(!inbound);
  if (!from.sends ||
      !routing::TopicMatchesFilter(topic, routing::ParseFilter(from.filter).topic_filter))
    return std::nullopt;
  // "a/#" matches "a", too.
  if (topic.size() < from.prefix.size())
    return to.prefix.substr(0, to.prefix.size() - to.prefix.ends_with('/'));
  return to.prefix + std::string(topic.substr(from.prefix.size()));
}

}  // namespace skein::connectors
