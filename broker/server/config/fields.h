// What a configuration is made of: a row for each setting.
//
// Purpose: reading, refusing, printing and docs/configuration.md all come from tables of these. The
// members of Config have theirs in keys.cc; a key may be a list of records, whose members have one
// of their own (record_lists.h). Thread: constant data; the functions are pure.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "broker/server/config/config.h"
#include "broker/server/config/values.h"

namespace skein::config {

struct RecordList;
using Refusal = std::optional<std::string>;  // what was allowed

struct Field {
  std::string_view name;
  std::string_view help;
  // How a value is written; empty: `words`, or unit and range, say it.
  std::string_view allowed;
  // What holds when nothing is said, if that is not a value: "required", "the URL".
  std::string_view usual;
  std::span<const std::string_view> words;  // by the number that they stand for
  // Of numbers only.
  Unit unit = Unit::kCount;
  Range range;
  // Whether the word "unlimited" stands for range.max.
  bool unlimited = false;
  // A list of texts stands for its elements joined by commas.
  bool many = false;
  // By line breaks instead; and a map stands for lines "name: value".
  bool lines = false;
  // Its elements are NAME=WORD, and a map stands for them.
  bool pairs = false;
  // It is a map of texts with any characters, and a JSON object stands for it.
  bool texts = false;
  // Of texts: whether it may be this one; of maps: whether a name may.
  bool (*valid)(std::string_view text) = nullptr;
  // Of keys that are a list of maps.
  const RecordList* records = nullptr;
  // A reload applies a change; else it needs a restart. Of keys, and of the fields
  // of a listener; other records go with their key.
  bool reloads = false;

  // `record` is what the table is about, the Config or a record. When set() refuses, the record is
  // unchanged. get() gives what set() reads; null stands for a new record.
  Refusal (*set)(const Field& field, std::string_view text, void* record) = nullptr;
  std::string (*get)(const Field& field, const void* record) = nullptr;
  // Lists have RecordList::copy.
  void (*copy)(const Field& field, const void* from, void* to) = nullptr;
  // The field's member in a record, or in a new record for null. Only Text() sets and uses it.
  void* (*member)(const void* record) = nullptr;

  bool required() const { return usual == "required"; }
  // For tables: the field with one thing changed.
  constexpr Field Usually(std::string_view what) const {
    Field field = *this;
    field.usual = what;
    return field;
  }
  constexpr Field Of(std::span<const std::string_view> these) const {
    Field field = *this;
    field.words = these;
    return field;
  }
  constexpr Field Reloads() const {
    Field field = *this;
    field.reloads = true;
    return field;
  }
  constexpr Field OrUnlimited() const {
    Field field = *this;
    field.unlimited = true;
    return field;
  }
};

// What a field takes: "integer 1..65535", "trace, debug, info, warn or error".
std::string Allowed(const Field& field);
// Nothing if the value was `read`, else what the field takes.
Refusal RefusalUnless(bool read, const Field& field);

// The field of that name, or null; and the one with the nearest name.
const Field* FindField(std::span<const Field> fields, std::string_view name);
const Field& NearestField(std::span<const Field> fields, std::string_view name);

// Removes the first element of a list with commas, and returns it without blanks around it.
std::string_view TakeElement(std::string_view* list);
std::vector<std::string> SplitList(std::string_view text);
inline bool IsGiven(std::string_view text) {
  return !text.empty();
}
inline constexpr std::string_view kNamePattern = "a name, or the beginning of names and a *";
inline bool IsNamePattern(std::string_view text) {
  return !text.empty() && text.find('*') >= text.size() - 1;
}
// A list of addresses and ranges of them.
bool AreRanges(std::string_view text);
// Empty, or a URL's path that hides none of the admin listener's own.
bool IsBasePath(std::string_view text);

// Removes the first NAME=WORD of a list with commas; nothing if that has another form. A name may
// have '=' in it. In double quotes it may also have commas, and "" stands for one quote.
std::optional<std::pair<std::string, std::string_view>> TakePair(std::string_view* list);
// What TakePair() reads.
std::string WritePair(std::string_view name, std::string_view word);
// An element of a YAML list as a part of such a list. Its commas belong to the name, unless they
// separate whole pairs.
std::string PairsOfElement(const Field& field, std::string_view element);

// --- values as text, by their type ---

// False: refused, and the value is unchanged.
bool ReadValue(const Field& field, std::string_view text, std::string* value);
bool ReadValue(const Field& field, std::string_view text, std::vector<std::string>* value);
bool ReadValue(const Field& field, std::string_view text, std::optional<Address>* value);
bool ReadValue(const Field& field, std::string_view text, std::vector<ClusterPeer>* value);
// Field::valid is asked about each line.
bool ReadValue(const Field& field, std::string_view text, connectors::Lines* value);
bool ReadValue(const Field& field, std::string_view text, bool* value);
// A number, or what a word stands for.
bool ReadValue(const Field& field, std::string_view text, uint64_t* value);
template <typename Value>
bool ReadValue(const Field& field, std::string_view text, Value* value) {
  uint64_t number = 0;
  const bool read = ReadValue(field, text, &number);
  if (read) *value = static_cast<Value>(number);
  return read;
}
// "NAME=WORD,NAME=WORD", each name once.
template <typename Value>
bool ReadValue(const Field& field, std::string_view text, std::map<std::string, Value>* value) {
  std::map<std::string, Value> map;
  while (!text.empty()) {
    const auto pair = TakePair(&text);
    Value word{};
    if (!pair || !ReadValue(field, pair->second, &word)) return false;
    const std::string& name = pair->first;
    if (field.valid != nullptr && !field.valid(name)) return false;
    if (!map.emplace(name, word).second) return false;
  }
  *value = std::move(map);
  return true;
}

std::string WriteValue(const Field& field, const std::string& value);
std::string WriteValue(const Field& field, const std::vector<std::string>& value);
std::string WriteValue(const Field& field, const std::optional<Address>& value);
std::string WriteValue(const Field& field, const std::vector<ClusterPeer>& value);
std::string WriteValue(const Field& field, const connectors::Lines& value);
std::string WriteValue(const Field& field, bool value);
std::string WriteValue(const Field& field, uint64_t value);
template <typename Value>
std::string WriteValue(const Field& field, Value value) {
  return WriteValue(field, static_cast<uint64_t>(value));
}
template <typename Value>
std::string WriteValue(const Field& field, const std::map<std::string, Value>& value) {
  std::string text;
  for (const auto& [name, word] : value)
    text += (text.empty() ? "" : ",") + WritePair(name, WriteValue(field, word));
  return text;
}

// --- rows: Number<&Limits::max_inflight>("limits.max_inflight", ...) ---

template <typename Member>
struct MemberOf;
template <typename OwnerType, typename ValueType>
struct MemberOf<ValueType OwnerType::*> {
  // The limits are a part of the Config.
  using Record = std::conditional_t<std::is_same_v<OwnerType, Limits>, Config, OwnerType>;
  using Value = ValueType;
};

template <auto kMember, typename Record>
auto& In(Record& record) {
  if constexpr (std::is_invocable_v<decltype(kMember), Record&>) {
    return record.*kMember;
  } else {
    return record.limits.*kMember;
  }
}

// One for all fields of a record: a getter that made its own would hold a copy of the record's
// whole constructor.
template <typename Record>
const Record& DefaultRecord() {
  static const Record* const record = new Record{};
  return *record;
}

template <auto kMember>
void* AddressOf(const void* record) {
  using Record = typename MemberOf<decltype(kMember)>::Record;
  const Record& given =
      record == nullptr ? DefaultRecord<Record>() : *static_cast<const Record*>(record);
  return &In<kMember>(const_cast<Record&>(given));
}

// The functions of a Field. They are compiled once for each type of value, not for each field.
template <typename Value>
struct Access {
  static Value& Of(const Field& field, const void* record) {
    return *static_cast<Value*>(field.member(record));
  }
  static Refusal Set(const Field& field, std::string_view text, void* record) {
    return RefusalUnless(ReadValue(field, text, &Of(field, record)), field);
  }
  static std::string Get(const Field& field, const void* record) {
    return WriteValue(field, std::as_const(Of(field, record)));
  }
  static void Copy(const Field& field, const void* from, void* to) {
    Of(field, to) = Of(field, from);
  }
};

template <auto kMember>
constexpr Field Text(std::string_view name, std::string_view allowed, std::string_view help,
                     bool (*valid)(std::string_view) = nullptr) {
  using Value = typename MemberOf<decltype(kMember)>::Value;
  Field field;
  field.name = name;
  field.help = help;
  field.allowed = allowed;
  field.many = !std::is_same_v<Value, std::string> && std::is_class_v<Value> &&
               !std::is_same_v<Value, std::optional<Address>>;
  field.lines = std::is_same_v<Value, connectors::Lines>;
  field.pairs = requires {
    typename Value::mapped_type;
  };
  field.valid = valid;
  field.member = AddressOf<kMember>;
  field.set = Access<Value>::Set;
  field.get = Access<Value>::Get;
  field.copy = Access<Value>::Copy;
  return field;
}

template <auto kMember>
constexpr Field Number(std::string_view name, Unit unit, Range range, std::string_view help) {
  Field field = Text<kMember>(name, "", help);
  field.unit = unit;
  field.range = range;
  return field;
}

template <auto kMember>
constexpr Field Word(std::string_view name, std::span<const std::string_view> words,
                     std::string_view help) {
  return Text<kMember>(name, "", help).Of(words);
}

template <auto kMember>
constexpr Field Flag(std::string_view name, std::string_view help) {
  return Text<kMember>(name, "true or false", help);
}

// --- lists of records ---

struct RecordList {
  std::span<const Field> fields;
  std::string_view entry;  // for the documentation: "a map of these"
  // There has to be one, and a URL may stand for a map: it is the first field.
  bool urls = false;
  void (*clear)(Config* config) = nullptr;
  void (*copy)(const Config& from, Config* to) = nullptr;
  // Adds a record whose fields `fill` sets.
  void (*add)(Config* config, const std::function<void(void* record)>& fill) = nullptr;
  std::vector<const void*> (*all)(const Config& config) = nullptr;
  // Where fields depend on the record's type.
  enum class Use : uint8_t { kNone, kOptional, kRequired };
  Use (*use)(const Field& field, const void* record) = nullptr;
  // Where defaults do: the field's for this record, as text; empty: that of all records.
  std::string_view (*own_default)(const Field& field, const void* record) = nullptr;
};

template <auto kList>
constexpr RecordList ListOf(std::span<const Field> fields, std::string_view entry) {
  RecordList list;
  list.fields = fields;
  list.entry = entry;
  list.clear = [](Config* config) { (config->*kList).clear(); };
  list.copy = [](const Config& from, Config* to) { to->*kList = from.*kList; };
  list.add = [](Config* config, const std::function<void(void*)>& fill) {
    fill(&(config->*kList).emplace_back());
  };
  list.all = [](const Config& config) {
    std::vector<const void*> records;
    for (const auto& record : config.*kList)
      records.push_back(&record);
    return records;
  };
  return list;
}

// What each record says, by the names of the fields.
using Pairs = std::vector<std::pair<std::string, std::string>>;
std::vector<Pairs> Describe(const RecordList& list, const Config& config);

// As set() and get() of a key. Only a file has room for maps, so a text is URLs or nothing.
Refusal ReadRecords(const Field& key, std::string_view text, void* config);
std::string WriteRecords(const Field& key, const void* config);

constexpr Field Records(std::string_view name, std::string_view allowed, const RecordList* list,
                        std::string_view help) {
  Field key;
  key.name = name;
  key.help = help;
  key.allowed = allowed;
  key.records = list;
  key.set = ReadRecords;
  key.get = WriteRecords;
  return key;
}

}  // namespace skein::config
