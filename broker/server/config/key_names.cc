// See keys.h: keys by their names.
#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "broker/server/config/keys.h"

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
  const std::string name = absl::StrReplaceAll(std::string(key), {{".", "_"}, {"-", "_"}});
  return "SKEINMQ_" + absl::AsciiStrToUpper(name);
}

}  // namespace skein::config
