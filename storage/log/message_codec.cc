// Field by field.
#include "storage/log/message_codec.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "skein/storage/v1/record.pb.h"

namespace skein::storage {
namespace {

mqtt::Message::Init InitOf(const v1::Message& message) {
  mqtt::Message::Init init;
  init.topic = message.topic();
  init.properties = message.properties();
  init.payload = message.payload();
  init.qos = static_cast<Qos>(message.qos());
  init.retain = message.retain();
  if (message.has_expiry_seconds()) init.expiry_seconds = message.expiry_seconds();
  init.received_at = message.received_at_ms();
  init.from_broker = message.from_broker();
  init.client_hash = message.client_hash();
  return init;
}

// A record that was damaged so that a name is too long has no origin.
mqtt::Origin OriginOf(const v1::Message& message) {
  if (std::max(message.client_id().size(), message.user_name().size()) > UINT16_MAX) return {};
  return {message.client_id(), message.user_name()};
}

mqtt::Identity IdentityOf(const v1::Message& message) {
  return {message.identity_time_ms(), message.identity_serial()};
}

void EncodeFields(const mqtt::Message& message, std::string_view properties, v1::Message* out) {
  out->Clear();
  out->set_topic(message.topic().data(), message.topic().size());
  if (message.has_properties_or_origin()) {
    out->set_properties(properties.data(), properties.size());
    if (const mqtt::Origin origin = message.origin(); origin.known()) {
      out->set_client_id(origin.client_id.data(), origin.client_id.size());
      out->set_user_name(origin.user_name.data(), origin.user_name.size());
    }
  }
  out->set_qos(static_cast<uint32_t>(message.qos()));
  out->set_retain(message.retain());
  if (message.has_expiry()) out->set_expiry_seconds(message.expiry_seconds());
  out->set_received_at_ms(message.received_at());
  out->set_from_broker(message.from_broker());
  out->set_client_hash(message.client_hash());
  if (message.has_identity()) {
    out->set_identity_time_ms(message.identity().time);
    out->set_identity_serial(message.identity().serial);
  }
}

}  // namespace

void EncodeHead(const mqtt::Message& message, v1::Message* out) {
  if (!message.has_large_properties()) return EncodeFields(message, message.properties(), out);
  EncodeFields(message, "", out);
  out->set_large_properties(static_cast<uint32_t>(message.properties().size()));
}

void EncodeMessage(const mqtt::Message& message, v1::Message* out) {
  EncodeFields(message, message.properties(), out);
  out->set_payload(message.payload().data(), message.payload().size());
}

mqtt::MessagePtr DecodeMessage(const v1::Message& message) {
  if (message.client_id().empty() && message.identity_serial() == 0)
    return mqtt::Message::Make(InitOf(message));
  return mqtt::Message::Make(InitOf(message), OriginOf(message), nullptr, IdentityOf(message));
}

mqtt::MessagePtr DecodeHead(const v1::Message& head, LargePayloadPtr payload) {
  mqtt::Message::Init init = InitOf(head);
  init.payload = payload->bytes();
  if (head.large_properties() != 0) {
    init.properties = init.payload.substr(0, head.large_properties());
    init.payload.remove_prefix(init.properties.size());
  }
  return mqtt::Message::Make(init, OriginOf(head), std::move(payload), IdentityOf(head));
}

void EncodePayloadId(const PayloadId& id, v1::PayloadId* out) {
  out->set_digest(id.digest.data(), id.digest.size());
  out->set_size(id.size);
}

std::optional<PayloadId> DecodePayloadId(const v1::PayloadId& id) {
  PayloadId decoded;
  if (id.digest().size() != decoded.digest.size() || id.size() < mqtt::Message::kLargePayloadBytes)
    return std::nullopt;
  std::copy(id.digest().begin(), id.digest().end(), decoded.digest.begin());
  decoded.size = id.size();
  return decoded;
}

}  // namespace skein::storage
