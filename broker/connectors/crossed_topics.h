// Retained topics of a `both` pattern that both brokers changed while the bridge was disconnected.
//
// Purpose: the remote broker's queue and the bridge's backlog pass each other, so each side would
// end with the other's value. The local message that went out last is therefore published here
// again, unless the fetch shows that the remote broker has a newer one. Thread: pure. Life cycle:
// collects from a connect until TakeReplaced(), also across reconnects. Limits: kMaxTopics, and
// kMaxSentBytes of messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "broker/mqtt/message.h"

namespace skein::connectors {

class CrossedTopics {
 public:
  static constexpr size_t kMaxTopics = 1'000'000;
  static constexpr size_t kMaxSentBytes = 16u << 20;

  // fetches_own: a fetch also brings in the values that have gone out, as with MQTT 3.1.1.
  explicit CrossedTopics(bool fetches_own) : fetches_own_(fetches_own) {}

  void OnConnected();
  void OnFetching();
  // Returns the local messages that the remote broker now retains, but that an incoming message has
  // replaced on this broker. fetched_all: the fetch has brought every remote value.
  std::vector<mqtt::MessagePtr> TakeReplaced(bool fetched_all);

  // Call these for retained messages. `topic` is the hash of the remote topic. `local` has the
  // local topic, and the user property BridgeRoutes::kVia, which keeps it from being sent out
  // again.
  void OnIncoming(uint64_t topic);
  void OnSent(uint64_t topic, const mqtt::MessagePtr& local);

  bool collecting() const { return collecting_; }
  bool any_sent() const { return !sent_.empty(); }
  // Only another fetch can tell whether an incoming value was older than the one that went out.
  bool NeedsFetch() const;

 private:
  struct Sent {
    mqtt::MessagePtr message;
    bool followed = false;  // an incoming message, older or newer, arrived after this one was sent
    bool fetched = false;   // a fetch began after this one was sent
  };

  void Forget(uint64_t topic);

  bool fetches_own_;
  bool collecting_ = false;
  absl::flat_hash_set<uint64_t> incoming_;
  absl::flat_hash_map<uint64_t, Sent> sent_;
  size_t sent_bytes_ = 0;
};

}  // namespace skein::connectors
