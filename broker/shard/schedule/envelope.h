// A scheduled message on its way to its partition, and on the disk there.
//
// Purpose: an envelope is an ordinary message to a topic of the broker's own, which names the due
// time and the message's own topic (docs/internals/formats.md). So it is held, kept in the outbox
// and acknowledged like any other, and no link needs to know it. It is never retained, and never
// expires. Thread: pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/mqtt/message.h"
#include "broker/session/store.h"

namespace skein::shard::schedule {

inline constexpr std::string_view kEnvelopeRoot = "$skeinmq/scheduled/";
// With the root and its figures, a longer topic might not fit an envelope's.
inline constexpr size_t kLongestScheduledTopic = UINT16_MAX - 64;

inline bool IsEnvelope(const mqtt::Message& message) {
  return message.from_broker() && message.topic().starts_with(kEnvelopeRoot);
}

// publisher: pays for the room, unless the message has an origin of its own.
mqtt::MessagePtr Seal(const mqtt::Message& message, TimeMs due, const mqtt::Origin& publisher);
// Returns the envelope with Contents::acknowledged.
mqtt::MessagePtr AsAcknowledged(const mqtt::Message& envelope);

struct Contents {
  TimeMs due = 0;
  // Views into the envelope. The properties still have mqtt::kDueProperty.
  mqtt::Message::Init message;
  // A later message with the same topic and id replaces it; empty: it has none.
  std::string_view id;
  bool acknowledged = false;  // it has waited in an outbox
};
// Needs IsEnvelope().
Contents Open(const mqtt::Message& envelope);

// All messages of a topic wait in one partition, so that they keep their order.
session::PartitionId PartitionOfTopic(std::string_view topic, uint32_t partitions);

// Returns the number under which a message with an id is stored. It is above all numbers of
// Journal::NewKeyNumber(), which name the messages without an id.
uint64_t NumberOfId(std::string_view topic, std::string_view id);
inline constexpr uint64_t kFirstNumberOfId = uint64_t{1} << 62;

}  // namespace skein::shard::schedule
