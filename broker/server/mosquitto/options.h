// Every option of mosquitto.conf, and what becomes of it.
//
// Purpose: one row an option of mosquitto 1.4 to 2.1. A row says what the option belongs to, what
// it takes, and its counterpart: a key of ours, or why there is none. Where the counterpart depends
// on other options, listeners.cc puts it together. Thread: constant data; the functions
// are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace skein::mosquitto {

struct MosquittoOption;

// An option as it stands in a file.
struct MosquittoSetting {
  const MosquittoOption* option = nullptr;
  std::string value;  // flags are "true" or "false"
  std::string where;  // "mosquitto.conf:12"
  size_t order = 0;   // in which it was read

  bool is(std::string_view text) const { return value == text; }
};

// What is to be written, and what its reader has to know.
struct MosquittoResult {
  std::map<std::string, std::string> keys;            // "limits.max_inflight" -> "20"
  std::vector<std::pair<size_t, std::string>> notes;  // by the order of their settings
  std::vector<std::string> errors;                    // nothing is written

  // It has a counterpart that does not do the same in everything.
  void Differs(const MosquittoSetting& setting, std::string_view why);
  void Missing(const MosquittoSetting& setting, std::string_view why);
  void Note(const MosquittoSetting& setting, std::string_view kind, std::string_view why);
  void Refuse(const MosquittoSetting& setting);
};

enum class OptionOf : uint8_t {
  kNode,
  kListener,  // the one before it
  kSecurity,  // the node; with per_listener_settings the listener before it
  kBridge,    // the connection before it
  kPlugin,    // the plugin before it
};

enum class OptionValue : uint8_t { kFlag, kNumber, kWord, kText };

enum class Fate : uint8_t {
  kCarried,   // `key` means the same
  kDiffers,   // `key` is the nearest; `remark` says what is different
  kMissing,   // `remark` says so
  kNeedless,  // there is nothing to set, for the reason in `remark`
  kBuilt,     // by `build`, or together with others by listeners.cc
};

struct MosquittoOption {
  std::string_view name;
  OptionOf of = OptionOf::kNode;
  OptionValue value = OptionValue::kText;
  std::string_view words;   // of kWord: "mqtt websockets"
  int64_t max = INT32_MAX;  // of kNumber
  bool many = false;        // each counts, not the last
  bool one_word = false;    // of kText: a comment may follow

  Fate fate = Fate::kBuilt;
  std::string_view key;
  std::string_view remark;
  std::string_view usual;  // with this value there is nothing to remark
  std::string_view zero;   // what 0 and less are with us; empty: the key is left out
  void (*build)(const MosquittoSetting& setting, MosquittoResult* result) = nullptr;
};

std::span<const MosquittoOption> MosquittoOptions();

// Null: there is none of that name.
const MosquittoOption* FindMosquittoOption(std::string_view name);

// Does what the row of the option says.
void Carry(const MosquittoSetting& setting, MosquittoResult* result);

}  // namespace skein::mosquitto
