// The last clients that came, went, were refused or denied, or lost messages.
//
// Purpose: what an operator looks at first when a client does not get in. Owner and thread:
// Diagnostics, confined to the shard; others ask (Question). Limits: kEvents of a shard; an older
// one goes for each that comes. Texts are cut at kTextBytes.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "broker/base/types.h"

namespace skein::shard {

enum class EventKind : uint8_t {
  kConnected,
  kDisconnected,
  kRefused,
  kDropped,
  kRefusing,
  kPublishDenied,
  kSubscribeDenied,
  kProblem,  // any other; the reason begins with its kind
};
inline constexpr auto kEventNames = std::to_array<std::string_view>(
    {"client.connected", "client.disconnected", "client.refused", "queue.dropped", "queue.refusing",
     "publish.denied", "subscribe.denied", "client.problem"});

struct ClientEvent {
  uint64_t number = 0;  // of all shards of the node, in order
  TimeMs time = 0;
  EventKind kind = EventKind::kConnected;
  std::string client_id;  // empty: it is not known
  std::string listener;
  std::string address;
  std::string reason;
  std::string user_name = {};  // of a refused client: the one that it claimed
  std::string topic = {};      // or filter, that was denied
  std::string rule = {};       // the access rule or the limit that decided
};

class EventLog {
 public:
  static constexpr size_t kEvents = 1'000;
  static constexpr size_t kTextBytes = 256;

  // Numbers events; of the node, any shard. Null: this shard counts alone.
  explicit EventLog(std::atomic<uint64_t>* numbers) : numbers_(numbers) {}

  ClientEvent& Add(TimeMs time, EventKind kind, std::string_view client_id,
                   std::string_view listener, std::string_view address, std::string_view reason,
                   std::string_view user_name = {}) {
    if (events_.size() >= kEvents) events_.pop_front();
    ClientEvent& event = events_.emplace_back();
    event.number = numbers_ == nullptr ? ++own_ : numbers_->fetch_add(1) + 1;
    event.time = time;
    event.kind = kind;
    event.client_id = client_id.substr(0, kTextBytes);
    event.listener = listener.substr(0, kTextBytes);
    event.address = address;
    event.reason = reason.substr(0, kTextBytes);
    event.user_name = user_name.substr(0, kTextBytes);
    return event;
  }

  void EraseIf(auto matches) { std::erase_if(events_, matches); }

  const std::deque<ClientEvent>& events() const { return events_; }

 private:
  std::atomic<uint64_t>* const numbers_;
  uint64_t own_ = 0;
  std::deque<ClientEvent> events_;
};

}  // namespace skein::shard
