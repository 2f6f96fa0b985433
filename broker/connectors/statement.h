// The SQL that a batch is handed to, and what PostgreSQL's errors mean for the batch.
//
// Purpose: prefixes the operator's statement with the WITH query `messages`, which unpacks the only
// parameter, a MessageArray. Nothing of a message is ever part of the text. docs/postgres.md has
// the columns and the verdicts. Thread: pure. Limits: kMaxSqlBytes.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "broker/connectors/delivery.h"
#include "broker/connectors/message_json.h"
#include "broker/connectors/spec.h"

namespace skein::connectors {

inline constexpr size_t kMaxSqlBytes = 64u << 10;
// The SQLSTATE of a standby, or of a former primary.
inline constexpr std::string_view kReadOnlyState = "25006";

// An error as the server reports it.
struct SqlError {
  std::string state;  // SQLSTATE
  std::string message = {};
  size_t position = 0;        // in Statement::text(), in characters from 1; 0: none
  std::string function = {};  // the function in the server's source that raised the error
};

class Statement {
 public:
  // What is wrong with `sql` or `table`; the error begins with the field.
  static absl::Status Check(const Spec& spec);

  // `spec` must have passed Check().
  explicit Statement(const Spec& spec);

  const std::string& text() const { return text_; }
  // The fields that the statement's MessageArray has to include.
  const MessageArray::Options& fields() const { return fields_; }
  // True if the statement looks values up in JSON.
  bool reads_keys() const { return reads_keys_; }
  // Turns an error into a verdict. The reason names the line and column in the operator's SQL.
  Result Judge(const SqlError& error) const;

 private:
  std::string PlaceOf(size_t position) const;

  std::string text_;
  size_t own_bytes_ = 0;  // length of the generated prefix of text_; npos: all is generated
  MessageArray::Options fields_;
  bool reads_keys_ = false;
};

// What the error suggests until Blame has evidence.
Verdict VerdictOfSqlState(std::string_view state);

// Where the next token begins: behind blanks and comments, which may be nested.
size_t SkipToToken(std::string_view sql, size_t at);

// Whether `name` occurs in the SQL, ignoring case. A quoted key, as in payload->>'name', does not
// count.
bool Mentions(std::string_view sql, std::string_view name);

// Turns a server's error text, which may quote a payload, into one short line of ASCII.
std::string PrintableError(std::string_view text);

}  // namespace skein::connectors
