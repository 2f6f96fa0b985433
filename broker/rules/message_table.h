// One message as SQL sees it: the table `messages`, and functions such as number() and level().
//
// Purpose: a value is computed when the statement reads it. SQLite gets only JSON that ReadJson()
// has accepted, because its versions differ on JSON5, escapes and duplicate keys.
// docs/reference/sql.md lists columns and functions. Owner and thread: those of its Query.
#pragma once

#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "broker/rules/query.h"

struct sqlite3_context;

namespace skein::rules {

inline constexpr unsigned kJsonSubtype = 'J';  // json_object() embeds such a text unquoted
inline constexpr size_t kParsedBytesPerStep = 8;

// Of valid JSON. SQLite 3.40 does not find a key that has an escape, and ends a text at U+0000.
std::string WithPlainEscapes(std::string_view json);

class MessageTable {
 public:
  explicit MessageTable(size_t max_payload_bytes) : max_payload_bytes_(max_payload_bytes) {}

  // Of a function that AddTo() has added.
  static MessageTable& Of(sqlite3_context* call);

  // Adds the table and the functions. Returns false if that fails.
  bool AddTo(sqlite3* database);
  // `input` is valid until the next call. Null frees what was computed.
  void SetInput(const Input* input);
  const Input& input() const { return *input_; }
  // They last until the next input that is not null.
  FieldNotes& notes() { return notes_; }
  // Likewise: what a payload that did not decode has cost beside the budget.
  size_t failed_steps() const { return failed_steps_; }

  absl::Status ReadColumn(int column, sqlite3_context* result);
  // Text that is no JSON becomes a JSON string. Returns null for a binary payload.
  absl::StatusOr<const nlohmann::json*> ParsePayload();
  // Parses an argument of a function. Returns null if it is no JSON.
  absl::StatusOr<const nlohmann::json*> ParseArgument(std::string_view text);
  // The result of one of these two again, with JsonOptions::keeps_digits.
  const nlohmann::json* Spelled(bool of_argument);
  // True if the statement has read the column `payload` without a format, and got this text.
  bool IsPayloadColumn(std::string_view text) const {
    return input_->format == nullptr && !payload_.text.empty() && text == payload_.text;
  }

 private:
  struct Parsed {
    std::string text;
    std::shared_ptr<const nlohmann::json> json;
    std::shared_ptr<const nlohmann::json> spelled;
  };

  absl::Status CheckPayloadSize() const;
  absl::Status Decode();
  std::string_view PayloadAsText() const;
  absl::Status ReadPayloadColumn(sqlite3_context* result);

  const size_t max_payload_bytes_;
  const Input* input_ = nullptr;
  FieldNotes notes_;
  std::string decoded_;  // by the input's format, or by RepairedJson(); else empty
  size_t failed_steps_ = 0;
  Parsed payload_;
  Parsed argument_;  // the last one
};

}  // namespace skein::rules
