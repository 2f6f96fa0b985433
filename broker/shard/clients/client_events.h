// What clients do, as messages below $SYS.
//
// Purpose: tells subscribers on all nodes who connects and who goes:
// $SYS/brokers/{node}/clients/{client_id}/connected and .../disconnected, with a JSON object. In
// the client id '%', '/', '+', '#' and control characters are written as %XX, for a topic name has
// no room for them. QoS 0, not retained. Off unless ShardOptions::client_events is set: each costs
// a publish, and a client id may say more than everybody should know. Thread: confined to the
// shard. Limits: as any publish at QoS 0: what cannot be taken at once is dropped and counted.
#pragma once

#include <string>
#include <string_view>

#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/dispatcher.h"

namespace skein::shard::clients {

class ClientEvents : private Uses<Env, ConnectionTable, SessionTable> {
 public:
  ClientEvents(Uses uses, publish::Dispatcher* dispatcher) : Uses(uses), dispatcher_(*dispatcher) {}

  // Both of a connection with a session.
  void Connected(const Connection& connection) {
    if (env_.options.client_events && !connection.http) [[unlikely]]
      TellConnected(connection);
  }
  void Disconnected(const Connection& connection, EndReason why) {
    if (env_.options.client_events && !connection.http) [[unlikely]]
      TellDisconnected(connection, why);
  }

 private:
  void TellConnected(const Connection& connection);
  void TellDisconnected(const Connection& connection, EndReason why);
  void Tell(std::string_view client_id, std::string_view what, std::string_view payload);

  publish::Dispatcher& dispatcher_;
};

}  // namespace skein::shard::clients
