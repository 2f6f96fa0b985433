// An MQTT 5 client of the harness that publishes to streams or reads them.
//
// Purpose: notes each message with its stream properties. It never runs the node, so both scripted
// tests and the simulator use it. Thread: confined to the test.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/mqtt/codec.h"
#include "tests/support/client_packets.h"
#include "tests/support/server_packets.h"
#include "tests/unit/shard/harness.h"

namespace skein::shard {

class StreamClient {
 public:
  struct Options {
    std::string id;
    bool durable = false;
    uint16_t window = 10;
    std::optional<std::string> user = {};
  };
  struct Message {
    std::string topic;
    std::string payload;
    uint64_t sequence = 0;
    std::string time = {};
    std::string missed = {};
    bool dup = false;
  };

  StreamClient(Node* node, Options options) : node_(*node), options_(std::move(options)) {}

  void Connect(ShardId at) {
    const std::string properties =
        testing_support::PropertyBlock()
            .FourByte(mqtt::PropertyId::kSessionExpiryInterval, options_.durable ? UINT32_MAX : 0)
            .TwoByte(mqtt::PropertyId::kReceiveMaximum, options_.window)
            .bytes();
    link_ = node_.Open(at);
    Send(testing_support::EncodeConnect({.clean_start = !options_.durable,
                                         .keep_alive = 0,
                                         .client_id = options_.id,
                                         .user_name = options_.user,
                                         .properties = properties}));
  }
  // What it has not read is lost.
  void Drop() {
    if (link_ >= 0) node_.Drop(std::exchange(link_, -1));
    accepted_ = false;
    unread_.clear();
  }
  // offset: for the user property; empty: none.
  void Subscribe(const std::string& filter, const std::string& offset = {}) {
    testing_support::PropertyBlock properties;
    if (!offset.empty()) properties.User("stream-offset", offset);
    suback_.reset();
    Send(testing_support::EncodeSubscribe(mqtt::ProtocolVersion::k5, 1,
                                          {{filter, Qos::kExactlyOnce}}, properties.bytes()));
  }
  void Send(const std::string& bytes) { node_.Feed(link_, bytes); }

  // Reads and acknowledges what has arrived. Returns false if nothing has.
  bool Read() {
    if (link_ < 0) return false;
    if (node_.link(link_).closed()) Drop();
    if (link_ < 0 || node_.link(link_).output.empty()) return false;
    unread_ += std::exchange(node_.link(link_).output, {});
    std::string_view rest = unread_;
    while (mqtt::NextFrame(rest, UINT32_MAX).status != mqtt::FrameStatus::kNeedMore)
      OnPacket(testing_support::TakeServerPacket(&rest, mqtt::ProtocolVersion::k5).value());
    unread_.erase(0, unread_.size() - rest.size());
    return true;
  }

  const Options& options() const { return options_; }
  bool open() const { return link_ >= 0; }
  bool accepted() const { return accepted_; }
  const std::optional<testing_support::ServerPacket>& suback() const { return suback_; }
  // Both return what has come since the last call.
  std::vector<Message> TakeMessages() { return std::exchange(messages_, {}); }
  std::vector<testing_support::ServerPacket> TakePubacks() { return std::exchange(pubacks_, {}); }

 private:
  void OnPacket(const testing_support::ServerPacket& packet) {
    if (packet.type == mqtt::PacketType::kConnack) accepted_ = packet.reason == 0;
    if (packet.type == mqtt::PacketType::kSuback) suback_ = packet;
    if (packet.type == mqtt::PacketType::kPuback) pubacks_.push_back(packet);
    if (packet.type != mqtt::PacketType::kPublish) return;
    Message message{.topic = packet.topic, .payload = packet.payload, .dup = packet.dup};
    for (const testing_support::ServerProperty& property : packet.properties) {
      if (property.text == "stream-sequence") message.sequence = std::stoull(property.value);
      if (property.text == "stream-time") message.time = property.value;
      if (property.text == "stream-missed") message.missed = property.value;
    }
    messages_.push_back(std::move(message));
    if (packet.qos != Qos::kAtMostOnce)
      Send(testing_support::EncodeClientAck(mqtt::PacketType::kPuback, packet.packet_id));
  }

  Node& node_;
  const Options options_;
  int link_ = -1;
  bool accepted_ = false;
  std::string unread_;
  std::optional<testing_support::ServerPacket> suback_;
  std::vector<Message> messages_;
  std::vector<testing_support::ServerPacket> pubacks_;
};

}  // namespace skein::shard
