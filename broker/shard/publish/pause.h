// What the pause before a planned move must not hold back, see clients::Dismissals.
//
// Purpose: a pause loses no message. Each `connection` may be null. Thread: confined to the shard.
#pragma once

#include <cstdint>
#include <span>

#include "broker/shard/queues/delivery_policy.h"

namespace skein::shard::publish {

// Returns true if there was a pause.
inline bool EndPause(Connection* connection) {
  if (connection == nullptr || !connection->paused) return false;
  connection->paused = false;
  return true;
}

// A message that may repeat is better than one that is dropped or refused. Returns true if the
// pause has ended. cost: of the last message.
inline bool EndPauseNearBound(const session::Session& session, Connection* connection,
                              uint64_t cost, const Limits& limits) {
  if (connection == nullptr || !connection->paused) return false;
  const session::QueueBounds bounds = session.Bounds(limits);
  connection->paused = session.unsent_messages() < bounds.messages / 2 &&
                       session.held_bytes() < bounds.bytes / 2 &&
                       session.RoomFor(2 * cost, limits) == session::Room::kFree;
  return !connection->paused;
}

// The queue of a transient session ends with its connection, and only jobs return to their group.
// So any other message overtakes the paused jobs. If it cannot, the caller has to end the pause.
inline bool PassesPause(session::Session& session, const Connection* connection,
                        const mqtt::Message& message, Qos qos, std::span<const uint32_t> ids,
                        const Limits& limits) {
  return connection != nullptr && connection->paused && HasRoom(*connection, limits) &&
         session.outbound().WindowOpen(connection->receive_maximum) &&
         session.outbound().bytes() < session.WindowBytes(limits) &&
         !TooLarge(*connection, message, qos, ids) &&
         !(message.retain() && retained::FollowsRetained(session, message, qos));
}

}  // namespace skein::shard::publish
