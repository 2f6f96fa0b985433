// One HTTP request as the packets of an MQTT 5 client that has logged in.
//
// Purpose: subscribes to what the request waits for, publishes its messages one after the other,
// and picks the response from what the broker sends. Or it reads a retained message. Owner:
// Gateway. Thread: pure. Limits: KeptFilters::kMost subscriptions of a connection.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "broker/mqtt/codec.h"
#include "broker/server/http_listener/publish_call.h"
#include "broker/shard/kernel/caller_transport.h"

namespace skein::http {

using shard::ParsedMessage;

// The subscriptions of earlier requests stay, since each new one changes the routes of all nodes.
class KeptFilters {
 public:
  static constexpr size_t kMost = 16;

  // Appends UNSUBSCRIBE for the filter that has to give way, if there is one.
  void Use(const std::string& filter, std::string* packets);

 private:
  std::vector<std::string> filters_;  // the least recently used first
};

class Exchange {
 public:
  // Appends its packets to `packets`, which outlives it.
  Exchange(Route route, PublishCall call, KeptFilters* kept, std::string* packets);

  // These return the response, once it is known.
  std::optional<Response> OnPacket(const mqtt::Frame& frame);
  std::optional<Response> OnMessage(std::string_view topic, ParsedMessage* parsed);
  std::optional<Response> OnReadEnded();
  Response OnTimeout() const;

  // See shard::CallerTransport.
  std::vector<shard::ReplyKey> KeysFor(size_t entry) const;
  void OnRetained(const mqtt::MessagePtr& message);

  // Of the messages that it holds.
  size_t bytes() const;
  size_t acknowledged() const { return reasons_.size(); }
  // The broker has answered all packets, so the next request can use the same client.
  bool settled() const { return awaited_ == Awaited::kNothing; }

 private:
  enum class Awaited : uint8_t { kNothing, kSuback, kAcknowledgement, kEndOfRead };

  bool reads() const { return !call_.read_topic.empty(); }
  const Publication& request() const { return call_.messages.front(); }
  void Subscribe(KeptFilters* kept);
  void BeginRead();
  void PublishNext();
  std::optional<Response> OnSuback(const mqtt::Frame& frame);
  std::optional<Response> OnSubackOfRead(mqtt::ReasonCode reason);
  std::optional<Response> OnAcknowledged(mqtt::ReasonCode reason);
  std::optional<Response> OnReceipt(ParsedMessage* receipt);

  const Route route_;
  PublishCall call_;
  std::string& packets_;
  std::vector<mqtt::ReasonCode> reasons_;  // of the messages that are acknowledged
  std::optional<Response> early_;  // the answer has overtaken the PUBACK, or the SUBACK of a read
  mqtt::MessagePtr retained_;
  mqtt::ReasonCode qos0_reason_ = mqtt::ReasonCode::kSuccess;
  std::string cause_;  // see Publication
  Awaited awaited_ = Awaited::kNothing;
  bool device_has_it_ = false;
};

}  // namespace skein::http
