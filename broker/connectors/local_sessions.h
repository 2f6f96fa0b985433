// A connector's two sessions in this broker: its queue, and its dead letters.
//
// Purpose: all that a connector has to remember is in them, so it is on disk, has copies and moves
// with their partition. That includes a few notes, such as "paused": a note is a subscription of
// the second session to a topic that nothing is published to. Thread: pure. Life cycle: one pair of
// connections.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/base/limits.h"
#include "broker/connectors/client.h"
#include "broker/connectors/dead_letters.h"
#include "broker/connectors/refused_tenants.h"
#include "broker/connectors/replay_guard.h"
#include "broker/connectors/spec.h"
#include "broker/connectors/worker.h"
#include "broker/rules/formats/formats.h"

namespace skein::connectors {

std::string QueueIdOf(const std::string& connector);
std::string DeadIdOf(const std::string& connector);
// To the filters in `from`; views into the spec.
std::vector<mqtt::SubscribeEntry> SubscriptionsOf(const Spec& spec);

// What the broker knows of a session.
struct SessionFacts {
  std::vector<std::string> filters;
  uint64_t messages = 0;  // waiting and in flight
  uint64_t bytes = 0;
  TimeMs due_at = kNever;  // of the first message: its time of receipt, plus the delay
  uint64_t expired = 0;    // while they waited
  std::vector<std::string> tenants = {};  // see TenantFacts::waiting
};
struct ConnectorFacts {
  SessionFacts queue;
  SessionFacts dead;
  bool room_to_replay = true;  // in the connectors' quota
};

class LocalSessions {
 public:
  LocalSessions(const Spec& spec, const Limits& limits, Tally* tally);

  // Connects both, and makes their subscriptions those that the worker wants.
  void Open(Worker* worker, const ConnectorFacts& facts, TimeMs now);
  // Once that is settled(), the broker has all acknowledgements. removed: the queue does not grow
  // any more.
  void Leave(bool removed);

  // One of the worker's subscriptions, for the sake of its retained messages.
  void SubscribeAgain(const mqtt::SubscribeEntry& entry);

  Client& queue() { return queue_; }
  Client& dead() { return dead_; }
  DeadLetters& dead_letters() { return letters_; }
  ReplayGuard& replay_guard() { return replay_guard_; }
  Notices& notices() { return notices_; }
  Tally& tally() { return tally_; }
  TenantFacts& tenants() { return tenants_; }
  // The node's; the connector sets them for each turn.
  rules::Formats& formats() { return formats_; }
  // Does nothing if there are none.
  void NoteUnknownFields(const mqtt::Message& message, const rules::UnknownFields& unknown);
  PublisherCounts TakeUnknownFields() { return std::exchange(unknown_fields_, {}); }
  // How many places of `window` so many messages take. The queue also limits the bytes in flight.
  size_t WindowUse(size_t messages, size_t bytes) const;
  // Subscriptions and notes are durable.
  bool settled() const { return queue_.settled() && dead_.settled(); }
  const Result& failure() const {
    return queue_.failure().ok() ? dead_.failure() : queue_.failure();
  }

  // The broker's count of the queue's messages, which was asked for at `asked_at`.
  void OnQueueLength(uint64_t messages, TimeMs asked_at);
  // The queue may still deliver messages that it had at `time`. False before OnQueueLength().
  bool MayHaveBacklog(TimeMs time) const { return delivered_before_ && *delivered_before_ <= time; }

  // A refusal by this broker ends both directions. After one, what comes in waits a while: what
  // goes out may be what makes room.
  bool refused() const { return queue_.refusal() == mqtt::ReasonCode::kQuotaExceeded; }
  TimeMs receives_from() const { return receives_from_; }
  void set_receives_from(TimeMs time) { receives_from_ = time; }

  // A note is a topic filter.
  const std::set<std::string>& notes() const { return notes_; }
  void SetNote(const std::string& note, bool set);
  // Writes to the partition's log. Once that is settled(), no other node had taken over by now.
  void Fence();

  // Why this broker would not take it; nothing: it would.
  std::optional<std::string> Objection(const mqtt::Message& message) const;
  // Publishes here what has become of `original`, or keeps that as a dead letter. done: either is
  // durable.
  void Publish(const Delivery& original, absl::StatusOr<mqtt::MessagePtr> message,
               std::function<void()> done);

 private:
  Delivery Read(const mqtt::Publish& packet);
  void OnQueued(Delivery delivery);
  void ChooseIdSalt(TimeMs now);

  const Spec& spec_;
  const Limits& limits_;
  Tally& tally_;
  Worker* worker_ = nullptr;
  Client queue_;
  Client dead_;
  DeadLetters letters_;
  Notices notices_;
  ReplayGuard replay_guard_{&notices_};
  TenantFacts tenants_;
  rules::Formats formats_;
  PublisherCounts unknown_fields_;
  const std::string note_prefix_;
  std::set<std::string> notes_;
  std::string scratch_;
  TimeMs receives_from_ = 0;
  std::optional<TimeMs> delivered_before_;  // the queue has delivered all older messages
  const bool wants_origin_ = WantsOrigin(spec_);
  uint64_t id_salt_ = 0;
  TimeMs salted_since_ = kNever;  // older messages keep the ids that they may have been sent with
};

// Why no broker would take it; null: it is a topic name.
const char* ObjectionToTopic(std::string_view topic);

}  // namespace skein::connectors
