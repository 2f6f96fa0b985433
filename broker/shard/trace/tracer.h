// What one shard tells the traces that are on.
//
// Purpose: decides which traces want a step, makes the event, and gives it to the sink. While no
// trace is on, all that a step costs is the question on(), one pointer that is null. Owner: the
// shard's state. Thread: the shard's; the sink sees to its own. Limits: those of the sink. A trace
// ends by itself: the shard forgets its targets when the last one's time is over.
//
// A trace of a client follows what concerns the client, and every message that it published, to
// all receivers. Those are known by the hash of the publisher's client id, 32 bits, which goes
// along with the message; what was read from a queue on disk has lost it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/base/recent_map.h"
#include "broker/base/stats.h"
#include "broker/base/types.h"
#include "broker/mqtt/message.h"
#include "broker/shard/trace/event.h"

namespace skein::trace {

class Watch;

// What one trace follows: a client or a topic filter; the other is empty.
struct Target {
  uint64_t number = 0;  // the sink's
  std::string client_id;
  uint32_t client_hash = 0;  // as Session::client_hash()
  std::string filter;
  TimeMs ends_at = 0;
  // Not null: the target is no trace, and is given only the messages that are published.
  std::shared_ptr<Watch> watch = {};
};
using Targets = std::vector<Target>;

class Sink {
 public:
  virtual ~Sink() = default;
  // Any shard. Returns how many older events had to go for it.
  virtual uint64_t Write(uint64_t number, Event event) = 0;
};

// What a step says besides the message. Views: until the call returns.
struct Detail {
  std::string_view client = {};
  std::string_view why = {};
  std::string_view rule = {};
  Qos qos = Qos::kAtMostOnce;
  bool dup = false;
  bool retain = false;
  PacketId packet_id = 0;
  uint64_t message = 0;  // see NumberOf(); Message() knows it
  std::vector<uint32_t> nodes = {};
  std::optional<std::string_view> payload = {};  // see Event
};

class Tracer {
 public:
  Tracer(Sink* sink, ShardStats* stats) : sink_(sink), stats_(*stats) {}

  bool on() const { return kObserved && targets_ != nullptr; }
  // Some target is a trace. If none is, only Published() has an effect.
  bool follows() const { return on() && follows_; }
  // Either on(), or the shard has topic meters. One test serves both on the path of each PUBLISH.
  bool observes_packets() const { return kObserved && observes_packets_; }
  void SetMetered(bool metered) {
    metered_ = metered;
    Keep(targets_);
  }
  // From now on; null or empty: nothing is traced.
  void Set(std::shared_ptr<const Targets> targets);

  // Need on(). A step of a message; of what a publisher sent, before it has become a message
  // (detail.message is its number); of a client, with the filter of a subscription or nothing.
  void Message(TimeMs now, Step step, const mqtt::Message& message, const Detail& detail);
  void Topic(TimeMs now, Step step, std::string_view topic, const Detail& detail);
  void Client(TimeMs now, Step step, std::string_view filter, const Detail& detail);
  // Needs on(). A message knows its publisher only by Session::token(); watches show the names.
  void NamePublisher(uint64_t token, const mqtt::Origin& names) {
    auto& [client_id, user_name] = publishers_.Touch(token);
    client_id = names.client_id;
    user_name = names.user_name;
  }
  // Needs on(). Gives the message that has just arrived a new serial().
  void NextSerial() {
    serial_ = (serial_ + (uint64_t{1} << mqtt::Message::kSerialShift)) & mqtt::Message::kSerialBits;
  }
  // To be added to Message::Init::publisher.
  uint64_t serial() const { return serial_; }
  // Needs on(). The message has been accepted for delivery; once a message in the cluster.
  void Published(TimeMs now, const mqtt::Message& message);

 private:
  // A QoS 2 message may wait for the disk while other clients publish.
  static constexpr size_t kNamedPublishers = 1'024;

  void Keep(std::shared_ptr<const Targets> targets);
  // Forgets the targets when all of them have ended. False: nothing is traced.
  bool Runs(TimeMs now);
  void Write(const Target& target, TimeMs now, Step step, std::string_view topic,
             const Detail& detail, uint64_t message);

  Sink* const sink_;  // null: Set() has no effect
  ShardStats& stats_;
  std::shared_ptr<const Targets> targets_;
  TimeMs ends_at_ = 0;
  bool follows_ = false;
  bool metered_ = false;
  bool observes_packets_ = false;
  uint64_t serial_ = 0;
  RecentMap<uint64_t, std::pair<std::string, std::string>> publishers_{kNamedPublishers};
};

// Names a message, the same on all nodes: by Message::publisher_and_serial(), topic and payload.
// The time of arrival would differ from node to node. Never 0.
uint64_t NumberOf(uint64_t publisher, std::string_view topic, std::string_view payload);

}  // namespace skein::trace
