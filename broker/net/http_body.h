// The body of an HTTP/1 request, with a Content-Length or in chunks (RFC 9112 6 and 7.1).
//
// Purpose: every HTTP port finds the end of a request here. Invariant: the result does not depend
// on how the bytes are cut, and a flaw is found at its first byte. Framing that a proxy could read
// in another way is refused. Chunk extensions and trailers are checked and dropped. Thread: pure.
// Limits: that of SetLimit(); the framing may exceed the data by kSpareFramingBytes. Errors:
// flaw(), after which the connection must end. Debian 12 has no llhttp, and its http-parser is no
// longer maintained.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/net/http_head.h"

namespace skein::net {

class HttpBody {
 public:
  static constexpr size_t kSpareFramingBytes = 64 << 10;

  struct Flaw {
    int status = 400;  // or 413
    std::string why;
  };

  // An empty body.
  HttpBody() = default;
  explicit HttpBody(const HttpHead& head);

  // Call before Read(). name: of the limit, for a flaw; in static storage.
  void SetLimit(uint32_t max_bytes, std::string_view name);
  // Returns how many bytes belong to the body. The others begin the next request.
  size_t Read(std::string_view bytes);

  bool complete() const { return state_ == State::kComplete && !flaw_; }
  const std::optional<Flaw>& flaw() const { return flaw_; }
  size_t received_bytes() const { return data_.size(); }
  // Also those that are still to come: of the whole body, or of the current chunk.
  uint64_t announced_bytes() const { return data_.size() + left_; }
  std::string Take() { return std::exchange(data_, {}); }

 private:
  enum class State : uint8_t {
    kSizeBegin,
    kSize,
    kAfterSize,
    kExtension,
    kData,
    kAfterData,
    kTrailerBegin,
    kTrailerName,
    kTrailerValue,
    kComplete,
  };

  size_t ReadData(std::string_view bytes);
  void ReadFraming(char c);
  void ReadSize(char c);
  void EndLine();
  void CheckLimit();
  void Refuse(std::string_view why) { flaw_ = {.why = std::string(why)}; }

  std::string data_;
  std::optional<Flaw> flaw_;
  std::string_view limit_name_;
  uint64_t left_ = 0;  // of the body or the chunk
  size_t framing_bytes_ = 0;
  uint32_t max_bytes_ = 0;
  State state_ = State::kComplete;
  bool chunked_ = false;
  bool after_cr_ = false;
};

}  // namespace skein::net
