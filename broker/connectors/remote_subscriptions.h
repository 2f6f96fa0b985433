// A bridge's subscriptions at the remote broker.
//
// Purpose: each filter succeeds or fails by itself. One that is refused, is not answered, or makes
// the remote broker close the connection is reported and asked for again later, while the other
// filters and the outgoing messages are carried. Thread: pure. Life cycle: the bridge's.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "broker/connectors/answer_deadline.h"
#include "broker/connectors/client.h"
#include "broker/connectors/notice.h"

namespace skein::connectors {

class RemoteSubscriptions {
 public:
  static constexpr TimeMs kRetryMs = 10'000;
  // A filter is suspected of ending the connection if its SUBSCRIBE was the oldest unanswered one
  // on this many lost connections in a row. It is then requested only after a connection has lasted
  // kRiskyRetryMs.
  static constexpr int kMostLosses = 3;
  static constexpr TimeMs kRiskyRetryMs = 30'000;

  RemoteSubscriptions(Client* remote, TimeMs timeout_ms, Notices* notices)
      : remote_(*remote), timeout_ms_(timeout_ms), notices_(*notices) {}

  // Needs an open connection. The text of the filter outlives this object.
  void Subscribe(const mqtt::SubscribeEntry& entry, TimeMs now);
  void Run(TimeMs now);
  void OnConnectionLost();

  // True if each filter is granted or has failed.
  bool settled() const;
  // True if the filter was asked for, and the last request was not granted.
  bool MayLack(std::string_view text) const;
  // Returns the failure of the first failed filter, if there is one.
  Result trouble() const;

 private:
  enum class State : uint8_t { kIdle, kAsked, kPostponed };
  struct Filter {
    AnswerDeadline deadline;
    mqtt::SubscribeEntry entry = {};
    State state = State::kIdle;
    uint64_t request = 0;  // counts up over all filters
    PacketId packet_id = 0;
    TimeMs retry_at = 0;
    int losses = 0;
    bool confirmed = false;  // its last request was granted
    Qos granted = Qos::kExactlyOnce;
    std::string failure = {};  // stays until the filter is granted
  };

  void Ask(Filter* filter);
  void OnAnswer(Filter* filter, mqtt::ReasonCode reason);
  void Postpone(Filter* filter, std::string failure);

  Client& remote_;
  const TimeMs timeout_ms_;
  Notices& notices_;
  std::map<std::string_view, Filter> filters_;
  uint64_t requests_ = 0;
  TimeMs now_ = 0;
};

}  // namespace skein::connectors
