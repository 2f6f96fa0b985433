#include "broker/net/http_body.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"

namespace skein::net {
namespace {

constexpr std::string_view kNoChunkSize = "a chunk does not begin with a hexadecimal size";
constexpr std::string_view kNoTrailer =
    "after the last chunk, a line is neither empty nor a header";

// A number that does not fit is UINT64_MAX.
std::optional<uint64_t> ParseBodyLength(std::string_view text) {
  if (text.empty() || text.find_first_not_of("0123456789") != text.npos) return std::nullopt;
  uint64_t length = UINT64_MAX;
  std::from_chars(text.data(), text.data() + text.size(), length);
  return length;
}

}  // namespace

HttpBody::HttpBody(const HttpHead& head) {
  std::optional<std::string_view> length, coding;
  for (const auto& [name, value] : head.headers) {
    const bool is_length = EqualsIgnoringCase(name, "Content-Length");
    if (!is_length && !EqualsIgnoringCase(name, "Transfer-Encoding")) continue;
    if (std::exchange(is_length ? length : coding, value))
      Refuse(std::string(name) + " is given twice");
  }
  const std::optional<uint64_t> bytes = ParseBodyLength(length.value_or("0"));
  if (length && coding) {
    Refuse("a request cannot have both Content-Length and Transfer-Encoding");
  } else if (!bytes) {
    Refuse("Content-Length is no number");
  } else if (!coding) {
    left_ = *bytes;
    if (left_ > 0) state_ = State::kData;
  } else if (!EqualsIgnoringCase(*coding, "chunked") || head.version == "HTTP/1.0") {
    Refuse("Transfer-Encoding can only be chunked, and needs HTTP/1.1");
  } else {
    chunked_ = true;
    state_ = State::kSizeBegin;
  }
}

void HttpBody::SetLimit(uint32_t max_bytes, std::string_view name) {
  max_bytes_ = max_bytes;
  limit_name_ = name;
  if (!flaw_) CheckLimit();
}

void HttpBody::CheckLimit() {
  if (announced_bytes() <= max_bytes_) return;
  flaw_ = {413, absl::StrCat("the body is too large: ", chunked_ ? "at least " : "",
                             announced_bytes(), " bytes; ", AsAbsl(limit_name_), ": ", max_bytes_)};
}

size_t HttpBody::Read(std::string_view bytes) {
  size_t done = 0;
  while (done < bytes.size() && state_ != State::kComplete && !flaw_) {
    if (state_ == State::kData) {
      done += ReadData(bytes.substr(done));
    } else {
      ReadFraming(bytes[done++]);
    }
  }
  return done;
}

size_t HttpBody::ReadData(std::string_view bytes) {
  const size_t size = std::min<uint64_t>(left_, bytes.size());
  data_.append(bytes.substr(0, size));
  left_ -= size;
  if (left_ == 0) state_ = chunked_ ? State::kAfterData : State::kComplete;
  return size;
}

void HttpBody::ReadFraming(char c) {
  if (++framing_bytes_ > data_.size() + kSpareFramingBytes)
    return Refuse("the chunks are too small, or their extensions and trailers too long");
  if (std::exchange(after_cr_, c == '\r') != (c == '\n'))
    return Refuse("a chunk has a wrong size, or a line that does not end with CRLF");
  if (c == '\r') return;
  if (c == '\n') return EndLine();
  switch (state_) {
    case State::kAfterData:
      return Refuse("a chunk is not as long as its size says");
    case State::kExtension:
    case State::kTrailerValue:
      if (IsHttpControl(c)) Refuse("a chunk's extension or a trailer has a control character");
      return;
    case State::kTrailerBegin:
    case State::kTrailerName:
      if (c == ':' && state_ == State::kTrailerName) {
        state_ = State::kTrailerValue;
        return;
      }
      state_ = State::kTrailerName;
      if (!IsHttpTokenChar(c)) Refuse(kNoTrailer);
      return;
    default:
      return ReadSize(c);
  }
}

void HttpBody::ReadSize(char c) {
  constexpr int kHex = 16;
  uint8_t digit = 0;
  if (state_ != State::kAfterSize && std::from_chars(&c, &c + 1, digit, kHex).ec == std::errc()) {
    state_ = State::kSize;
    left_ = (left_ * kHex) + digit;
    return CheckLimit();
  }
  if (state_ == State::kSizeBegin || (c != ';' && c != ' ' && c != '\t'))
    return Refuse(kNoChunkSize);
  state_ = c == ';' ? State::kExtension : State::kAfterSize;
}

void HttpBody::EndLine() {
  switch (state_) {
    case State::kSizeBegin:
      return Refuse(kNoChunkSize);
    case State::kTrailerName:
      return Refuse(kNoTrailer);
    case State::kAfterData:
      state_ = State::kSizeBegin;
      return;
    case State::kTrailerBegin:
      state_ = State::kComplete;
      return;
    default:  // the line of a size, or a trailer
      state_ = left_ > 0 ? State::kData : State::kTrailerBegin;
  }
}

}  // namespace skein::net
