// One MQTT connection as a client has it, without its socket.
//
// Purpose: bytes in, packets to its owner; calls in, bytes out. It keeps no session: both sides of
// a connector leave that to brokers. Thread: pure. Life cycle: Connect() begins a connection, and
// forgets the last one. Errors: failure() says why it is over.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connectors/delivery.h"
#include "broker/mqtt/client_codec.h"

namespace skein::connectors {

class Client {
 public:
  static constexpr TimeMs kConnackMs = 15'000;
  // Whoever has messages to send waits while so much is not written.
  static constexpr size_t kFullOutput = 256u << 10;

  // What the server's CONNACK says.
  struct Terms {
    bool session_present = false;
    // 3.1.1 has no word for it; mosquitto drops what is beyond 20, with a positive answer.
    uint16_t receive_maximum = 20;
    uint32_t maximum_packet_size = mqtt::kMaxPacketBytes;
    Qos maximum_qos = Qos::kExactlyOnce;
    bool retain_available = true;
    uint32_t session_expiry = UINT32_MAX;  // seconds, if it is not what was asked for
  };
  using OnPublish = std::function<void(const mqtt::Publish&)>;
  using OnAck = std::function<void(const mqtt::Ack&)>;
  using OnAnswer = std::function<void(mqtt::ReasonCode)>;

  // on_ack: PUBREL, and the answers to Forward(). largest: packet that is read.
  Client(OnPublish on_publish, OnAck on_ack, uint32_t largest = mqtt::kMaxPacketBytes)
      : on_publish_(std::move(on_publish)), on_ack_(std::move(on_ack)), largest_(largest) {}

  void Connect(const mqtt::Connect& packet, TimeMs now);
  void Disconnect();
  void Receive(std::string_view bytes, TimeMs now);
  // Keep alive, and the time for CONNACK.
  void Tick(TimeMs now);
  // The first reason stays.
  void Fail(Result why);

  // Without `done` a refusal ends the connection.
  PacketId Subscribe(const mqtt::SubscribeEntry& entry, uint32_t identifier = 0,
                     OnAnswer done = nullptr);
  // The answer to that SUBSCRIBE is no longer awaited.
  void Forget(PacketId id) { asked_.erase(id); }
  void Unsubscribe(std::string_view filter);
  // With the caller's packet id. Not on a connection that Publish() is used on.
  void Forward(const mqtt::Message& message, const mqtt::PublishShape& shape);
  // QoS 0 or 1, in order, within the server's Receive Maximum.
  void Publish(mqtt::MessagePtr message, OnAnswer done);
  void Acknowledge(mqtt::PacketType type, PacketId id);
  // A PUBACK of MQTT 5 with the start of `text` as its Reason String, which traces show.
  void AcknowledgeWithText(PacketId id, std::string_view text);
  // Sends PINGREQ, and returns its number on this connection, from 1.
  uint64_t Ping();
  uint64_t next_ping() const { return pings_ + 1; }
  // Then the server has read all that was sent before that PINGREQ.
  bool Answered(uint64_t ping) const { return pongs_ >= ping; }

  bool connected() const { return state_ == State::kConnected; }
  // All that was subscribed and unsubscribed is answered.
  bool settled() const { return connected() && asked_.empty(); }
  bool publishing() const { return !published_.empty(); }
  const Result& failure() const { return failure_; }
  // Of the CONNACK or the DISCONNECT.
  mqtt::ReasonCode refusal() const { return refusal_; }
  const Terms& terms() const { return terms_; }
  mqtt::ProtocolVersion version() const { return version_; }
  // The caller removes what it has written.
  std::string& output() { return output_; }

 private:
  enum class State : uint8_t { kClosed, kConnecting, kConnected };
  struct Asked {
    std::string filter;
    OnAnswer done;
  };
  struct Unsent {
    mqtt::MessagePtr message;
    OnAnswer done;
  };

  std::optional<mqtt::Error> Handle(const mqtt::Frame& frame);
  std::optional<mqtt::Error> HandleConnack(const mqtt::Frame& frame);
  std::optional<mqtt::Error> HandleAck(const mqtt::Frame& frame);
  std::optional<mqtt::Error> HandleReasons(const mqtt::Frame& frame);
  void SendUnsent();
  PacketId NextId();

  const OnPublish on_publish_;
  const OnAck on_ack_;
  const uint32_t largest_;
  State state_ = State::kClosed;
  mqtt::ProtocolVersion version_ = mqtt::ProtocolVersion::k5;
  Terms terms_;
  Result failure_;
  mqtt::ReasonCode refusal_ = mqtt::ReasonCode::kSuccess;
  std::string input_;
  std::string output_;
  mqtt::Publish publish_;  // the packet at hand
  TimeMs keep_alive_ms_ = 0;
  TimeMs heard_at_ = 0;
  TimeMs ticked_at_ = 0;
  TimeMs pinged_at_ = 0;
  uint64_t pings_ = 0;
  uint64_t pongs_ = 0;
  size_t unwritten_ = 0;  // at the last Tick()
  PacketId last_id_ = 0;
  std::map<PacketId, Asked> asked_;
  std::map<PacketId, OnAnswer> published_;
  std::deque<Unsent> unsent_;
};

// Of a PUBLISH that came at `now`. The views are into the packet and *scratch.
mqtt::Message::Init InitOf(const mqtt::Publish& packet, TimeMs now, std::string* scratch);

}  // namespace skein::connectors
