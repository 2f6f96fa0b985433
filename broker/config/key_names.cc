// See keys.h: keys by their names.
#include <algorithm>

#include "broker/config/keys.h"

namespace skein::config {

const Key* FindKey(std::string_view name) {
  return FindField(Keys(), name);
}

bool IsSection(std::string_view name) {
  const std::string prefix = std::string(name) + ".";
  return std::any_of(Keys().begin(), Keys().end(),
                     [&](const Key& key) { return key.name.starts_with(prefix); });
}

std::string EnvironmentName(std::string_view key) {
  std::string name = "SKEINMQ_";
  for (const char c : key) {
    const bool lower = c >= 'a' && c <= 'z';
    name += c == '.' || c == '-' ? '_' : lower ? static_cast<char>(c - 'a' + 'A') : c;
  }
  return name;
}

}  // namespace skein::config
