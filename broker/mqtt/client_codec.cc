#include "broker/mqtt/client_codec.h"

#include "broker/mqtt/properties.h"
#include "broker/mqtt/wire.h"

namespace skein::mqtt {

void EncodeConnect(const Connect& packet, std::string* out) {
  const bool v5 = packet.version == ProtocolVersion::k5;
  std::string body;
  wire::AddBinary(&body, packet.version == ProtocolVersion::k31 ? "MQIsdp" : "MQTT");
  wire::AddByte(&body, static_cast<uint32_t>(packet.version) | (packet.bridge && !v5 ? 0x80 : 0));
  wire::AddByte(&body, (packet.user_name ? 0x80 : 0) | (packet.password ? 0x40 : 0) |
                           (packet.clean_start ? 0x02 : 0));
  wire::AddTwoByte(&body, packet.keep_alive);
  if (v5) {
    Properties properties = packet.properties;
    std::string user(properties.raw);
    if (packet.bridge) {
      AppendUserProperty(kBridgeProperty, "1", &user);
      properties.Mark(PropertyId::kUserProperty);
      properties.raw = user;
    }
    AppendProperties(properties, &body);
  }
  wire::AddBinary(&body, packet.client_id);
  if (packet.user_name) wire::AddBinary(&body, *packet.user_name);
  if (packet.password) wire::AddBinary(&body, *packet.password);
  wire::AddPacket(PacketType::kConnect, 0, body, out);
}

void EncodeSubscribe(const Subscribe& packet, ProtocolVersion version, std::string* out) {
  const bool v5 = version == ProtocolVersion::k5;
  std::string body;
  wire::AddTwoByte(&body, packet.packet_id);
  if (v5) AppendProperties(packet.properties, &body);
  for (const SubscribeEntry& entry : packet.entries) {
    const int options =
        entry.no_local << 2 | entry.retain_as_published << 3 | entry.retain_handling << 4;
    wire::AddBinary(&body, entry.filter);
    wire::AddByte(&body, static_cast<uint32_t>(entry.qos) | (v5 ? options : 0));
  }
  wire::AddPacket(PacketType::kSubscribe, 2, body, out);
}

void EncodeUnsubscribe(const Unsubscribe& packet, ProtocolVersion version, std::string* out) {
  std::string body;
  wire::AddTwoByte(&body, packet.packet_id);
  if (version == ProtocolVersion::k5) AppendProperties(packet.properties, &body);
  for (const std::string_view filter : packet.filters)
    wire::AddBinary(&body, filter);
  wire::AddPacket(PacketType::kUnsubscribe, 2, body, out);
}

void EncodePublish(const Message& message, const PublishShape& shape, std::string* out) {
  const PublishSize size = MeasurePublish(message, shape);
  const size_t begin = out->size();
  out->resize(begin + size.total);
  EncodePublishHead(message, shape, size, out->data() + begin);
  wire::PutBytes(out->data() + begin + size.head, message.payload());
}

void AppendUserProperty(std::string_view key, std::string_view value, std::string* block) {
  wire::AddByte(block, static_cast<uint32_t>(PropertyId::kUserProperty));
  wire::AddBinary(block, key);
  wire::AddBinary(block, value);
}

void AppendOrigin(const Origin& origin, std::string* block) {
  if (!origin.known()) return;
  AppendUserProperty("client_id", origin.client_id, block);
  AppendUserProperty("user_name", origin.user_name, block);
}

Origin TakeOrigin(std::string_view* block) {
  Origin origin;
  std::string_view key;
  const bool whole = NextUserProperty(block, &key, &origin.client_id) &&
                     NextUserProperty(block, &key, &origin.user_name);
  return whole ? origin : Origin();
}

Properties PropertiesOf(const Message& message) {
  Properties properties;
  if (ReadBlock(message.properties(), PropertyPlace::kWill, &properties)) return {};
  return properties;
}

std::optional<Error> DecodeConnack(const Frame& frame, Connack* out) {
  constexpr ReasonCode kByReturnCode[] = {ReasonCode::kSuccess,
                                          ReasonCode::kUnsupportedProtocolVersion,
                                          ReasonCode::kClientIdentifierNotValid,
                                          ReasonCode::kServerUnavailable,
                                          ReasonCode::kBadUserNameOrPassword,
                                          ReasonCode::kNotAuthorized};
  wire::Reader in(frame.body);
  uint8_t flags = 0;
  uint8_t code = 0;
  if (!in.Byte(&flags) || !in.Byte(&code)) return Malformed("CONNACK is too short");
  *out = {(flags & 1) != 0,
          code < std::size(kByReturnCode) ? kByReturnCode[code] : static_cast<ReasonCode>(code)};
  if (in.done()) return std::nullopt;
  return ReadProperties(&in, PropertyPlace::kConnack, &out->properties);
}

std::optional<Error> DecodeReasons(const Frame& frame, ProtocolVersion version, PacketId* id,
                                   std::vector<ReasonCode>* reasons) {
  wire::Reader in(frame.body);
  if (!in.TwoByte(id)) return Malformed("[MQTT-2.2.1-6] no packet identifier");
  if (Properties properties; version == ProtocolVersion::k5) {
    if (const auto error = ReadProperties(&in, PropertyPlace::kAck, &properties)) return error;
  }
  reasons->clear();
  for (uint8_t code = 0; in.Byte(&code);)
    reasons->push_back(static_cast<ReasonCode>(code));
  return std::nullopt;
}

}  // namespace skein::mqtt
