#include "cmd/skeinmqctl/terminal_text.h"

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "broker/mqtt/utf8.h"

namespace skein::ctl {
namespace {

enum class EscapeMode : uint8_t { kWord, kLines, kJson };

// DEL and C1; the direction marks, embeddings, overrides and isolates; line separators.
bool IsControlAboveC0(uint32_t code) {
  return (code >= 0x7F && code <= 0x9F) || code == 0x061C || code == 0x200E || code == 0x200F ||
         (code >= 0x2028 && code <= 0x202E) || (code >= 0x2066 && code <= 0x2069);
}

// The bytes of the first character; none if they are no UTF-8.
std::string_view FirstCharacter(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text[0]);
  const std::string_view bytes = text.substr(0, lead < 0x80   ? 1
                                                : lead < 0xE0 ? 2
                                                : lead < 0xF0 ? 3
                                                              : 4);
  return lead < 0x80 || mqtt::IsUtf8(bytes) ? bytes : std::string_view();
}

uint32_t CodePointOf(std::string_view character) {
  uint32_t code = static_cast<unsigned char>(character[0]);
  if (character.size() > 1) code &= 0x7FU >> character.size();
  for (const char next : character.substr(1))
    code = code << 6 | (static_cast<unsigned char>(next) & 0x3FU);
  return code;
}

std::string EscapeAs(EscapeMode mode, std::string_view text) {
  std::string shown;
  shown.reserve(text.size());
  while (!text.empty()) {
    const std::string_view character = FirstCharacter(text);
    const uint32_t code = CodePointOf(character.empty() ? text.substr(0, 1) : character);
    const bool layout =
        mode == EscapeMode::kJson || (mode == EscapeMode::kLines && (code == '\n' || code == '\t'));
    if (character.empty() || (!layout && (code < 0x20 || code == 0x7F))) {
      absl::StrAppend(&shown, "\\x", absl::Hex(code, absl::kZeroPad2));
    } else if (IsControlAboveC0(code)) {
      absl::StrAppend(&shown, "\\u", absl::Hex(code, absl::kZeroPad4));
    } else {
      shown += character;
    }
    text.remove_prefix(character.empty() ? 1 : character.size());
  }
  return shown;
}

}  // namespace

std::string EscapeControls(std::string_view text) {
  return EscapeAs(EscapeMode::kWord, text);
}

std::string EscapeControlsInLines(std::string_view text) {
  return EscapeAs(EscapeMode::kLines, text);
}

std::string EscapeControlsInJson(std::string_view json) {
  return EscapeAs(EscapeMode::kJson, json);
}

}  // namespace skein::ctl
