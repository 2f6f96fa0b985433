// Finds the messages that a remote broker refuses by ending the connection, or by never answering.
//
// Purpose: MQTT 3.1.1 has no other way to refuse a PUBLISH, and an overloaded broker does the same.
// A message is at fault if it keeps failing alone after the broker has taken a later one. Without
// that evidence its topic is set aside, and other topics are tried (docs/adr/0035). Thread: pure.
// Limits: kMaxTopics; beyond that, all suspect topics are forgotten.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "broker/connectors/delivery.h"

namespace skein::connectors {

class SilentRefusals {
 public:
  static constexpr int kTries = 3;
  static constexpr int kTriesWithoutEvidence = 10;  // about 30 s of reconnects
  static constexpr int kFaultsToBlock = 3;
  static constexpr TimeMs kShortestBlockMs = 5'000;
  static constexpr TimeMs kLongestBlockMs = 600'000;
  static constexpr size_t kMostTopicsOfDevice = 9;
  static constexpr size_t kMaxTopics = 4'096;

  // A connection has ended whose only PUBLISH was this unanswered message. `overtaken`: the broker
  // has taken a later one. Returns true if the message is at fault.
  bool OnLostAlone(const Delivery& delivery, bool overtaken, TimeMs now);
  // The broker has answered a PUBLISH. Topics that were set aside are due again.
  void OnAnswered(std::string_view topic);
  // Releases the topics that were set aside. Call it when no other topic is left to try.
  void ReleaseAll() { set_aside_.clear(); }
  // Topics that are set aside fill the window with `waiting` messages. Returns how many of them
  // have to make room. The number doubles with each call.
  size_t GrantRoom(size_t waiting);

  // True if messages like this one keep being at fault, so that it is not worth a connection.
  bool IsBlocked(const Delivery& delivery, TimeMs now) const;
  bool IsSetAside(std::string_view topic) const { return set_aside_.contains(topic); }
  bool any_set_aside() const { return !set_aside_.empty(); }

 private:
  struct Suspect {
    int64_t losses = 0;
    int64_t faults = 0;
    size_t smallest_payload = SIZE_MAX;  // of the messages at fault
    TimeMs first_fault_at = 0;
    TimeMs blocked_until = 0;
    TimeMs replays_blocked_until = 0;
  };

  std::map<std::string, Suspect, std::less<>> suspects_;
  std::set<std::string, std::less<>> set_aside_;
  int64_t losses_ = 0;  // since the last answer
  size_t room_ = 0;     // the last result of GrantRoom()
};

}  // namespace skein::connectors
