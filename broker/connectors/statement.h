// The SQL that a batch is handed to, and what PostgreSQL's errors mean for the batch.
//
// Purpose: the operator's statement behind a WITH query, `messages`, that unpacks the only
// parameter: a MessageArray. Nothing of a message is ever part of the text. docs/postgres.md has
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

// An error as the server reports it.
struct SqlError {
  std::string state;  // SQLSTATE
  std::string message = {};
  size_t position = 0;        // in Statement::text(), in characters from 1; 0: none
  std::string function = {};  // of the server's source, which has raised it
};

class Statement {
 public:
  // What is wrong with `sql` or `table`; the error begins with the field.
  static absl::Status Check(const Spec& spec);

  // Needs a spec that has passed.
  explicit Statement(const Spec& spec);

  const std::string& text() const { return text_; }
  // What the parameter has to have.
  const MessageArray::Options& fields() const { return fields_; }
  // Names line and column in the operator's text.
  Result Judge(const SqlError& error) const;

 private:
  std::string PlaceOf(size_t position) const;

  std::string text_;
  size_t own_bytes_ = 0;  // of text_, before the operator's; npos: all of it is ours
  MessageArray::Options fields_;
};

Verdict VerdictOfSqlState(std::string_view state);

// Whether the name stands in the statement, in any case; not as in payload->>'name'.
bool Mentions(std::string_view sql, std::string_view name);

// A server's words, which may quote a payload: one short line of ASCII.
std::string PrintableError(std::string_view text);

}  // namespace skein::connectors
