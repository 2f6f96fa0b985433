// The fields of a Protobuf message, without a schema.
//
// Purpose: for the decoders of Protobuf and Sparkplug. Nothing is copied, so memory grows with the
// payload alone, and a fault has an offset (docs/adr/0074). Thread: pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/rules/formats/decoding.h"

namespace skein::rules {

enum class WireType : uint8_t { kVarint = 0, kFixed64 = 1, kSized = 2, kFixed32 = 5 };

// The default is the zero value of every type.
struct WireField {
  uint32_t number = 0;
  WireType type = WireType::kVarint;
  uint64_t bits = 0;            // unless it is kSized
  std::string_view bytes = {};  // of the value, as a view into the payload
};
using WireFields = std::vector<WireField>;

// Removes a value without a tag from the front of `*rest`.
WireField TakeWireValue(WireType type, std::string_view* rest, Decoding* out);
// Appends the fields of `message` to `*fields`.
void ReadWireFields(std::string_view message, WireFields* fields, Decoding* out);

}  // namespace skein::rules
