// A receipt: the event that says how a message ended (docs/receipts.md).
//
// Purpose: which messages get a receipt, what names a message, and the event's topic and JSON.
// Thread: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/stats.h"
#include "broker/session/session.h"
#include "broker/shard/topology/definition_index.h"

namespace skein::shard::receipts {

inline constexpr std::string_view kTopicRoot = "$events/receipts/";

struct Ending {
  ReceiptOutcome outcome = ReceiptOutcome::kAcknowledged;
  std::string_view reason = {};  // of kDropped
  bool sent = false;             // the client may have the message
};
Ending EndingOf(DropReason reason, bool sent = false);
// The client has answered with PUBACK or PUBREC. error: with a reason code of 0x80 or more.
Ending EndingOfAnswer(bool error);

bool WantsReceipt(const DefinitionIndex& definitions, const mqtt::Message& message);
// A connector's acknowledgement says nothing of its target: it acknowledges dead letters, too.
inline bool GivesReceipts(const session::Session& session) {
  return session.recorded() && !session.of_connector() && !session.of_dead_letters() &&
         !session.of_stream;
}

// Names a stored message in its receipt and in the admin API. Every owner computes the same id.
std::string MessageId(const session::SessionKey& queue, uint64_t sequence,
                      const mqtt::Message& message);
// Names a message that has entered no queue.
std::string UnqueuedId(uint64_t random);
// Returns 0 if `id` is not the id of a stored message.
uint64_t SequenceOf(std::string_view id);

// Where a message was.
struct Position {
  session::SessionKey queue;
  std::string_view client_id;   // empty: the message was for no session
  uint64_t sequence = 0;        // 0: the message has not entered the queue
  std::string_view group = {};  // of a job
};

// A receipt's `sent`. A job does not record whether an earlier worker had it.
inline bool MayHaveIt(const Position& position, const Ending& ending) {
  return ending.sent || !position.group.empty();
}

mqtt::MessagePtr MakeReceipt(std::string_view id, const Position& position,
                             const mqtt::Message& message, const Ending& ending, TimeMs now);
// Texts that all receipts of that publish contain, and no other receipt contains all of.
std::vector<std::string> MarksOfReceipts(std::string_view topic, std::string_view correlation);
inline bool IsReceipt(const mqtt::Message& message) {
  return message.from_broker() && message.topic().starts_with(kTopicRoot);
}

}  // namespace skein::shard::receipts
