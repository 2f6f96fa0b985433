// The decoders of the formats that need no schema (docs/payload-formats.md).
//
// Purpose: each writes its whole payload as one JSON value. Thread: pure. Limits: those of
// Decoding; a declared length allocates nothing.
#pragma once

#include <string_view>

#include "broker/rules/formats/decoding.h"

namespace skein::rules {

// RFC 8949.
void DecodeCbor(std::string_view payload, Decoding* out);
void DecodeMsgpack(std::string_view payload, Decoding* out);

// Sparkplug B 3.0. It keeps no state, so a metric that has only an alias has no name, and an
// integer without a type is signed.
void DecodeSparkplug(std::string_view topic, std::string_view payload, Decoding* out);
// A host application's state is no Protobuf.
bool IsSparkplugState(std::string_view topic);

}  // namespace skein::rules
