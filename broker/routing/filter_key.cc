#include "broker/routing/filter_key.h"

#include <algorithm>
#include <cstring>

#include "broker/base/check.h"
#include "broker/base/hash.h"
#include "broker/base/strong_hash.h"
#include "broker/routing/topic.h"

namespace skein::routing {

std::optional<FilterShape> FilterShape::Of(std::string_view filter) {
  if (!HasWildcard(filter)) return FilterShape();
  uint64_t wildcards = 0;
  uint32_t count = 0;
  for (LevelIterator it(filter); !it.done(); it.Next(), ++count) {
    if (it.level() == "#") return FilterShape(wildcards | kMultiLevel | count);
    if (count == kMaxLevels) return std::nullopt;
    if (it.level() == "+") wildcards |= uint64_t{1} << (kPlusShift + count);
  }
  return FilterShape(wildcards | count);
}

std::string_view FilterShape::WildcardFilterFor(std::string_view topic, std::string* buffer) const {
  const bool begins_with_wildcard = levels() == 0 || (pluses() & 1) != 0;
  if (begins_with_wildcard && topic.starts_with('$')) return {};  // [MQTT-4.7.2-1]
  // A `+` is longer than an empty level, and "/#" may follow the whole topic.
  if (const size_t most = topic.size() + kMaxLevels + 2; buffer->size() < most)
    buffer->resize(most);
  char* out = buffer->data();
  size_t copied = 0;  // bytes of the topic
  const auto copy_until = [&](size_t end) {
    std::memcpy(out, topic.data() + copied, end - copied);
    out += end - copied;
  };
  size_t end = 0;
  for (size_t level = 0, begin = 0; level < levels(); ++level, begin = end + 1) {
    if (begin > topic.size()) return {};
    end = std::min(topic.find('/', begin), topic.size());
    if ((pluses() >> level & 1) == 0) continue;
    copy_until(begin);
    *out++ = '+';
    copied = end;
  }
  const bool multi_level = (bits_ & kMultiLevel) != 0;
  if (!multi_level && end < topic.size()) return {};
  copy_until(end);
  if (multi_level && levels() > 0) *out++ = '/';
  if (multi_level) *out++ = '#';
  return {buffer->data(), out};
}

uint64_t RouteHash(std::string_view filter_text, uint32_t weight) {
  return StableHash(filter_text, weight);
}

std::optional<FilterKey> FilterKey::Of(std::string_view filter_text) {
  if (filter_text.starts_with("$share/")) return std::nullopt;
  const std::optional<FilterShape> shape = FilterShape::Of(filter_text);
  if (!shape.has_value()) return std::nullopt;
  return FilterKey{*shape, HashOf(filter_text), CheckOf(filter_text)};
}

uint64_t FilterKey::CheckOf(std::string_view filter) {
  return StrongHash(filter);
}

KeyName KeyName::Unpack(std::string_view name) {
  KeyName unpacked;
  SKEIN_CHECK(name.size() == 1 + sizeof unpacked);
  std::memcpy(&unpacked, name.data() + 1, sizeof unpacked);
  return unpacked;
}

void KeyName::Pack(std::string* name) const {
  name->assign(1 + sizeof *this, '\0');
  std::memcpy(name->data() + 1, this, sizeof *this);
}

}  // namespace skein::routing
