#include "broker/rules/payload.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/utf8.h"

namespace skein::connectors {
namespace {

constexpr size_t kEscapeBytes = 6;  // of \uXXXX

bool IsPrintableText(std::string_view text) {
  const auto is_binary = [](unsigned char c) {
    return absl::ascii_iscntrl(c) && !absl::ascii_isspace(c);
  };
  return !text.empty() && mqtt::IsUtf8(text) && std::none_of(text.begin(), text.end(), is_binary);
}

// `digits` may follow the D: "89ab" in the first half of a pair, and "cdef" in the second.
bool BeginsWithSurrogate(std::string_view json, std::string_view digits) {
  return json.size() >= kEscapeBytes && json.starts_with("\\u") &&
         absl::ascii_tolower(static_cast<unsigned char>(json[2])) == 'd' &&
         digits.find(absl::ascii_tolower(static_cast<unsigned char>(json[3]))) != digits.npos;
}

// Firmware that prints JSON by hand leaves tabs in texts, and cuts texts inside a surrogate pair.
std::string WithTextsMended(std::string_view json) {
  std::string mended;
  for (bool in_text = false; !json.empty();) {
    const auto first = static_cast<unsigned char>(json.front());
    size_t bytes = first == '\\' ? std::min<size_t>(2, json.size()) : 1;
    if (BeginsWithSurrogate(json, "89ab") &&
        BeginsWithSurrogate(json.substr(kEscapeBytes), "cdef")) {
      bytes = 2 * kEscapeBytes;
      mended.append(json.substr(0, bytes));
    } else if (BeginsWithSurrogate(json, "89abcdef")) {
      bytes = kEscapeBytes;
      mended.append("\\ufffd");
    } else if (in_text && first < ' ') {
      absl::StrAppend(&mended, "\\u", absl::Hex(first, absl::kZeroPad4));
    } else {
      mended.append(json.substr(0, bytes));
    }
    in_text ^= first == '"';
    json.remove_prefix(bytes);
  }
  return mended;
}

}  // namespace

std::string_view PayloadText(std::string_view payload) {
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  const size_t nul = payload.find('\0');
  std::string_view text = payload.substr(0, nul);
  if (text.starts_with(kMark)) text.remove_prefix(kMark.size());
  if (text.size() == payload.size()) return payload;
  const bool only_nuls_follow = payload.find_first_not_of('\0', nul) == payload.npos;
  if (only_nuls_follow && IsPrintableText(text)) return text;
  return BeginsLikeJson(text) && (IsJson(text) || RepairedJson(text)) ? text : payload;
}

bool BeginsLikeJson(std::string_view text) {
  const std::string_view trimmed = WithoutBlanks(text);
  return trimmed.starts_with('{') || trimmed.starts_with('[');
}

std::string WithBadUtf8Replaced(std::string_view text) {
  return ReadJson(JsonText(nlohmann::json(text))).value().get<std::string>();
}

std::optional<std::string> RepairedJson(std::string_view text) {
  const auto is_suspect = [](unsigned char c) { return c < ' ' || c == '\\'; };
  if (!BeginsLikeJson(text) ||
      (std::ranges::none_of(text, is_suspect) && mqtt::IsUtf8Payload(text)))
    return std::nullopt;
  std::string repaired = WithTextsMended(text);
  if (!mqtt::IsUtf8Payload(repaired)) repaired = WithBadUtf8Replaced(repaired);
  return repaired != text && IsJson(repaired) ? std::optional(std::move(repaired)) : std::nullopt;
}

Payload Payload::Read(std::string_view bytes) {
  const std::string_view text = PayloadText(bytes);
  const bool is_json = IsJson(text);
  std::optional<std::string> json = is_json ? std::nullopt : RepairedJson(text);
  if (!json) return {bytes, text, is_json};
  const auto repaired = std::make_shared<const std::string>(*std::move(json));
  return {bytes, *repaired, /*is_json=*/true, /*decoded=*/true, repaired};
}

absl::Status Payload::CheckObject() const {
  const size_t first = text.find_first_not_of("[ \t\r\n");
  if (is_json || first == text.npos || text[first] != '{') return absl::OkStatus();
  return CheckJson(text, {.subject = "the payload", .payload = true});
}

std::string WithNulReplaced(std::string_view text) {
  return absl::StrReplaceAll(AsAbsl(text), {{absl::string_view("\0", 1), "\xEF\xBF\xBD"}});
}

// Only the escapes are rewritten, so numbers keep all of their digits.
std::string JsonForDatabase(std::string_view json) {
  std::string written;
  for (size_t at = json.find('\\'); at != json.npos; at = json.find('\\')) {
    size_t end = at;
    while (json.substr(end).starts_with("\\u"))  // a surrogate pair is two escapes
      end += kEscapeBytes;
    if (end == at) {
      end += 2;
      written.append(json.substr(0, end));
    } else {
      const std::string escapes(json.substr(at, end - at));
      const auto characters = ReadJson('"' + escapes + '"').value().get<std::string>();
      const std::string quoted = JsonText(nlohmann::json(WithNulReplaced(characters)));
      written.append(json.substr(0, at)).append(quoted, 1, quoted.size() - 2);
    }
    json.remove_prefix(end);
  }
  written.append(json);
  return written;
}

}  // namespace skein::connectors
