#include "broker/rules/payload.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/utf8.h"

namespace skein::connectors {
namespace {

bool IsPrintableText(std::string_view text) {
  const auto is_binary = [](unsigned char c) {
    return absl::ascii_iscntrl(c) && !absl::ascii_isspace(c);
  };
  return !text.empty() && mqtt::IsUtf8(text) && std::none_of(text.begin(), text.end(), is_binary);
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
  if (!BeginsLikeJson(text) || mqtt::IsUtf8Payload(text)) return std::nullopt;
  std::string repaired = WithBadUtf8Replaced(text);
  return IsJson(repaired) ? std::optional(std::move(repaired)) : std::nullopt;
}

Payload Payload::Read(std::string_view bytes) {
  const std::string_view text = PayloadText(bytes);
  std::optional<std::string> json = RepairedJson(text);
  if (!json) return {bytes, text, IsJson(text)};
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
  constexpr size_t kEscapeBytes = 6;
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
