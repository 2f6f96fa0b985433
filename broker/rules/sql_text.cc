#include "broker/rules/sql_text.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/mqtt/utf8.h"
#include "broker/rules/field_functions.h"
#include "broker/rules/sql_tokens.h"

namespace skein::rules {
namespace {

// The operators that could turn a literal into another text are ||, -> and ->>.
bool BeginsWithShortLiteral(Tokens rest) {
  return !rest.empty() && rest[0].starts_with('\'') && rest[0].size() <= kMaxPatternBytes + 2 &&
         (rest.size() == 1 || !IsAmong(rest[1], {"||", "|", "->", "->>", "-", "collate"}));
}

// SQLite would notice these mistakes only when a message arrives, or not at all.
const char* FlawOfCall(std::string_view name, const std::vector<Tokens>& arguments) {
  if (arguments.empty()) return nullptr;
  const std::string_view last = arguments.back().size() == 1 ? arguments.back()[0] : "";
  if (IsAmong(name, {"number", "text", "as_number", "as_text"}) && last.starts_with('\'') &&
      !IsFieldPath(last.substr(1, last.size() - 2)))
    return kPathHelp;
  const bool odd = arguments.size() % 2 == 1;
  if (odd ? IsAmong(name, {"json_object"})
          : IsAmong(name, {"json_insert", "json_replace", "json_set"}))
    return "the function has a key or path without a value";
  if (IsAmong(name, {"strftime", "unixepoch"}) && std::ranges::any_of(arguments, [](Tokens each) {
        return HasAny(each, {"'now'", "'localtime'"});
      }))
    return "the SQL has no clock or local time zone; use the column `time`, or format_time()";
  if (arguments.size() == 1) return nullptr;
  if (IsAmong(name, {"unhex"})) return "unhex takes one argument";  // only newer SQLites take two
  const Tokens second = arguments[1];
  if (RoleOfArgument(name, 1) == JsonRole::kPath && second[0].starts_with("'") &&
      !second[0].starts_with("'$"))
    return "the path must begin with $, as in '$.name'";
  if (IsAmong(name, {"instr", "replace", "trim", "ltrim", "rtrim"}) &&
      (second.size() > 1 || !BeginsWithShortLiteral(second)))
    return "the second argument must be a literal of up to 64 bytes";
  return nullptr;
}

// Returns null if the token is allowed in front of `rest`.
const char* FlawOfToken(std::string_view token, Tokens rest) {
  if (token == "[") return "[...] is no subscript here; write level(2) or number('list[0]')";
  if (token == ";" && !rest.empty()) return "only one statement is allowed";
  if (IsAmong(token, {"$", "?", ":", "@", "#"}))
    return "placeholders are not replaced here; use the columns of `messages`";
  if (!absl::ascii_isascii(token[0]))
    return "only ASCII is allowed outside quotes; is this a typographic quote or space?";
  if (IsAmong(token, {"like", "glob"}) && !BeginsWithShortLiteral(rest))
    return "the pattern must be a literal of up to 64 bytes";
  return FlawOfCall(token, ArgumentsOf(rest));
}

}  // namespace

absl::Status CheckSqlText(std::string_view sql) {
  if (sql.size() > kMaxStatementBytes || !mqtt::IsUtf8(sql))
    return absl::InvalidArgumentError("allowed: up to 16 KiB of UTF-8");
  const std::vector<std::string_view> tokens = Tokenize(sql);
  if (const std::optional<std::string_view> token = FindTooDeep(tokens)) {
    return ErrorAt(sql, token->data() - sql.data(),
                   absl::StrCat("the SQL is nested more than ", kMaxSqlDepth, " levels deep"));
  }
  int depth = 0;
  for (size_t i = 0; i < tokens.size(); ++i) {
    depth += DepthChange(tokens[i]);
    const char* const flaw =
        depth < 0 ? "this ) closes nothing" : FlawOfToken(tokens[i], Tokens(tokens).subspan(i + 1));
    if (flaw != nullptr) return ErrorAt(sql, tokens[i].data() - sql.data(), flaw);
  }
  return absl::OkStatus();
}

bool IsOneLine(std::string_view sql) {
  return sql.find('\n') >= sql.size() - 1;
}

bool HidesClause(std::string_view comment) {
  if (!comment.starts_with("--")) return false;
  const std::string text(absl::StripAsciiWhitespace(AsAbsl(comment.substr(2))));
  if (IsAmong(text.substr(0, text.find(' ')), {"where", "and", "or"})) return false;
  return std::ranges::any_of(
      SqlWords{" FROM MESSAGES", " FROM messages", " WHERE ", " AND ", " OR ", " UNION "},
      [&](const char* word) { return text.find(word) != std::string::npos; });
}

absl::Status ErrorAt(std::string_view sql, size_t offset, std::string_view cause) {
  const std::string_view before = sql.substr(0, offset);
  const std::string_view in_line = before.substr(before.rfind('\n') + 1);
  const auto begins_character = [](char c) { return (c & 0xC0) != 0x80; };
  return absl::InvalidArgumentError(
      absl::StrCat("line ", std::ranges::count(before, '\n') + 1, ", column ",
                   std::ranges::count_if(in_line, begins_character) + 1, ": ", AsAbsl(cause)));
}

}  // namespace skein::rules
