// Finds the topics that a remote broker refuses by ending the connection, or by never answering.
//
// Purpose: MQTT 3.1.1 has no other way to refuse a PUBLISH, and an overloaded broker does the same.
// A topic is set aside after kTries lost connections on which its message was the only unanswered
// one, and other topics are tried. If the broker answers another topic and then fails kTries more
// times on the suspect topic, the message is at fault. Thread: pure. Limits: kMaxTopics; beyond
// that, all suspect topics are forgotten.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace skein::connectors {

class SilentRefusals {
 public:
  static constexpr int kTries = 3;
  // One answer on another topic allows this many messages of a suspect topic to be found at fault.
  static constexpr int kVerdictsAnAnswer = 20;
  static constexpr size_t kMaxTopics = 4'096;

  // A connection has ended whose only PUBLISH, unanswered, had this topic. True: the message is at
  // fault.
  bool OnLostAlone(std::string_view topic);
  // The broker has answered a PUBLISH. Topics that were set aside are due again.
  void OnAnswered(std::string_view topic);
  // Releases the topics that were set aside. Call it when no other topic is left to try.
  void ReleaseAll();

  bool IsSetAside(std::string_view topic) const;
  bool any_set_aside() const { return any_set_aside_; }

 private:
  struct Suspect {
    int losses = 0;
    bool set_aside = false;
    int verdicts_left = 0;
  };

  std::map<std::string, Suspect, std::less<>> suspects_;
  bool any_set_aside_ = false;
};

}  // namespace skein::connectors
