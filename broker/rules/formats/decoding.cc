#include "broker/rules/formats/decoding.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/base/base64.h"
#include "broker/base/json_reader.h"
#include "broker/mqtt/utf8.h"
#include "broker/rules/payload.h"

namespace skein::rules {
namespace {

class NumberText {
 public:
  template <typename Number>
  explicit NumberText(Number value) {
    size_ = std::to_chars(digits_.begin(), digits_.end(), value).ptr - digits_.begin();
  }

  std::string_view view() const { return {digits_.data(), size_}; }

 private:
  std::array<char, 32> digits_ = {};
  size_t size_ = 0;
};

bool NeedsJsonEscape(char c) {
  return static_cast<unsigned char>(c) < ' ' || c == '"' || c == '\\';
}

}  // namespace

void Decoding::Fail(std::string_view at, std::string_view cause) {
  if (!ok()) return;
  const std::string place =
      at.data() == nullptr ? "" : absl::StrCat("at byte ", at.data() - payload_.data(), ", ");
  result_.status = absl::InvalidArgumentError(absl::StrCat(place, AsAbsl(cause)));
}

void Decoding::GiveUp(std::string_view cause) {
  if (ok()) result_.status = absl::OutOfRangeError(AsAbsl(cause));
}

void Decoding::Spend(size_t steps) {
  result_.cost += steps;
  if (result_.cost > max_cost_ && ok())
    GiveUp(absl::StrCat("it has too many values for ", max_cost_, " bytes of JSON"));
}

void Decoding::NoteUnknown(uint32_t number, std::string_view message) {
  if (result_.unknown.count++ == 0)
    result_.unknown.example = absl::StrCat("field ", number, " of ", AsAbsl(message));
}

Decoded Decoding::Finish() && {
  if (!ok()) return {.status = result_.status, .cost = result_.cost};
  return std::move(result_);
}

std::string_view Decoding::Take(std::string_view* rest, uint64_t size) {
  if (size > rest->size()) Fail(*rest, "the data ends before its value does");
  const std::string_view taken = rest->substr(0, ok() ? size : 0);
  rest->remove_prefix(taken.size());
  return taken;
}

uint64_t Decoding::TakeBigEndian(std::string_view* rest, size_t size) {
  uint64_t bits = 0;
  for (const char byte : Take(rest, size))
    bits = (bits << 8U) | static_cast<uint8_t>(byte);
  return bits;
}

uint64_t Decoding::TakeLittleEndian(std::string_view* rest, size_t size) {
  return __builtin_bswap64(TakeBigEndian(rest, size)) >> (64 - (8 * size));
}

void Decoding::Append(std::string_view text) {
  Spend(text.size());
  if (ok()) result_.json.append(text);
}

void Decoding::BeginValue() {
  const char last = result_.json.empty() ? ':' : result_.json.back();
  if (last != ':' && last != '[' && last != '{') Append(",");
  value_at_ = result_.json.size();
}

void Decoding::Open(char bracket) {
  if (++depth_ > kMaxJsonDepth)
    GiveUp(absl::StrCat("it is nested more than ", kMaxJsonDepth, " levels deep"));
  Literal({&bracket, 1});
}

void Decoding::Close(char bracket) {
  --depth_;
  Append({&bracket, 1});
}

void Decoding::Key(std::string_view name) {
  Text(name);
  Append(":");
}

void Decoding::MakeKey(std::string_view at) {
  if (!ok()) return;
  const char last = result_.json.back();
  if (last == ']' || last == '}') return Fail(at, "a map's key is a list or a map");
  if (last == '"') return Append(":");
  result_.json.insert(value_at_, 1, '"');
  Spend(1);
  Append("\":");
}

void Decoding::Literal(std::string_view json) {
  BeginValue();
  Append(json);
}

void Decoding::Unsigned(uint64_t value) {
  Literal(NumberText(value).view());
}

void Decoding::Signed(uint64_t bits, size_t size) {
  const size_t unused = 64 - (8 * size);
  Literal(NumberText(static_cast<int64_t>(bits << unused) >> unused).view());
}

// SQL divides 85 and 85.0 differently, so the form must not depend on the value.
template <typename Fraction>
void Decoding::WriteFraction(Fraction value) {
  if (!std::isfinite(value)) return Null();
  const NumberText text(value);
  Literal(text.view());
  if (text.view().find_first_of(".e") == std::string_view::npos) Append(".0");
}

void Decoding::Float(float value) {
  WriteFraction(value);
}

void Decoding::Double(double value) {
  WriteFraction(value);
}

void Decoding::Text(std::string_view text) {
  if (!mqtt::IsUtf8Payload(text)) {
    constexpr size_t kStepsToRepair = 64;
    Spend(kStepsToRepair);
    if (ok()) Text(connectors::WithBadUtf8Replaced(text));
    return;
  }
  Literal("\"");
  while (!text.empty() && ok()) {
    const size_t plain = std::ranges::find_if(text, NeedsJsonEscape) - text.begin();
    Append(text.substr(0, plain));
    if (plain == text.size()) break;
    const char c = text[plain];
    Append(c >= ' ' ? std::string{'\\', c} : absl::StrCat("\\u", absl::Hex(c, absl::kZeroPad4)));
    text.remove_prefix(plain + 1);
  }
  Append("\"");
}

void Decoding::Bytes(std::string_view bytes) {
  Literal('"' + Base64(bytes) + '"');
}

}  // namespace skein::rules
