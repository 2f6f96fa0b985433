// Keeps a replayed dead letter from replacing newer retained state (docs/connectors.md).
//
// Purpose: a replay keeps its RETAIN flag only if it is known to be the newest state. Otherwise it
// is delivered without the flag, and with a notice. Thread: the connector's. Life cycle: that of
// its LocalSessions. Limits: it remembers the last kGeneration topics, and at most twice as many.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "broker/connectors/delivery.h"
#include "broker/connectors/notice.h"

namespace skein::connectors {

// What this node knows about one topic.
struct RetainedFacts {
  mqtt::MessagePtr message;  // null: none is retained
  TimeMs removed_by = 0;     // there has been no later removal since `known_since`
  TimeMs known_since = 0;
};

mqtt::MessagePtr WithoutRetain(const mqtt::Message& message);

class ReplayGuard {
 public:
  // May wait for the disk. Returns nothing if that takes too long.
  using Find = std::function<std::optional<RetainedFacts>(std::string_view topic)>;

  explicit ReplayGuard(Notices* notices) : notices_(*notices) {}
  void set_find(Find find) { find_ = std::move(find); }

  // Call it for each result that the connector publishes in this broker. Returns what to publish.
  mqtt::MessagePtr ForThisBroker(const Delivery& original, mqtt::MessagePtr result);
  // The same for what a bridge sends to its remote broker.
  mqtt::MessagePtr ForRemoteBroker(const Delivery& original);
  // In place of ForThisBroker(), for a retained result that is no replay.
  void Remember(const Delivery& original, const mqtt::Message& result);

 private:
  static constexpr size_t kGeneration = 100'000;

  // A retained result. The store does not show it while it is under way, nor its original's age.
  struct Written {
    TimeMs original_at;
    uint64_t sequence;
    uint32_t payload;  // a hash
    bool replayed;
  };

  const Written* LastWritten(std::string_view topic) const;
  bool IsStillRetained(const mqtt::Message& message) const;
  bool IsNewest(const Delivery& original, const mqtt::Message& result) const;
  mqtt::MessagePtr Demote(const mqtt::Message& message);

  Notices& notices_;
  Find find_ = [](std::string_view) { return std::nullopt; };
  absl::flat_hash_map<uint64_t, Written> written_;  // by a hash of the topic
  absl::flat_hash_map<uint64_t, Written> written_before_;
  absl::flat_hash_set<uint64_t> replayed_;  // hashes of topic and payload
};

}  // namespace skein::connectors
