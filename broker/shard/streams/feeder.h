// Gives one message of a stream to the session that reads it.
//
// Purpose: a client gets the message only when it can be sent at once, so a slow reader holds no
// queue. A replay puts it into the queue of a connector or a declared queue, and into no other.
// Thread: confined to the shard. Limits: a client gets no more with kMostHeldBytes in flight. A
// replay fills its target up to half of its bounds, and at most to kMostWaiting and kMostHeldBytes.
// Near a quota it adds one message at a time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::streams {

class Feeder : private Uses<Env, Journal, ConnectionTable, SubscriptionTable, Quota, Permissions> {
 public:
  static constexpr uint64_t kMostWaiting = 10'000;
  static constexpr uint64_t kMostHeldBytes = uint64_t{8} << 20;

  Feeder(Uses uses, const clients::Access* access, publish::Deliverer* deliverer,
         groups::BacklogOwners* owners)
      : Uses(uses), access_(*access), deliverer_(*deliverer), owners_(*owners) {}

  // Returns true if the session's client can be sent a message now.
  bool HasRoom(const session::Session& session, Qos qos) const;
  // Both return false if the message has to wait. One that is not for the session counts as given.
  // One that a replay skips counts as given, too, and as missed by its reader.
  bool GiveToClient(session::Session& session, session::StreamReader* reader,
                    const StreamPage::Entry& entry);
  bool Refill(session::Session& target, session::StreamReader* reader,
              const StreamPage::Entry& entry);

 private:
  // Returns true if the message leaves room for the live messages and the streams of its tenant.
  bool SparesTenant(const mqtt::Message& message);
  bool HasRoomToRefill(const session::Session& target, const mqtt::Message& message);
  // Both return false if the message is skipped.
  bool GiveToConnector(session::Session& connector, const StreamPage::Entry& entry);
  bool GiveToQueue(session::Session& queue, const routing::SharedGroup& group,
                   const StreamPage::Entry& entry);

  const clients::Access& access_;
  publish::Deliverer& deliverer_;
  groups::BacklogOwners& owners_;
};

}  // namespace skein::shard::streams
