// Messages that a target will not take, kept until an operator replays or drops them.
//
// Purpose: a dead letter is the queue entry of the connector's second session, with the payload and
// the properties of its message behind three user properties: topic, reason and receipt. A replay
// moves it to the end of the connector's queue. Thread: pure. Limits:
// limits.max_connector_queued_bytes; the first kWindow are in memory.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connectors/client.h"

namespace skein::connectors {

struct DeadLetter {
  // Nothing: it is none.
  static std::optional<DeadLetter> Open(const mqtt::Message& letter);

  Delivery delivery;  // without a packet id
  std::string reason;
};

class DeadLetters {
 public:
  static constexpr uint16_t kWindow = 64;

  DeadLetters(const std::string& connector, Client* session, Tally* tally)
      : topic_("$dead/" + connector),
        replay_topic_(topic_ + "/replay"),
        session_(*session),
        tally_(*tally) {}

  const std::string& topic() const { return topic_; }
  const std::string& replay_topic() const { return replay_topic_; }

  // kept: it is durable, and the message may be acknowledged.
  void Add(const Delivery& delivery, std::string_view reason, std::function<void()> kept);
  // The session has sent one.
  void OnLetter(Delivery letter);
  // Of the oldest so many.
  void Replay(uint64_t count) { Begin(count, true); }
  void Drop(uint64_t count) { Begin(count, false); }
  bool busy() const { return left_ > 0 || moving_ > 0; }

 private:
  void Begin(uint64_t count, bool replay);
  void Run();
  void Keep(const mqtt::Message::Init& letter, std::function<void()> kept);

  const std::string topic_;
  const std::string replay_topic_;
  Client& session_;
  Tally& tally_;
  std::deque<Delivery> first_;
  uint64_t left_ = 0;
  uint64_t moving_ = 0;
  bool replay_ = false;
};

}  // namespace skein::connectors
