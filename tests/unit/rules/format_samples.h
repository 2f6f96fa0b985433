// Formats for the unit tests and the fuzz targets, and what must hold for every payload.
#pragma once

#include <string>
#include <string_view>

#include "broker/base/json_reader.h"
#include "broker/mqtt/utf8.h"
#include "broker/rules/formats/formats.h"

namespace skein::rules {

inline constexpr const char* kSchemaOfAllTypes = R"(
  syntax = "proto3";
  enum Mode { OFF = 0; ON = 1; }
  message All {
    int32 i32 = 1; sint32 s32 = 2; sint64 s64 = 3; uint32 u32 = 4; uint64 u64 = 5;
    sfixed32 f32 = 6; fixed64 f64 = 7; float single = 8; double twice = 9; bool flag = 10;
    string text = 11; bytes data = 12; Mode mode = 13; optional int64 maybe = 14;
    repeated sint32 list = 15; repeated All children = 16; All child = 17;
    map<int32, string> names = 18; map<string, All> members = 19;
    oneof choice { int32 number = 20; All nested = 21; }
  })";

inline Format FormatOfType(FormatType type) {
  return Format({"f", {"#"}, type, kSchemaOfAllTypes});
}

// Either a fault with a reason, or one JSON value; and never more work than the limit allows.
inline bool IsSoundResult(const Format& format, std::string_view payload) {
  constexpr size_t kLimit = 4'096;
  const Decoded decoded = format.Decode("spBv1.0/g/DDATA/n/d", payload, kLimit);
  if (!decoded.status.ok())
    return decoded.json.empty() && mqtt::IsUtf8(std::string(decoded.status.message()));
  return IsJson(decoded.json) && decoded.json.size() <= decoded.cost &&
         decoded.cost <= kJsonBytesPerByte * kLimit;
}

}  // namespace skein::rules
