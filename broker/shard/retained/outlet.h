// The port through which replays and corrections reach subscribers.
//
// Purpose: the publish path calls this folder, so this folder cannot call it. Instead,
// publish::RetainedOutlet passes itself to Retained once a turn. Thread: confined to the shard.
#pragma once

#include <cstdint>

#include "broker/mqtt/message.h"
#include "broker/routing/subscription_table.h"
#include "broker/session/session.h"
#include "broker/shard/kernel/connection_table.h"

namespace skein::shard::retained {

class Outlet {
 public:
  enum class Room : uint8_t {
    kNone,          // what is left belongs to live messages
    kBehindOthers,  // messages wait for the client, and another one fits
    kFree,          // no message waits
  };
  // Needs a connected session.
  virtual Room RoomOf(const session::Session& session) const = 0;
  // Gives a stored message to one subscription, with the retain flag.
  virtual void Offer(session::Session& session, const routing::SubscriptionOptions& options,
                     const mqtt::MessagePtr& stored) = 0;
  // The same for an HTTP caller, which has no subscription.
  virtual void Answer(Connection& caller, const mqtt::MessagePtr& stored) = 0;

  // Returns true while FanOut() has to wait.
  virtual bool congested() const = 0;
  // Delivers a message behind those of its topic that are still being delivered.
  virtual void FanOut(const mqtt::MessagePtr& stored, const routing::Subscribers& subscribers) = 0;

 protected:
  ~Outlet() = default;
};

}  // namespace skein::shard::retained
