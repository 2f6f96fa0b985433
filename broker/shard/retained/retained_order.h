// Ensures that a topic's newest retained message reaches a subscriber last.
//
// Purpose: MQTT keeps order within one QoS only. A QoS 0 message would overtake a message that is
// queued, waits for the disk or is sent again after a reconnect. Clients also release a QoS 2
// message only at PUBREL, after later messages. These functions find such an older message. Thread:
// pure. Limits: one scan of the window for each retained message.
#pragma once

#include <algorithm>

#include "broker/mqtt/message.h"
#include "broker/session/session.h"

namespace skein::shard::retained {

// Returns true if a retained message with this QoS must wait for a QoS 2 one on its topic.
inline bool AwaitsQos2(const session::Outbound& outbound, const mqtt::Message& message, Qos qos) {
  return qos != Qos::kExactlyOnce && outbound.RetainedInFlight(message.topic(), Qos::kExactlyOnce);
}

// Returns true if a retained message has to go through the session's queue, though its QoS is 0 or
// the window is open. granted: the QoS of the subscription.
inline bool FollowsRetained(const session::Session& session, const mqtt::Message& message,
                            Qos granted) {
  if (granted == Qos::kAtMostOnce) return false;
  const session::Outbound* const outbound = session.outbound_if_any();
  const Qos qos = std::min(message.qos(), granted);
  if (outbound != nullptr && AwaitsQos2(*outbound, message, qos)) return true;
  if (qos != Qos::kAtMostOnce) return false;
  if (outbound != nullptr && session.recorded() &&
      outbound->RetainedInFlight(message.topic(), Qos::kAtMostOnce))
    return true;
  const session::QueueNotes* const notes = session.notes_if_any();
  return session.has_queued() && notes != nullptr && notes->retained.MayHave(message.topic());
}

// Call before the message is queued.
inline void NoteQueued(session::Session& session, const mqtt::Message& message) {
  if (session.notes_if_any() != nullptr && !session.has_queued()) session.notes().retained.Clear();
  if (message.retain()) session.notes().retained.Add(session::TopicHash(message.topic()));
}

// Call before the messages in flight return to the queue.
inline void NoteUnloaded(session::Session& session) {
  if (session.notes_if_any() != nullptr && !session.has_queued()) session.notes().retained.Clear();
  if (session.outbound_if_any() == nullptr) return;
  for (const uint32_t topic_hash : session.outbound().RetainedTopicsInFlight())
    session.notes().retained.Add(topic_hash);
}

}  // namespace skein::shard::retained
