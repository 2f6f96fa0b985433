// A Protobuf message as JSON, by its descriptor (docs/payload-formats.md).
//
// Purpose: reads as libprotobuf does, except that a known field with another wire type is a fault.
// Thread: pure. Limits: those of Decoding.
#pragma once

#include <string_view>

#include "broker/rules/formats/decoding.h"

namespace google::protobuf {
class Descriptor;
}  // namespace google::protobuf

namespace skein::rules {

void DecodeProtobuf(const google::protobuf::Descriptor& type, std::string_view payload,
                    Decoding* out);

}  // namespace skein::rules
