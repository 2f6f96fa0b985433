// The table of configuration keys.
//
// Purpose: each key once, with type, unit, range, default and help. Reading, refusing, printing and
// docs/configuration.md all come from it; a new setting is a member of Config (or of Limits) and a
// row. Thread: constant data; the functions are pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "broker/server/config/config.h"
#include "broker/server/config/fields.h"

namespace skein::config {

using Key = Field;

std::span<const Key> Keys();

// The key of that full name, or null.
const Key* FindKey(std::string_view name);

// The known name nearest to a mistyped one.
inline std::string NearestKey(std::string_view name) {
  return std::string(NearestField(Keys(), name).name);
}

// Whether keys exist below `name` ("log" of "log.level").
bool IsSection(std::string_view name);

// Sets the key from text. Returns what was allowed when it refuses, and then leaves config
// unchanged.
inline Refusal SetKey(const Key& key, std::string_view text, Config* config) {
  return key.set(key, text, config);
}

// The value as SetKey() would read it. Listeners give their URLs joined by commas.
inline std::string GetKey(const Key& key, const Config& config) {
  return key.get(key, &config);
}

// SKEINMQ_LOG_LEVEL for log.level.
std::string EnvironmentName(std::string_view key);

// Config before anything is read: one listener on tcp://127.0.0.1:1883.
Config DefaultConfig();

// The configuration as a file that reads back to the same.
std::string PrintYaml(const Config& config);

// The tables of docs/configuration.md.
std::string PrintMarkdown();

}  // namespace skein::config
