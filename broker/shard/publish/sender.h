// Writes packets to connections.
//
// Purpose: the last step of every message: encode into the connection's corked output. A message
// that goes to many is encoded once for each (version, QoS > 0) and copied; a large payload is
// referenced, not copied. Thread: confined to the shard. Limits: Limits::max_output_bytes for
// PUBLISH; replies always go out, the shard stops reading from who does not read them.
#pragma once

#include <string_view>

#include "broker/mqtt/encode.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::publish {

// Wire images of the message that is being fanned out.
class ImageCache {
 public:
  // Starts with a new message; images are made at their first use. few: so few receivers that an
  // image does not pay.
  void Begin(bool few);
  const mqtt::PublishImage& Get(const mqtt::Message& message, mqtt::ProtocolVersion version,
                                bool with_id, TimeMs now);
  bool worth_it() const { return !few_; }

 private:
  mqtt::PublishImage images_[2][2];
  bool few_ = true;
};

// Payloads above this many bytes are referenced in the output, not copied.
inline constexpr size_t kCopyPayloadBytes = 2048;

class Sender : private Uses<Env, ConnectionTable, SessionTable, Tracing> {
 public:
  explicit Sender(Uses uses) : Uses(uses) {}

  enum class SendResult : uint8_t { kSent, kTooLarge };

  // Sends a PUBLISH. images may be null. kTooLarge: over the client's Maximum Packet Size, nothing
  // was sent [MQTT-3.1.2-25].
  struct Publish {
    const mqtt::MessagePtr& message;
    Qos qos;
    bool retain;
    bool dup;
    PacketId packet_id;
    std::span<const uint32_t> ids;
  };
  SendResult SendPublish(Connection& connection, const Publish& publish, ImageCache* images);
  // The job has no sequence in this session, so `id` names it in a connector's receipt.
  void SendLentJob(Connection& connection, const Publish& publish, uint64_t id) {
    lent_id_ = id;
    SendPublish(connection, publish, nullptr);
    lent_id_ = 0;
  }

  void SendAck(Connection& connection, mqtt::PacketType type, PacketId id, mqtt::ReasonCode reason);
  void SendBytes(Connection& connection, std::string_view packet);

 private:
  // Large properties are referenced, and not copied. `head` ends with so many bytes of the payload.
  void AppendLongHead(Connection& connection, const mqtt::MessagePtr& message,
                      std::string_view head, size_t payload_bytes);
  SendResult SendImage(Connection& connection, const Publish& publish, ImageCache* images);
  SendResult SendToTenant(Connection& connection, const Publish& publish);
  // Sends `own` in place of publish.message, which metrics and traces name.
  SendResult SendEncoded(Connection& connection, const Publish& publish,
                         const mqtt::MessagePtr& own);
  SendResult SendWithReceipt(Connection& connection, const Publish& publish);
  SendResult SendToCaller(Connection& connection, const Publish& publish,
                          const mqtt::MessagePtr& own);
  // Decides about an outbound alias: returns it, and whether the topic must be sent with it.
  uint16_t OutboundAlias(Connection& connection, std::string_view topic, bool* send_topic);
  void CountPublish(Connection& connection, const Publish& publish);
  // Not inlined, since most messages are not timed, traced or metered.
  void ObservePublish(const Connection& connection, const Publish& publish);
  void TracePublish(const Connection& connection, const Publish& publish);

  uint64_t unqueued_ = 0;  // counts down, see SendWithReceipt()
  uint64_t lent_id_ = 0;   // during SendLentJob()
  // The last message for a tenant, so that a fan-out removes its prefix once.
  struct Unmounted {
    mqtt::MessagePtr whole;
    std::pair<uint8_t, bool> how;  // Connection::prefix_bytes and mounts_response
    mqtt::MessagePtr own;
  };
  Unmounted unmounted_;
};

}  // namespace skein::shard::publish
