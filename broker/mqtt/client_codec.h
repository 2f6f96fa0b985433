// The packets that only a client sends or reads.
//
// Purpose: for connectors, which are clients of this broker and of others. PUBLISH and its
// acknowledgements are read as codec.h says. Encoders append to *out. Thread: pure. Limits: texts
// have at most 65,535 bytes; a CONNECT has no will.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/mqtt/codec.h"
#include "broker/mqtt/encode.h"

namespace skein::mqtt {

void EncodeConnect(const Connect& packet, std::string* out);
void EncodeSubscribe(const Subscribe& packet, ProtocolVersion version, std::string* out);
void EncodeUnsubscribe(const Unsubscribe& packet, ProtocolVersion version, std::string* out);
void EncodePublish(const Message& message, const PublishShape& shape, std::string* out);
inline constexpr std::string_view kPingreqPacket{"\xC0\x00", 2};
inline constexpr std::string_view kDisconnectPacket{"\xE0\x00", 2};

// To a property block.
void AppendUserProperty(std::string_view key, std::string_view value, std::string* block);
// As two user properties; nothing if it is not known.
void AppendOrigin(const Origin& origin, std::string* block);
// Removes those two from the beginning of the block; views into it.
Origin TakeOrigin(std::string_view* block);
// What a message has; views into it.
Properties PropertiesOf(const Message& message);

// A return code of 3.x becomes its reason code, also where 5.0 was asked for.
[[nodiscard]] std::optional<Error> DecodeConnack(const Frame& frame, Connack* out);
// SUBACK and UNSUBACK; the latter has no reasons in 3.x.
[[nodiscard]] std::optional<Error> DecodeReasons(const Frame& frame, ProtocolVersion version,
                                                 PacketId* id, std::vector<ReasonCode>* reasons);

}  // namespace skein::mqtt
