// How much clients may publish.
//
// Purpose: keeps the rates of each client, and those that clients share: of a listener, a tenant or
// a TopicLimit. A client that is over its own rate is read again when it is even, and disconnected
// if that lasts too long. A PUBLISH waits until no shared rate is overdrawn, so new connections
// gain nothing and the debt is one packet a shard at most. Thread: confined to the shard; shared
// rates count for all shards. Units: messages and bytes a second.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/functional/function_ref.h"
#include "broker/base/rate.h"
#include "broker/mqtt/codec.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/kernel/session_table.h"

namespace skein::shard::clients {

class RateLimiter : private Uses<Env, SessionTable, Diagnostics> {
 public:
  static constexpr TimeMs kThrottleMs = 20;        // a message
  static constexpr TimeMs kReportEveryMs = 1'000;  // of one connection

  explicit RateLimiter(Uses uses) : Uses(uses) { OnRedefined(); }

  void OnRedefined() {
    any_rate_ =
        absl::c_any_of(env_.options.listeners, HasRate) || !env_.options.topic_limits.empty();
  }

  // Returns false if no rate can apply to the connection, as for most.
  bool MayApply(const Connection& connection) const {
    return (uint8_t{any_rate_} | connection.prefix_bytes) != 0;
  }
  enum class Verdict : uint8_t {
    kGo,
    kWait,     // until ReadyAt(); nothing was counted
    kTooFast,  // it goes, but the client has been over its rate for longer than publish_patience
  };
  // Call before a PUBLISH is handled, if MayApply().
  Verdict Admit(Connection& connection, const mqtt::Frame& frame);
  // Returns true if the listener or the topic has a rate.
  bool Applies(uint16_t listener, std::string_view topic) const;
  // It has published to a queue that is nearly full.
  void Throttle(Connection& connection);
  // When its next packet may be taken.
  TimeMs ReadyAt(const Connection& connection) const {
    return !rates_.unused() ? ReadyAtByRates(connection) : 0;
  }

 private:
  // What a client has published lately.
  struct PublishRates {
    Rate messages;
    Rate bytes;
    TimeMs over_since = 0;  // since when it has been over without a rest; 0: it is not
    TimeMs throttled_until = 0;
    TimeMs next_report = 0;
    std::shared_ptr<const SharedRates> awaited;  // by its next packet, which is a PUBLISH
    TimeMs ready_at() const { return std::max(messages.ready_at(), bytes.ready_at()); }
    TimeMs even_at() const { return std::max(messages.even_at(), bytes.even_at()); }
  };

  PublishRates& RatesOf(const Connection& connection);
  static bool HasRate(const ListenerInfo& listener);
  Verdict CountOwn(Connection& connection, size_t bytes);
  TimeMs ReadyAtByRates(const Connection& connection) const;
  // Fills limits_ with those that apply to the PUBLISH.
  void FindTopicLimits(const Connection& connection, const mqtt::Frame& frame);
  // Returns a shared rate that the PUBLISH has to wait for, or null.
  std::shared_ptr<const SharedRates> FindOverdrawn(const Connection& connection,
                                                   tenants::Seat* seat);
  void NoteRate();
  // Names the limit in the client's diagnosis.
  void Report(const Connection& connection, absl::FunctionRef<std::string()> limit);

  bool any_rate_ = false;
  // Of the packet at hand.
  mqtt::Publish publish_;
  std::string topic_;
  std::vector<const TopicLimit*> limits_;
  PerConnection<std::unique_ptr<PublishRates>> rates_;
};

}  // namespace skein::shard::clients
