// What a bridge makes of a message: its topic on the other side, or nothing.
//
// Purpose: the first pattern that fits decides. Loops: No Local stops an echo; for rings, and where
// No Local has forgotten the publisher, a message gets the user property kVia, which names this
// bridge and the local topic, and does not pass with it again. Thread: pure. Limits: a message
// passes kMaxHops bridges.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/status/statusor.h"
#include "broker/connectors/crossed_topics.h"
#include "broker/connectors/delivery.h"
#include "broker/connectors/spec.h"
#include "broker/connectors/topic_pattern.h"
#include "broker/mqtt/packets.h"
#include "broker/session/connector_ids.h"

namespace skein::connectors {

class BridgeRoutes {
 public:
  static constexpr std::string_view kVia = session::kViaProperty;
  static constexpr int kMaxHops = 16;
  static constexpr size_t kMaxRetained = 1'000'000;

  // Needs valid patterns.
  explicit BridgeRoutes(const Spec& spec);

  // At the remote broker if inbound, else at this one.
  std::vector<mqtt::SubscribeEntry> Subscriptions(bool inbound) const;
  // Something that goes out would come in again, if the remote broker did not hold it back.
  bool NeedsNoLocal() const;
  // Null: it does not pass. An error: it has no valid topic on the other side.
  absl::StatusOr<mqtt::MessagePtr> Map(const Delivery& delivery);

  // The local subscriptions of `both` patterns, or of the others, asking for retained messages.
  std::vector<mqtt::SubscribeEntry> LocalCopies(bool both) const;
  // The retained messages of that remote filter are to be fetched after the backlog has gone out.
  bool FetchesAfterBacklog(std::string_view filter) const;

  // At each connect the remote broker's retained messages come again. So the last one of up to
  // kMaxRetained topics is remembered, and does not pass when it comes once more.
  void OnPassed(const Delivery& delivery, const mqtt::Message& mapped);
  // They are about to come: those of the patterns that fetch after the backlog, or the others.
  void ExpectRetained(bool postponed);
  void ForgetRetained() { retained_.clear(); }
  // Newer values of these remote topics wait to go out, so the next retained message of each does
  // not pass. Returns whether the previous list has held a message back.
  bool SetOutdated(const std::vector<std::string_view>& topics);
  CrossedTopics& crossed() { return crossed_; }

 private:
  struct Retained {
    uint64_t payload = 0;
    bool postponed = false;
    bool outgoing = false;
    std::optional<uint64_t> expected;  // the payload when the remote broker was asked
  };
  // Some of the topics that it brings in also go out.
  bool IsTwoWay(const TopicPattern& in) const;
  bool FetchesAgain(const TopicPattern& pattern) const;
  bool FetchesAfterBacklog(const TopicPattern& pattern) const;
  bool IsRepeated(const mqtt::Message& message);
  bool IsOutdated(const mqtt::Message& message);

  const Spec& spec_;
  const uint64_t identity_;
  std::vector<TopicPattern> patterns_;
  absl::flat_hash_map<uint64_t, Retained> retained_;  // hashes of topic and payload
  absl::flat_hash_set<uint64_t> outdated_;            // hashes of topics
  bool held_back_outdated_ = false;
  CrossedTopics crossed_;
  std::string properties_;
};

}  // namespace skein::connectors
