#include "broker/shard/publish/sender.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/mqtt/client_codec.h"
#include "broker/shard/kernel/mount.h"

namespace skein::shard::publish {

using mqtt::PacketType;

namespace {

// Of a packet without flags, which no figure tells apart.
constexpr uint8_t FirstByte(PacketType type) {
  return static_cast<uint8_t>(static_cast<uint8_t>(type) << 4);
}

}  // namespace

void ImageCache::Begin(bool few) {
  few_ = few;
  for (auto& by_version : images_) {
    for (mqtt::PublishImage& image : by_version)
      image.Reset();
  }
}

const mqtt::PublishImage& ImageCache::Get(const mqtt::Message& message,
                                          mqtt::ProtocolVersion version, bool with_id, TimeMs now) {
  const bool v5 = version == mqtt::ProtocolVersion::k5;
  mqtt::PublishImage& image = images_[v5][with_id];
  if (!image.built()) {
    mqtt::PublishShape shape;
    shape.version = version;
    shape.qos = with_id ? Qos::kAtLeastOnce : Qos::kAtMostOnce;
    shape.packet_id = with_id ? 1 : 0;
    if (v5 && message.has_expiry()) shape.expiry_left = message.expiry_left(now);
    image.Build(message, shape, message.payload().size() <= kCopyPayloadBytes);
  }
  return image;
}

// Of every message: in place, and what is needed twice is read once, since a counter might be it.
[[gnu::always_inline]] inline void Sender::CountPublish(Connection& connection,
                                                        const Publish& publish) {
  ShardStats& stats = env_.stats;
  const mqtt::Message& message = *publish.message;
  stats.packets_out.Add(static_cast<uint8_t>(FirstByte(PacketType::kPublish) |
                                             static_cast<uint8_t>(publish.qos) << 1));
  stats.payload_out.Add(message.payload().size());
  ++connection.traffic.messages_out;
  // As the last thing, so that nothing has to be kept for after it.
  if (message.timed() || tracing_.observes_packets()) [[unlikely]]
    ObservePublish(connection, publish);
}

[[gnu::noinline]] void Sender::ObservePublish(const Connection& connection,
                                              const Publish& publish) {
  const mqtt::Message& message = *publish.message;
  if (tracing_.observes_packets())
    tracing_.Meter(&TopicTraffic::sent, message.topic(), message.payload().size());
  TracePublish(connection, publish);
}

[[gnu::noinline]] void Sender::TracePublish(const Connection& connection, const Publish& publish) {
  // What is retained, or sent again, came at another time than it is given to this client.
  if (publish.message->timed() && !publish.retain && !publish.dup) {
    env_.timing.book.Note(Timing::kSentOf + static_cast<uint8_t>(publish.qos),
                          publish.message->received_micros());
  }
  if (!tracing_.on()) return;
  trace::Detail detail;
  detail.qos = publish.qos;
  detail.dup = publish.dup;
  detail.retain = publish.retain;
  detail.packet_id = publish.packet_id;
  tracing_.NoteSent(connection, *publish.message, detail);
}

[[gnu::noinline]] void Sender::AppendLongHead(Connection& connection,
                                              const mqtt::MessagePtr& message,
                                              std::string_view head, size_t payload_bytes) {
  if (!message->has_large_properties() || !connection.v5())
    return connection.out.Append(connections_.chunks, head);
  const std::string_view properties = message->properties();
  const size_t properties_end = head.size() - payload_bytes;
  connection.out.Append(connections_.chunks, head.substr(0, properties_end - properties.size()));
  connection.out.AppendPayload(connections_.chunks, message, properties);
  connection.out.Append(connections_.chunks, head.substr(properties_end));
}

Sender::SendResult Sender::SendImage(Connection& connection, const Publish& publish,
                                     ImageCache* images) {
  const mqtt::Message& message = *publish.message;
  const bool with_id = publish.qos != Qos::kAtMostOnce;
  const mqtt::PublishImage& image = images->Get(message, connection.version, with_id, env_.now);
  const bool copied = message.payload().size() <= kCopyPayloadBytes;
  const size_t total = image.size() + (copied ? 0 : message.payload().size());
  if (total > connection.maximum_packet_size) return SendResult::kTooLarge;
  if (image.size() <= mqtt::OutQueue::kMaxReserve) {
    char* dst = connection.out.Reserve(connections_.chunks, image.size());
    image.CopyTo(dst, publish.dup, publish.qos, publish.retain, publish.packet_id);
  } else {
    std::string head(image.size(), '\0');
    image.CopyTo(head.data(), publish.dup, publish.qos, publish.retain, publish.packet_id);
    AppendLongHead(connection, publish.message, head, copied ? message.payload().size() : 0);
  }
  if (!copied)
    connection.out.AppendPayload(connections_.chunks, publish.message, message.payload());
  CountPublish(connection, publish);
  connections_.MarkDirty(connection);
  return SendResult::kSent;
}

[[gnu::noinline]] Sender::SendResult Sender::SendWithReceipt(Connection& connection,
                                                             const Publish& publish) {
  const mqtt::Message& message = *publish.message;
  const auto* const sent = sessions_[connection.session].outbound().Find(publish.packet_id);
  // QoS 0 has no place in the queue, and is never repeated.
  uint64_t sequence = lent_id_;
  if (sequence == 0) sequence = sent != nullptr ? sent->delivery.sequence : --unqueued_;
  std::string properties;
  // A connector knows its dead letters by their places in the queue.
  const bool by_identity =
      message.has_identity() && !sessions_[connection.session].of_dead_letters();
  const mqtt::Identity named =
      by_identity ? message.identity() : mqtt::Identity{message.received_at(), sequence};
  std::string receipt = absl::StrCat(named.time, " ", named.serial, " ", message.client_hash());
  if (by_identity) receipt += session::kIdentityMark;
  if (message.has_origin()) receipt += session::kOriginMark;
  mqtt::AppendUserProperty(session::kReceiptProperty, receipt, &properties);
  mqtt::AppendOrigin(message.origin(), &properties);
  mqtt::Message::Init init = message.ToInit();
  init.properties = properties.append(message.properties());
  mqtt::PublishShape shape{connection.version, publish.dup, publish.qos, publish.retain,
                           publish.packet_id};
  if (message.has_expiry()) {  // from the time in the receipt, which another clock may have told
    shape.expiry_left = static_cast<uint32_t>(std::clamp<TimeMs>(
        message.expiry_seconds() + ((message.received_at() - named.time) / 1'000), 0,
        mqtt::Message::kNoExpiry - 1));
  }
  std::string packet;
  mqtt::EncodePublish(*mqtt::Message::Make(init), shape, &packet);
  connection.out.Append(connections_.chunks, packet);
  ++connection.traffic.messages_out;
  // Not among the node's messages out: the connector counts it when its target has it.
  TracePublish(connection, publish);
  connections_.MarkDirty(connection);
  return SendResult::kSent;
}

[[gnu::noinline]] Sender::SendResult Sender::SendToCaller(Connection& connection,
                                                          const Publish& publish,
                                                          const mqtt::MessagePtr& own) {
  CallerTransport& caller = connections_.CallerOf(connection);
  if (publish.retain) {  // a message that was retained earlier is never a reply
    caller.DeliverRetained(own);
  } else {
    connections_.waiting_callers.WithParsed(
        publish.message, [&](ParsedMessage* parsed) { caller.Deliver(own->topic(), parsed); });
  }
  env_.stats.bytes_out.Add(own->payload().size());
  connection.traffic.bytes_out += own->payload().size();
  CountPublish(connection, publish);
  connections_.MarkDirty(connection);
  return SendResult::kSent;
}

[[gnu::always_inline]] inline Sender::SendResult Sender::SendEncoded(Connection& connection,
                                                                     const Publish& publish,
                                                                     const mqtt::MessagePtr& own) {
  const mqtt::Message& message = *own;
  mqtt::PublishShape shape;
  shape.version = connection.version;
  shape.dup = publish.dup;
  shape.qos = publish.qos;
  shape.retain = publish.retain;
  shape.packet_id = publish.packet_id;
  if (connection.v5()) {
    if (connection.internal) [[unlikely]]
      return SendWithReceipt(connection, publish);
    if (connection.http) [[unlikely]]
      return SendToCaller(connection, publish, own);
    shape.subscription_identifiers = publish.ids;
    if (message.has_expiry()) shape.expiry_left = message.expiry_left(env_.now);
  }
  mqtt::PublishSize size = MeasurePublish(message, shape);
  if (connection.topic_alias_maximum_out > 0) {
    // Room for an alias property and the longer lengths it may cause: an alias must not make the
    // packet too large.
    constexpr size_t kAliasBytes = 5;
    if (size.total + kAliasBytes <= connection.maximum_packet_size) {
      shape.topic_alias = OutboundAlias(connection, message.topic(), &shape.send_topic);
      if (shape.topic_alias != 0) size = MeasurePublish(message, shape);
    }
  }
  if (size.total > connection.maximum_packet_size) return SendResult::kTooLarge;
  const bool copied = message.payload().size() <= kCopyPayloadBytes;
  if (size.head <= mqtt::OutQueue::kMaxReserve) {
    EncodePublishHead(message, shape, size, connection.out.Reserve(connections_.chunks, size.head));
  } else {
    std::string head(size.head, '\0');
    EncodePublishHead(message, shape, size, head.data());
    AppendLongHead(connection, own, head, 0);
  }
  if (copied) {
    if (!message.payload().empty()) connection.out.Append(connections_.chunks, message.payload());
  } else {
    connection.out.AppendPayload(connections_.chunks, own, message.payload());
  }
  CountPublish(connection, publish);
  connections_.MarkDirty(connection);
  return SendResult::kSent;
}

// Permissions::MayDeliver() has compared the prefix.
[[gnu::noinline]] Sender::SendResult Sender::SendToTenant(Connection& connection,
                                                          const Publish& publish) {
  const std::pair<uint8_t, bool> how{connection.prefix_bytes, bool{connection.mounts_response}};
  if (unmounted_.whole.get() != publish.message.get() || unmounted_.how != how)
    unmounted_ = {publish.message, how, tenants::Unmount(*publish.message, how.first, how.second)};
  const SendResult result = SendEncoded(connection, publish, unmounted_.own);
  if (result != SendResult::kSent) return result;
  const tenants::Seat& seat = env_.tenants[sessions_[connection.session].tenant];
  seat.Count(tenants::kMessagesOut);
  seat.Count(tenants::kBytesOut, publish.message->payload().size());
  return result;
}

Sender::SendResult Sender::SendPublish(Connection& connection, const Publish& publish,
                                       ImageCache* images) {
  if (connection.prefix_bytes != 0) [[unlikely]]
    return SendToTenant(connection, publish);
  const bool plain = publish.ids.empty() && connection.topic_alias_maximum_out == 0;
  if (plain && images != nullptr && images->worth_it() && !connection.http)
    return SendImage(connection, publish, images);
  return SendEncoded(connection, publish, publish.message);
}

uint16_t Sender::OutboundAlias(Connection& connection, std::string_view topic, bool* send_topic) {
  if (connection.aliases == nullptr) connection.aliases = std::make_unique<TopicAliases>();
  auto& known = connection.aliases->outbound;
  const auto found = known.find(AsAbsl(topic));
  if (found != known.end()) {
    *send_topic = false;
    return found->second;
  }
  if (known.size() >= connection.topic_alias_maximum_out) return 0;
  const auto alias = static_cast<uint16_t>(known.size() + 1);
  known.emplace(std::string(topic), alias);
  return alias;
}

void Sender::SendAck(Connection& connection, PacketType type, PacketId id,
                     mqtt::ReasonCode reason) {
  char packet[mqtt::kMaxAckSize];
  const size_t size = mqtt::EncodeAck(type, id, reason, connection.version, packet);
  connection.out.Append(connections_.chunks, std::string_view(packet, size));
  env_.stats.packets_out.Add(FirstByte(type));
  connections_.MarkDirty(connection);
}

void Sender::SendBytes(Connection& connection, std::string_view packet) {
  connection.out.Append(connections_.chunks, packet);
  env_.stats.packets_out.Add(static_cast<uint8_t>(packet[0]));
  connections_.MarkDirty(connection);
}

}  // namespace skein::shard::publish
