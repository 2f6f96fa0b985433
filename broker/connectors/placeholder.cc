#include "broker/connectors/placeholder.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "broker/base/base64.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/connectors/line_protocol.h"

namespace skein::connectors {
namespace {

// No client chooses what these are made of.
constexpr std::string_view kBrokersValues[] = {"id", "time", "time_ms", "time_ns", "qos", "retain"};
constexpr std::string_view kClientsValues[] = {
    "topic", "payload", "content_type", "response_topic", "correlation", "client_id", "username"};
constexpr std::string_view kKafkaValues[] = {"key", "partition", "offset"};
// By Placeholder::Encoding.
constexpr std::string_view kEncodings[] = {"",       "json",   "base64", "hex",  "tag",
                                           "quoted", "number", "bool",   "lines"};

// If `*rest` begins with a key in quotes, removes that key and returns it. Between double quotes
// the escapes of JSON apply.
std::optional<std::string> ParseQuotedKey(std::string_view* rest) {
  if (!rest->starts_with('"') && !rest->starts_with('\'')) return std::nullopt;
  const bool json = rest->front() == '"';
  size_t end = 1;
  while (end < rest->size() && (*rest)[end] != rest->front())
    end += json && (*rest)[end] == '\\' ? 2U : 1U;
  if (rest->find_first_of(".[]|}", end) != end + 1 && rest->find(":-", end) != end + 1)
    return std::nullopt;
  std::string key(rest->substr(1, end - 1));
  if (json) {
    const absl::StatusOr<nlohmann::json> read = ReadJson(rest->substr(0, end + 1));
    if (!read.ok()) return std::nullopt;
    key = read->get<std::string>();
  }
  rest->remove_prefix(end + 1);
  return key;
}

// Where the name of the value ends: at its default, at its encoding or at the '}'.
size_t EndOfValueName(std::string_view rest) {
  rest = rest.substr(0, rest.find('}'));
  rest = rest.substr(0, rest.rfind('|'));
  return std::min(rest.find(":-"), rest.size());
}

std::string ParsePlainKey(std::string_view* rest) {
  std::string key(rest->substr(0, std::min(rest->find_first_of(".[]"), EndOfValueName(*rest))));
  rest->remove_prefix(key.size());
  return key;
}

std::vector<std::string> ParseKeyPath(std::string_view* rest) {
  std::vector<std::string> path;
  while (rest->find_first_of(".[]") == 0) {
    rest->remove_prefix(1);
    if (std::optional<std::string> quoted = ParseQuotedKey(rest)) {
      path.push_back(*std::move(quoted));
    } else if (std::string plain = ParsePlainKey(rest); !plain.empty()) {
      path.push_back(std::move(plain));
    }
  }
  return path;
}

// Sets `name`, `path` and `level`. Returns false if no value has that name.
bool ParseValueName(std::string_view* rest, Placeholder* parsed) {
  std::string& name = parsed->name;
  name = ParsePlainKey(rest);
  const size_t end = EndOfValueName(*rest);
  if (end == 0 && absl::c_linear_search(kKafkaValues, name)) {
    parsed->path = {"kafka." + std::exchange(name, "user")};
    return true;
  }
  if (end == 0)
    return absl::c_linear_search(kBrokersValues, name) ||
           absl::c_linear_search(kClientsValues, name);
  if (name == "user" && rest->starts_with('.')) {
    parsed->path = {std::string(rest->substr(1, end - 1))};
    rest->remove_prefix(end);
    return end > 1;
  }
  parsed->path = ParseKeyPath(rest);
  if (name == "payload") return !parsed->path.empty();
  return name == "topic" && parsed->path.size() == 1 &&
         absl::SimpleAtoi(parsed->path[0], &parsed->level) && parsed->level > 0;
}

// A default that is already in encoded form, such as "ok" with its quotes, stays as it is.
std::string EncodedDefault(const Placeholder& parsed, std::string text) {
  const bool in_quotes = text.size() > 1 && text.starts_with('"') && text.ends_with('"');
  if (text.empty() || parsed.EncodesBytes() ||
      (parsed.encoding == Placeholder::Encoding::kQuoted && in_quotes) ||
      (parsed.encoding == Placeholder::Encoding::kJson && IsJson(text)))
    return text;
  return parsed.Encode(text).value_or(text);
}

// `text` is what stands between the name of the value and the '}'.
bool ParseDefaultAndEncoding(std::string_view text, Placeholder* parsed) {
  if (const size_t bar = text.rfind('|'); bar != text.npos) {
    const auto* const found = absl::c_find(kEncodings, text.substr(bar + 1));
    if (found == std::end(kEncodings)) return false;
    parsed->encoding = static_cast<Placeholder::Encoding>(found - kEncodings);
    text = text.substr(0, bar);
  }
  if (!text.starts_with(":-")) return text.empty();
  parsed->fallback = EncodedDefault(*parsed, std::string(text.substr(2)));
  return true;
}

}  // namespace

std::string JsonString(std::string_view text) {
  if (absl::c_all_of(text, [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; }))
    return '"' + std::string(text) + '"';
  return JsonText(nlohmann::json(text));
}

absl::StatusOr<Placeholder> Placeholder::Parse(std::string_view* rest) {
  const std::string_view whole = *rest;
  Placeholder parsed;
  const bool known = ParseValueName(rest, &parsed);
  parsed.text = whole.substr(0, whole.size() - rest->size());
  const size_t end = rest->find('}');
  if (end == rest->npos) return absl::InvalidArgumentError("'${' is not closed");
  const std::string_view options = rest->substr(0, end);
  if (!known || !ParseDefaultAndEncoding(options, &parsed))
    return absl::InvalidArgumentError("unknown variable '" + parsed.text + std::string(options) +
                                      "'");
  rest->remove_prefix(end + 1);
  return parsed;
}

absl::StatusOr<std::string> Placeholder::Encode(std::string value) const {
  switch (encoding) {
    case Encoding::kJson:
      return JsonString(value);
    case Encoding::kBase64:
      return Base64(value);
    case Encoding::kHex:
      return absl::BytesToHexString(value);
    case Encoding::kTag:
      return LineTag(value);
    case Encoding::kQuoted:
      return LineString(value);
    case Encoding::kNumber:
      return LineNumber(value);
    case Encoding::kBool:
      return LineBool(value);
    case Encoding::kLines:
      return WholeLines(value);
    case Encoding::kNone:
      break;
  }
  return value;
}

bool Placeholder::EncodesBytes() const {
  return encoding == Encoding::kNone || encoding == Encoding::kBase64 || encoding == Encoding::kHex;
}

bool Placeholder::ComesFromClient() const {
  return !absl::c_linear_search(kBrokersValues, name);
}

}  // namespace skein::connectors
