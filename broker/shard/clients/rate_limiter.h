// How much clients may publish.
//
// Purpose: counts what each client, and all of a listener together, publish against the listener's
// rates, and what all publish to some topics against those of TopicLimit. A client that is over one
// is read again when it is even; one that is over its own for too long is disconnected. Thread:
// confined to the shard; the count of all of a listener is shared between shards. Units: messages
// and bytes a second.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>

#include "absl/algorithm/container.h"
#include "broker/base/rate.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class RateLimiter : private Uses<Env> {
 public:
  static constexpr TimeMs kThrottleMs = 20;  // a message

  explicit RateLimiter(Uses uses) : Uses(uses) {}

  // False: the client has been over its rate for longer than the listener's publish_patience.
  bool Count(Connection& connection, size_t bytes) {
    return !any_rate_ || CountRates(connection, bytes);
  }
  // The same for the topic of a PUBLISH, which never ends a client: others may have used it up.
  void CountTopic(Connection& connection, std::string_view topic, size_t bytes) {
    if (!env_.options.topic_limits.empty()) CountTopicLimits(connection, topic, bytes);
  }
  // Returns true if the listener or the topic has a rate.
  bool Applies(uint16_t listener, std::string_view topic) const;
  // It has published to a queue that is nearly full.
  void Throttle(Connection& connection);
  void ThrottleUntil(Connection& connection, TimeMs until);
  // When its next packet may be taken.
  TimeMs ReadyAt(const Connection& connection) const {
    return any_rate_ || !rates_.unused() ? ReadyAtByRates(connection) : 0;
  }

 private:
  // What a client has published lately.
  struct PublishRates {
    Rate messages;
    Rate bytes;
    TimeMs over_since = 0;       // since when it has been over without a rest; 0: it is not
    TimeMs topics_ready_at = 0;  // it has published to topics that are over their limit
    TimeMs ready_at() const { return std::max(messages.ready_at(), bytes.ready_at()); }
    TimeMs even_at() const { return std::max(messages.even_at(), bytes.even_at()); }
  };

  PublishRates& RatesOf(const Connection& connection);
  static bool HasRate(const ListenerInfo& listener);
  bool CountRates(Connection& connection, size_t bytes);
  TimeMs ReadyAtByRates(const Connection& connection) const;
  void CountTopicLimits(Connection& connection, std::string_view topic, size_t bytes);
  void NoteRate();

  const bool any_rate_ = absl::c_any_of(env_.options.listeners, HasRate);
  PerConnection<std::unique_ptr<PublishRates>> rates_;
};

}  // namespace skein::shard::clients
