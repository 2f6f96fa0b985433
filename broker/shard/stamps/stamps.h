// Who has published a message and when, as user properties that only the broker can set.
//
// Purpose: a message is stamped once, where it enters the broker: in PublishHandler, EdgeRouter,
// Wills and OperatorDesk. From there on, stamps are ordinary properties. Thread: pure.
#pragma once

#include <array>
#include <bitset>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/stats.h"
#include "broker/mqtt/message.h"

namespace skein::stamps {

struct Kind {
  std::string_view word;  // in the configuration
  std::string_view property;
};
inline constexpr std::array<Kind, 3> kKinds = {{{"client_id", "skeinmq-client-id"},
                                                {"user_name", "skeinmq-user-name"},
                                                {"received_at", "skeinmq-received-at"}}};

// The stamps of a topic. It gets those of all rules that match it.
class Stamps {
 public:
  // Of a topic that no rule names.
  Stamps() = default;
  // words: of kKinds. Without words, the topic only loses forged stamps.
  explicit Stamps(const std::vector<std::string>& words);
  void Add(const Stamps& more) { kinds_ |= more.kinds_; }

  bool covered() const { return kinds_[kCovered]; }
  std::vector<std::string> Properties() const;

  // If the topic is covered, removes the properties of all kKinds, and appends the topic's stamps
  // as far as they are known. The message then has a view of *buffer. `stats` may be null.
  void Apply(const mqtt::Origin& publisher, mqtt::Message::Init* message, std::string* buffer,
             ShardStats* stats) const;

  bool operator==(const Stamps&) const = default;

 private:
  static constexpr size_t kCovered = kKinds.size();  // a bit that every rule has

  std::bitset<kCovered + 1> kinds_;
};

struct Rule {
  std::vector<std::string> topics;
  Stamps stamps;

  bool operator==(const Rule&) const = default;
};

// The message's stamps as "name=value name=value", for a trace.
std::string Describe(const mqtt::Message& message);

}  // namespace skein::stamps
