#include "cmd/skeinmq-bench/wire.h"

#include <algorithm>

#include "broker/mqtt/wire.h"

namespace skein::bench {
namespace {

namespace wire = mqtt::wire;

std::string Packet(uint8_t first_byte, std::string_view body) {
  std::string packet(1, static_cast<char>(first_byte));
  wire::AddVarint(&packet, static_cast<uint32_t>(body.size()));
  packet.append(body);
  return packet;
}

// Returns false if the value is cut off, or if no CONNACK has such a property.
bool ReadProperty(uint8_t id, wire::Reader* in, Connack* connack) {
  std::string_view skipped;
  switch (id) {
    case 0x24:
      return in->Byte(&connack->maximum_qos);
    case 0x21:
      return in->TwoByte(&connack->receive_maximum);
    case 0x25:  // retain available
    case 0x28:  // wildcard subscription available
    case 0x29:  // subscription identifiers available
    case 0x2a:  // shared subscription available
      return in->Bytes(1, &skipped);
    case 0x13:  // server keep alive
    case 0x22:  // topic alias maximum
      return in->Bytes(2, &skipped);
    case 0x11:  // session expiry interval
    case 0x27:  // maximum packet size
      return in->Bytes(4, &skipped);
    case 0x12:  // assigned client identifier
    case 0x15:  // authentication method
    case 0x16:  // authentication data
    case 0x1a:  // response information
    case 0x1c:  // server reference
    case 0x1f:  // reason string
      return in->Binary(&skipped);
    case 0x26:  // user property
      return in->Binary(&skipped) && in->Binary(&skipped);
    default:
      return false;
  }
}

bool ReadProperties(Version version, wire::Reader* in, std::string_view* block) {
  uint32_t length = 0;
  return version != Version::kV5 || (in->Varint(&length) && in->Bytes(length, block));
}

}  // namespace

std::string EncodeConnect(Version version, std::string_view client_id, uint16_t keep_alive_s,
                          bool durable, std::string_view password) {
  constexpr std::string_view kExpiryOfAMinute("\x11\x00\x00\x00\x3c", 5);
  std::string body;
  wire::AddBinary(&body, "MQTT");
  body.push_back(static_cast<char>(version));
  const int clean = durable && version == Version::kV311 ? 0x00 : 0x02;
  body.push_back(static_cast<char>(clean | (password.empty() ? 0x00 : 0xc0)));
  wire::AddTwoByte(&body, keep_alive_s);
  if (version == Version::kV5) {
    const std::string_view properties = durable ? kExpiryOfAMinute : "";
    wire::AddVarint(&body, static_cast<uint32_t>(properties.size()));
    body.append(properties);
  }
  wire::AddBinary(&body, client_id);
  if (!password.empty()) {
    wire::AddBinary(&body, client_id);
    wire::AddBinary(&body, password);
  }
  return Packet(kConnect << 4, body);
}

std::string EncodeSubscribe(Version version, uint16_t packet_id, std::string_view filter,
                            uint8_t qos) {
  std::string body;
  wire::AddTwoByte(&body, packet_id);
  if (version == Version::kV5) wire::AddVarint(&body, 0);
  wire::AddBinary(&body, filter);
  body.push_back(static_cast<char>(qos));
  return Packet(kSubscribe << 4 | 0x02, body);
}

void AppendAck(std::string& out, PacketType type, uint16_t packet_id) {
  const uint8_t flags = type == kPubrel ? 0x02 : 0x00;
  const char packet[4] = {static_cast<char>(type << 4 | flags), 2,
                          static_cast<char>(packet_id >> 8), static_cast<char>(packet_id & 0xff)};
  out.append(packet, sizeof packet);
}

PublishImage::PublishImage(Version version, std::string_view topic, uint8_t qos,
                           size_t payload_bytes)
    : has_id_(qos > 0) {
  std::string body;
  wire::AddBinary(&body, topic);
  const size_t id_in_body = body.size();
  if (has_id_) wire::AddTwoByte(&body, 0);
  if (version == Version::kV5) wire::AddVarint(&body, 0);
  const size_t payload_in_body = body.size();
  body.append(std::max(payload_bytes, kStampBytes), 'x');
  bytes_ = Packet(static_cast<uint8_t>(kPublish << 4 | qos << 1), body);
  const size_t header = bytes_.size() - body.size();
  id_offset_ = header + id_in_body;
  payload_offset_ = header + payload_in_body;
}

std::optional<uint32_t> ReadVarint(std::string_view bytes, size_t& at, bool& malformed) {
  uint32_t value = 0;
  for (unsigned digit = 0; digit < 4; ++digit) {
    if (at + digit >= bytes.size()) return std::nullopt;
    const auto byte = static_cast<uint8_t>(bytes[at + digit]);
    value |= static_cast<uint32_t>(byte & 0x7f) << (7 * digit);
    if ((byte & 0x80) == 0) {
      at += digit + 1;
      return value;
    }
  }
  malformed = true;
  return std::nullopt;
}

std::optional<Connack> DecodeConnack(Version version, std::string_view body) {
  wire::Reader in(body);
  Connack connack;
  uint8_t flags = 0;
  std::string_view block;
  if (!in.Byte(&flags) || !in.Byte(&connack.reason) || !ReadProperties(version, &in, &block))
    return std::nullopt;
  wire::Reader properties(block);
  for (uint8_t id = 0; properties.Byte(&id);) {
    if (!ReadProperty(id, &properties, &connack)) return std::nullopt;
  }
  return connack;
}

std::optional<Suback> DecodeSuback(Version version, std::string_view body) {
  wire::Reader in(body);
  Suback suback;
  std::string_view block;
  const bool whole = in.TwoByte(&suback.packet_id) && ReadProperties(version, &in, &block) &&
                     in.Byte(&suback.code) && in.done();
  return whole ? std::optional(suback) : std::nullopt;
}

}  // namespace skein::bench
