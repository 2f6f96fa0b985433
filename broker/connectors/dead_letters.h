// Messages that a target will not take, kept until an operator replays or drops them.
//
// Purpose: a dead letter is the queue entry of the connector's second session, with the payload and
// the properties of its message behind three user properties: topic, reason and receipt. A replay
// moves it to the end of the connector's queue. A deleted tenant has no dead letters: the shard
// removes those that wait, and this class those that it has been sent. Thread: pure. Limits:
// limits.max_connector_queued_bytes; the first kWindow are in memory.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/connectors/client.h"
#include "broker/connectors/publisher_counts.h"
#include "broker/session/connector_ids.h"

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
      : topic_(std::string(session::kDeadTopicPrefix) + connector),
        replay_topic_(topic_ + "/replay"),
        session_(*session),
        tally_(*tally) {}

  const std::string& topic() const { return topic_; }
  const std::string& replay_topic() const { return replay_topic_; }

  // See tenants::Registry::IsErased().
  using IsErased = std::function<bool(std::string_view topic, TimeMs received_at)>;
  void set_is_erased(IsErased is_erased) { is_erased_ = std::move(is_erased); }
  // Removes the letters in memory whose tenant is deleted.
  void RemoveErased();
  // Calls `kept` for what Add() has dropped. No worker expects that call within Add().
  void FinishDropped();
  bool has_dropped() const { return !dropped_.empty(); }
  // The session has no more than so many letters. Others may have left it unseen.
  void OnCount(uint64_t letters) { left_ = std::min(left_, letters); }

  // kept: it is durable, and the message may be acknowledged.
  void Add(const Delivery& delivery, std::string_view reason, std::function<void()> kept);
  PublisherCounts TakeCounts() { return std::exchange(counts_, {}); }
  // The session has sent one.
  void OnLetter(Delivery letter);
  // Of the oldest so many.
  void Replay(uint64_t count) { Begin(count, true); }
  void Drop(uint64_t count) { Begin(count, false); }
  // The same for the session's letter with this sequence. It is removed now, or when the session
  // sends it. done: its replay is durable.
  void ReplayOne(uint64_t sequence, const mqtt::Message& letter, std::function<void()> done);
  void DropOne(uint64_t sequence);
  bool busy() const { return left_ > 0 || moving_ > 0; }

 private:
  struct Held {
    Delivery letter;
    // Of its message.
    std::string topic = {};
    TimeMs received_at = 0;
  };

  void RemoveIf(const std::function<bool(const Held&)>& unwanted);
  bool IsChosen(uint64_t sequence) const { return std::ranges::count(chosen_, sequence) > 0; }
  void KeepInQueue(const mqtt::Message& letter, std::function<void()> kept);
  void Begin(uint64_t count, bool replay);
  void Run();
  void Keep(const mqtt::Message::Init& letter, std::function<void()> kept);

  const std::string topic_;
  const std::string replay_topic_;
  Client& session_;
  Tally& tally_;
  IsErased is_erased_ = [](std::string_view, TimeMs) { return false; };
  std::deque<Held> first_;
  std::deque<uint64_t> chosen_;  // the last kWindow sequences of ReplayOne() and DropOne()
  PublisherCounts counts_;
  std::vector<std::function<void()>> dropped_;  // at most the connector's window
  uint64_t left_ = 0;
  uint64_t moving_ = 0;
  bool replay_ = false;
};

}  // namespace skein::connectors
