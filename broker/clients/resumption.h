// Connections that stay open while their session moves to another node.
//
// Purpose: a connection with nothing under way is taken from its session and admitted again at the
// node where the client is connected, with its login and a CONNECT that is made from its terms. It
// waits for the partition as any other does, and gets no CONNACK. Thread: confined to the shard.
// Limits: kHops relays; where anything fails the connection is closed, and the client reconnects.
// Source of the rules: docs/adr/0028.
#pragma once

#include <cstdint>
#include <string>

#include "broker/clients/lifecycle.h"
#include "broker/clients/session_manager.h"
#include "broker/shard/services.h"

namespace skein::shard::clients {

class Resumption : private Uses<Env, ClusterMap, ConnectionTable> {
 public:
  // The client's node may relay it to the old owner until it has heard of the new one.
  static constexpr uint8_t kHops = 8;
  // The will waits so long for the connection, which waits less for its partition.
  static constexpr TimeMs kWillWaitsMs = 15'000;
  // A session that could expire on the way loses its connection instead.
  static constexpr uint32_t kLeastExpirySeconds = 30;

  Resumption(Uses uses, Lifecycle* lifecycle, SessionManager* manager)
      : Uses(uses), lifecycle_(*lifecycle), manager_(*manager) {}

  // The session is connected, and its partition is about to move. True: it is offline now, and its
  // connection is in ConnectionTable::departures. False: nothing was changed.
  bool Suspend(session::Session& session);

  // The session is as the connection has left it: no other has had it since. It may be null.
  static bool Awaits(const session::Session* session, const auth::Decision& login, TimeMs now);

 private:
  bool IsQuiet(const Connection& connection, const session::Session& session) const;

  Lifecycle& lifecycle_;
  SessionManager& manager_;
};

}  // namespace skein::shard::clients
