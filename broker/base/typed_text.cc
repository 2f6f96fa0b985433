#include "broker/base/typed_text.h"

#include <charconv>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace skein {
namespace {

constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

void AddRemark(std::string_view where, std::string_view what, std::vector<std::string>* list) {
  if (list->size() > Remarks::kMost) return;
  if (list->size() == Remarks::kMost) what = "remarks on this and later lines are left out";
  list->push_back(std::string(where).append(": ").append(what));
}

// UTF-16 or UTF-32.
struct WideEncoding {
  size_t width;
  bool little_endian;
};

// Detects the encoding by the byte order mark, or by the null bytes of a first character that is
// ASCII.
std::optional<WideEncoding> DetectWide(std::string_view bytes) {
  if (bytes.size() < 2) return std::nullopt;
  const bool four = bytes.size() >= 4;
  if (four && bytes[0] == 0 && bytes[1] == 0) return WideEncoding{4, false};
  if (bytes.starts_with("\xFE\xFF") || bytes[0] == 0) return WideEncoding{2, false};
  if (!bytes.starts_with("\xFF\xFE") && bytes[1] != 0) return std::nullopt;
  return WideEncoding{four && bytes[2] == 0 && bytes[3] == 0 ? 4u : 2u, true};
}

void AppendUtf8(uint32_t point, std::string* text) {
  constexpr uint32_t kLeads[] = {0x00, 0xC0, 0xE0, 0xF0};
  int more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  text->push_back(static_cast<char>(kLeads[more] | point >> (6 * more)));
  while (more-- > 0)
    text->push_back(static_cast<char>(0x80 | (point >> (6 * more) & 0x3F)));
}

// Not with iconv, which loads modules that a small container image does not have.
std::optional<std::string> WideToUtf8(std::string_view bytes, WideEncoding encoding) {
  if (bytes.size() % encoding.width != 0) return std::nullopt;
  const auto take = [&] {
    uint32_t unit = 0;
    for (size_t i = 0; i < encoding.width; ++i) {
      const size_t at = encoding.little_endian ? encoding.width - 1 - i : i;
      unit = unit << 8 | static_cast<uint8_t>(bytes[at]);
    }
    bytes.remove_prefix(encoding.width);
    return unit;
  };
  std::string text;
  while (!bytes.empty()) {
    uint32_t point = take();
    if (point >= 0xD800 && point < 0xE000) {
      const uint32_t low = bytes.empty() ? 0 : take();
      if (point >= 0xDC00 || low < 0xDC00 || low >= 0xE000) return std::nullopt;
      point = 0x10000 + ((point - 0xD800) << 10) + (low - 0xDC00);
    }
    if (point > 0x10FFFF) return std::nullopt;
    AppendUtf8(point, &text);
  }
  return text;
}

bool IsBinary(std::string_view text) {
  return std::any_of(text.begin(), text.end(), [](unsigned char c) {
    return absl::ascii_iscntrl(c) && c != '\t' && c != '\r' && c != '\n';
  });
}

}  // namespace

void Remarks::Warn(std::string_view where, std::string_view what) {
  AddRemark(where, what, &warnings);
}

void Remarks::Note(std::string_view where, std::string_view what) {
  AddRemark(where, what, &notes);
}

absl::StatusOr<std::string> DecodeText(std::string_view file, std::string bytes) {
  if (const std::optional<WideEncoding> wide = DetectWide(bytes)) {
    std::optional<std::string> narrow = WideToUtf8(bytes, *wide);
    if (!narrow) {
      return absl::InvalidArgumentError(absl::StrCat(
          std::string(file), ":1: begins as UTF-16 but does not go on so; save it as UTF-8"));
    }
    bytes = std::move(*narrow);
  }
  std::string text;
  text.reserve(bytes.size());
  std::string_view rest = bytes;
  if (rest.ends_with('\x1A')) rest.remove_suffix(1);  // the end of a file of `copy a+b`
  for (size_t number = 1; !rest.empty(); ++number) {
    const size_t before = rest.size();
    std::string_view line = TakeLine(&rest);
    const bool ended = line.size() + rest.size() < before;
    // Concatenated files have byte order marks after the first line, too.
    while (line.starts_with(kByteOrderMark))
      line.remove_prefix(kByteOrderMark.size());
    if (line.find('\0') != line.npos) {
      return absl::InvalidArgumentError(absl::StrCat(
          std::string(file), ":", number,
          ": has a null character: the file is binary, or partly UTF-16; save it as UTF-8 text"));
    }
    text.append(line).append(ended ? "\n" : "");
  }
  return text;
}

std::string DecodeSecret(std::string_view bytes) {
  std::optional<std::string> narrow;
  const auto nulls = static_cast<size_t>(std::count(bytes.begin(), bytes.end(), '\0'));
  if (const auto wide = DetectWide(bytes); wide && nulls * 4 >= bytes.size())
    narrow = WideToUtf8(bytes, *wide);
  std::string_view text = narrow ? *narrow : bytes;
  if (IsBinary(text)) {
    if (bytes.ends_with('\n')) bytes.remove_suffix(1);
    if (bytes.ends_with('\r')) bytes.remove_suffix(1);
    return std::string(bytes);
  }
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  const size_t last = text.find_last_not_of(" \t\r\n");
  if (last == text.npos) return {};
  text = text.substr(0, text.find_first_of("\r\n", last));
  return std::string(text.substr(text.find_first_not_of("\r\n")));
}

std::string_view TakeLine(std::string_view* text) {
  const auto end =
      std::find_if(text->begin(), text->end(), [](char c) { return c == '\r' || c == '\n'; });
  const std::string_view line(text->begin(), end);
  text->remove_prefix(line.size());
  // CR CR LF is CRLF that was converted once more.
  const size_t line_end = text->starts_with("\r\r\n") ? 3 : text->starts_with("\r\n") ? 2 : 1;
  text->remove_prefix(std::min(line_end, text->size()));
  return line;
}

std::string_view TakeField(std::string_view* text, char separator) {
  const std::string_view field = text->substr(0, text->find(separator));
  text->remove_prefix(std::min(text->size(), field.size() + 1));
  return field;
}

std::optional<uint64_t> ParseDigits(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

std::string_view WithoutBlanks(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n\v\f";
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

std::optional<bool> ParseBool(std::string_view text) {
  const std::string word = absl::AsciiStrToLower(std::string(WithoutBlanks(text)));
  for (const std::string_view yes : {"true", "yes", "on", "y", "1"}) {
    if (word == yes) return true;
  }
  for (const std::string_view no : {"false", "no", "off", "n", "0"}) {
    if (word == no) return false;
  }
  return std::nullopt;
}

std::string_view FindPlaceholder(std::string_view text) {
  constexpr std::pair<std::string_view, std::string_view> kForms[] = {
      {"${", "}"}, {"{{", "}}"}, {"<no value", ">"}};
  for (const auto& [open, close] : kForms) {
    const size_t begin = text.find(open);
    const size_t end = begin == text.npos ? begin : text.find(close, begin);
    if (end != text.npos) return text.substr(begin, end + close.size() - begin);
  }
  return {};
}

}  // namespace skein
