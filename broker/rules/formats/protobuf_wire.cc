#include "broker/rules/formats/protobuf_wire.h"

#include "broker/base/varint.h"

namespace skein::rules {
namespace {

uint64_t TakeWireVarint(std::string_view* rest, Decoding* out) {
  VarintReader reader(*rest);
  const uint64_t value = reader.Varint();
  if (reader.ok()) {
    *rest = reader.rest();
  } else {
    out->Fail(*rest, "a number does not end");
  }
  return value;
}

}  // namespace

WireField TakeWireValue(WireType type, std::string_view* rest, Decoding* out) {
  WireField value{.type = type};
  const std::string_view before = *rest;
  if (type == WireType::kSized) {
    const uint64_t size = TakeWireVarint(rest, out);
    value.bytes = out->Take(rest, size);
    return value;
  }
  value.bits = type == WireType::kVarint
                   ? TakeWireVarint(rest, out)
                   : out->TakeLittleEndian(rest, type == WireType::kFixed32 ? 4 : 8);
  value.bytes = before.substr(0, before.size() - rest->size());
  return value;
}

void ReadWireFields(std::string_view message, WireFields* fields, Decoding* out) {
  while (!message.empty() && out->ok()) {
    const std::string_view at = message;
    const uint64_t tag = TakeWireVarint(&message, out);
    const auto type = static_cast<WireType>(tag & 7U);
    const auto number = static_cast<uint32_t>(tag >> 3U);
    if (number == 0 || tag > UINT32_MAX || (type > WireType::kSized && type != WireType::kFixed32))
      return out->Fail(at, "this byte begins no field");
    fields->push_back(TakeWireValue(type, &message, out));
    fields->back().number = number;
  }
}

}  // namespace skein::rules
