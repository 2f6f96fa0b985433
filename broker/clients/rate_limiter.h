// How much clients may publish.
//
// Purpose: counts what each client, and all of a listener together, publish against the listener's
// rates, and what all publish to some topics against those of TopicLimit. A client that is over one
// is read again when it is even; one that is over its own for too long is disconnected. Thread:
// confined to the shard; the count of all of a listener is shared between shards. Units: messages
// and bytes a second.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/algorithm/container.h"
#include "broker/shard/services.h"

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
    return any_rate_ || connection.rates != nullptr ? ReadyAtByRates(connection) : 0;
  }

 private:
  static bool HasRate(const ListenerInfo& listener);
  bool CountRates(Connection& connection, size_t bytes);
  TimeMs ReadyAtByRates(const Connection& connection) const;
  void CountTopicLimits(Connection& connection, std::string_view topic, size_t bytes);
  void NoteRate();

  const bool any_rate_ = absl::c_any_of(env_.options.listeners, HasRate);
};

}  // namespace skein::shard::clients
