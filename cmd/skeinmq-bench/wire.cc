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
    case 0x13:
      return in->TwoByte(&connack->server_keep_alive_s);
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

std::string_view BytesOf(const Stamp& stamp) {
  return {reinterpret_cast<const char*>(&stamp), sizeof stamp};
}

}  // namespace

std::string EncodeConnect(Version version, const Login& login) {
  const bool has_will = !login.will_topic.empty();
  const bool has_password = !login.password.empty();
  const bool has_user = has_password || !login.username.empty();
  std::string body;
  wire::AddBinary(&body, "MQTT");
  body.push_back(static_cast<char>(version));
  body.push_back(static_cast<char>((login.clean ? 0x02 : 0) | (has_will ? 0x2c : 0) |
                                   (has_password ? 0x40 : 0) | (has_user ? 0x80 : 0)));
  wire::AddTwoByte(&body, login.keep_alive_s);
  if (version == Version::kV5) {
    std::string properties;
    if (login.session_expiry_s > 0) {
      properties.push_back(0x11);
      wire::AddFourByte(&properties, login.session_expiry_s);
    }
    wire::AddVarint(&body, static_cast<uint32_t>(properties.size()));
    body.append(properties);
  }
  wire::AddBinary(&body, login.client_id);
  if (has_will) {
    if (version == Version::kV5) wire::AddVarint(&body, 0);
    wire::AddBinary(&body, login.will_topic);
    wire::AddBinary(&body, BytesOf(login.will));
  }
  if (has_user) wire::AddBinary(&body, login.username.empty() ? login.client_id : login.username);
  if (has_password) wire::AddBinary(&body, login.password);
  return Packet(kConnect << 4, body);
}

std::string EncodeConnect(Version version, std::string_view client_id, uint16_t keep_alive_s,
                          bool durable, std::string_view password) {
  return EncodeConnect(version, {.client_id = std::string(client_id),
                                 .password = password,
                                 .clean = !durable || version == Version::kV5,
                                 .session_expiry_s = durable ? 60u : 0u,
                                 .keep_alive_s = keep_alive_s});
}

std::string EncodeSubscribe(Version version, uint16_t packet_id, std::string_view filter,
                            uint8_t qos) {
  const std::string filters[] = {std::string(filter)};
  return EncodeSubscribe(version, packet_id, filters, qos);
}

std::string EncodeSubscribe(Version version, uint16_t packet_id,
                            std::span<const std::string> filters, uint8_t qos) {
  std::string body;
  wire::AddTwoByte(&body, packet_id);
  if (version == Version::kV5) wire::AddVarint(&body, 0);
  for (const std::string& filter : filters) {
    wire::AddBinary(&body, filter);
    body.push_back(static_cast<char>(qos));
  }
  return Packet(kSubscribe << 4 | 0x02, body);
}

std::string EncodePublish(Version version, const Publication& message, uint16_t packet_id,
                          bool dup) {
  std::string body;
  wire::AddBinary(&body, message.topic);
  wire::AddTwoByte(&body, packet_id);
  if (version == Version::kV5) wire::AddVarint(&body, 0);
  body.append(message.text);
  if (message.text.empty() && message.payload_bytes > 0)
    body.append(BytesOf(message.stamp)).append(message.payload_bytes - kStampBytes, 'x');
  return Packet(kPublish << 4 | (dup ? 0x08 : 0) | 0x02 | (message.retain ? 0x01 : 0), body);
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
  connack.session_present = (flags & 0x01) != 0;
  wire::Reader properties(block);
  for (uint8_t id = 0; properties.Byte(&id);) {
    if (!ReadProperty(id, &properties, &connack)) return std::nullopt;
  }
  return connack;
}

std::optional<Suback> DecodeSuback(Version version, std::string_view body, size_t filters) {
  wire::Reader in(body);
  Suback suback;
  std::string_view block;
  std::string_view codes;
  const bool whole = in.TwoByte(&suback.packet_id) && ReadProperties(version, &in, &block) &&
                     in.Bytes(filters, &codes) && in.done();
  for (const char code : codes)
    suback.code = std::max(suback.code, static_cast<uint8_t>(code));
  return whole ? std::optional(suback) : std::nullopt;
}

}  // namespace skein::bench
