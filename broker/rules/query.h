// One SQL statement that SQLite evaluates on one message at a time (docs/adr/0050).
//
// Purpose: the engine of rules and checks. A statement can only read its message, so the same
// message always gives the same rows. Thread: one at a time; each query has its own database.
// Limits: kMaxPayloadBytes, kMaxSteps and kMaxRows.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/mqtt/message.h"
#include "broker/rules/formats/decoding.h"

struct sqlite3;
struct sqlite3_stmt;

namespace skein::rules {

class Format;
class MessageTable;

inline constexpr size_t kMaxPayloadBytes = 64u << 10;  // applies if the statement reads the payload
inline constexpr size_t kMaxSteps = 100'000;           // see Budget
inline constexpr size_t kMaxRows = 1'000;

struct Input {
  mqtt::Message::Init message;
  mqtt::Origin origin = {};
  std::string_view id = {};        // empty in a check
  bool names_missing = false;      // in a trial; see FieldNotes
  const Format* format = nullptr;  // see Formats::Of()
};

// A member without a value stays as it is in the message.
struct Row {
  std::optional<std::string> topic;
  std::optional<std::string> payload;
  std::optional<std::string> content_type;
  std::optional<bool> retain;
  std::optional<Qos> qos;
  std::optional<std::string>
      due;  // see mqtt::ParseDue(); without it, the result is published at once
  std::optional<std::string> due_id;
  bool operator==(const Row&) const = default;
};

// The fields that a statement could not use, for one message. No text has a value of the payload.
struct FieldNotes {
  static constexpr size_t kMost = 8;  // of each list

  // Adds it once, if the list has room.
  static void Add(std::string note, std::vector<std::string>* list);

  std::vector<std::string> mistyped;  // a sentence for each
  std::vector<std::string> missing;   // paths; only with Input::names_missing
  UnknownFields unknown;
};

class Query {
 public:
  enum class Kind : uint8_t {
    kSelect,     // a statement whose columns are members of Row
    kCondition,  // an expression; it gives one row if it is true
  };

  // A mistake in `sql` is kept in status().
  Query(Kind kind, std::string_view sql);
  Query(const Query&) = delete;
  Query& operator=(const Query&) = delete;
  ~Query();

  // An error begins with the line and the column, where it has a position.
  const absl::Status& status() const { return status_; }
  // OUT_OF_RANGE and RESOURCE_EXHAUSTED name a limit that has ended the statement.
  absl::StatusOr<std::vector<Row>> Run(const Input& input);
  bool HasColumn(std::string_view name) const { return std::ranges::count(columns_, name) > 0; }
  // The cost of the last Run().
  size_t steps() const { return steps_; }
  // Of the last Run().
  const FieldNotes& notes() const;
  // Why a new definition may not have this SQL, although it runs. OK if status() is not.
  absl::Status Mistake() const;
  // What is doubtful about the SQL itself, and its mistake.
  std::vector<std::string> Warnings() const;

 private:
  absl::Status Open();
  absl::Status Prepare(Kind kind, std::string_view sql);
  absl::Status Compile(Kind kind, std::string_view sql);
  absl::Status PrepareError(std::string_view sql, size_t prefix_bytes) const;
  absl::Status NameColumns(std::string_view sql);
  absl::Status ReadRows(std::vector<Row>* rows);
  absl::Status ReadValue(int column, Row* row);

  const std::string sql_;
  const std::unique_ptr<MessageTable> table_;
  sqlite3* database_ = nullptr;
  sqlite3_stmt* statement_ = nullptr;
  std::vector<std::string> columns_;
  absl::Status status_;
  bool portable_ = true;
  size_t steps_ = 0;
};

}  // namespace skein::rules
