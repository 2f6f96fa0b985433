// Finds the messages that a remote broker refuses by ending the connection, or by never answering.
//
// Purpose: MQTT 3.1.1 has no other way to refuse a PUBLISH, and an overloaded broker does the same.
// A message is at fault if it keeps failing alone after the broker has taken a later one. Without
// that evidence its topic is set aside, and other topics are tried (docs/adr/0035). Thread: pure.
// Limits: kMaxTopics; beyond that, all suspect topics are forgotten.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "broker/connectors/backoff.h"
#include "broker/connectors/delivery.h"

namespace skein::connectors {

class SilentRefusals {
 public:
  static constexpr int kTries = 3;
  static constexpr int kRetriesWithoutEvidence = 9;  // about 20 s of Backoff
  static constexpr int kFaultsToBlock = 3;
  static constexpr TimeMs kShortestBlockMs = 5'000;
  static constexpr TimeMs kLongestBlockMs = 600'000;
  static constexpr size_t kMostTopicsOfDevice = 9;
  static constexpr size_t kMostQuickTries = 20;
  static constexpr size_t kMaxTopics = 4'096;

  // The end of a connection whose only PUBLISH was an unanswered message.
  struct Loss {
    bool overtaken;  // the broker has taken a later message
    bool timed_out;  // the broker has not closed the connection
    TimeMs at;
  };

  // Returns true if the message is at fault.
  bool OnLostAlone(const Delivery& delivery, const Loss& loss);
  // The broker has answered a PUBLISH. Topics that were set aside are due again.
  void OnAnswered(const mqtt::Message& message);
  void OnSkipped() { streak_ = {}; }
  bool RetryIsDue(TimeMs now) const { return any_set_aside() && streak_.pause.Over(now); }
  // Releases the topic that was set aside first. Call it when no other topic is left to try.
  void Retry(TimeMs now);
  // Topics that are set aside fill the window with `waiting` messages. Returns how many of them
  // have to make room. The number doubles with each call.
  size_t GrantRoom(size_t waiting);

  // True if messages like this one keep being at fault, so that it is not worth a connection.
  bool IsBlocked(const Delivery& delivery, TimeMs now) const;
  bool IsSetAside(std::string_view topic) const { return streak_.set_aside.contains(topic); }
  bool any_set_aside() const { return !streak_.set_aside.empty(); }
  bool few_set_aside() const { return streak_.set_aside.size() <= kMostQuickTries; }
  bool takes_nothing() const { return streak_.losses >= kTries + kRetriesWithoutEvidence; }

 private:
  struct Suspect {
    // The broker may refuse the size and not the topic, so a smaller message gets its own tries.
    bool KeepsFailing(const mqtt::Message& message) const {
      return faults >= kFaultsToBlock && message.payload().size() >= smallest_payload;
    }

    int64_t losses = 0;
    int64_t faults = 0;
    size_t smallest_payload = SIZE_MAX;  // of the messages at fault
    TimeMs first_fault_at = 0;
    TimeMs blocked_until = 0;
    TimeMs replays_blocked_until = 0;
  };
  // The failures since the broker's last answer.
  struct Streak {
    std::map<std::string, int64_t, std::less<>> set_aside;  // topic -> `losses` at that time
    int64_t losses = 0;
    int64_t retries = 0;
    Backoff pause;    // between retries
    size_t room = 0;  // the last result of GrantRoom()
  };

  void Block(const Delivery& delivery, const Loss& loss, Suspect* suspect);

  std::map<std::string, Suspect, std::less<>> suspects_;
  Streak streak_;
};

}  // namespace skein::connectors
