// One payload on its way to JSON text.
//
// Purpose: what all decoders share: the output, its bounds, and the first fault. After a fault
// every method does nothing, so a decoder tests ok() only in its loops. Thread: one. Limits:
// `max_cost` and kMaxJsonDepth, which also bounds a decoder's recursion. Errors: no text has a
// value of the payload.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace skein::rules {

// The Protobuf fields of a payload that its schema lacks.
struct UnknownFields {
  size_t count = 0;
  std::string example = {};  // "field 7 of Reading"
};

struct Decoded {
  absl::Status status = {};
  std::string json = {};  // empty after a fault
  UnknownFields unknown = {};
  size_t cost = 0;  // the bytes of JSON, and the steps that wrote none; also after a fault
};

class Decoding {
 public:
  Decoding(std::string_view payload, size_t max_cost) : payload_(payload), max_cost_(max_cost) {}

  bool ok() const { return result_.status.ok(); }
  // at: a view into the payload that begins at the fault.
  void Fail(std::string_view at, std::string_view cause);
  // Like Fail(), but the payload may be valid. The error is OUT_OF_RANGE.
  void GiveUp(std::string_view cause);
  // For work that writes nothing.
  void Spend(size_t steps);
  void NoteUnknown(uint32_t number, std::string_view message);
  Decoded Finish() &&;

  // These remove bytes from the front of `*rest`, which is a view into the payload.
  std::string_view Take(std::string_view* rest, uint64_t size);
  uint64_t TakeBigEndian(std::string_view* rest, size_t size);
  uint64_t TakeLittleEndian(std::string_view* rest, size_t size);

  // Commas are added where they belong.
  void Open(char bracket);
  void Close(char bracket);
  void Key(std::string_view name);
  // Makes the last value a key. at: see Fail().
  void MakeKey(std::string_view at);
  void Literal(std::string_view json);
  void Null() { Literal("null"); }
  void Bool(bool value) { Literal(value ? "true" : "false"); }
  void Unsigned(uint64_t value);
  // Extends the sign of the lowest `size` bytes.
  void Signed(uint64_t bits, size_t size);
  // The shortest digits that give the value, never as an integer. NaN and infinity become null.
  void Float(float value);
  void Double(double value);
  // A character that is not UTF-8 becomes U+FFFD.
  void Text(std::string_view text);
  void Bytes(std::string_view bytes);

 private:
  template <typename Fraction>
  void WriteFraction(Fraction value);
  void BeginValue();
  void Append(std::string_view text);

  const std::string_view payload_;
  const size_t max_cost_;
  Decoded result_;
  size_t depth_ = 0;
  size_t value_at_ = 0;  // where the last value begins in the JSON
};

}  // namespace skein::rules
