#include "broker/shard/publish/retained_outlet.h"

#include <cstdint>
#include <span>

namespace skein::shard::publish {

// Half of each bound is left to live messages.
retained::Outlet::Room RetainedOutlet::RoomOf(const session::Session& session) const {
  const Limits& limits = env_.limits;
  const Connection& connection = connections_[session.connection];
  if (!session.has_queued() && HasRoom(connection, limits)) return Room::kFree;
  const session::QueueBounds bounds = session.Bounds(limits);
  const uint64_t allowance = limits.max_output_bytes / 2;
  const bool fits = session.unsent_messages() < bounds.messages / 2 &&
                    session.held_bytes() < bounds.bytes / 2 &&
                    session.RoomFor(limits.max_output_bytes, limits) != session::Room::kFullTotal &&
                    MayBuffer(session, connection, 0, allowance) &&
                    MayBuffer(session, connection, UINT64_MAX, allowance);
  return fits ? Room::kBehindOthers : Room::kNone;
}

void RetainedOutlet::Offer(session::Session& session, const routing::SubscriptionOptions& options,
                           const mqtt::MessagePtr& stored) {
  Publication publication{stored};
  deliverer_.Offer(&publication, session, options.qos, /*retain=*/true,
                   std::span(&options.identifier, options.identifier == 0 ? 0 : 1));
}

}  // namespace skein::shard::publish
