// The port through which a bridge reaches the remote broker.
//
// Thread: the connector's; no call waits. Errors: they end the client's connection
// (Client::Fail()).
#pragma once

#include "broker/connectors/client.h"

namespace skein::connectors {

class Link {
 public:
  virtual ~Link() = default;

  // Begins to connect, to the next address if there are several.
  virtual void Open() = 0;
  // Gives the client what has come, if `wanted`. True: there is more.
  virtual bool Read(Client* client, TimeMs now, bool wanted) = 0;
  // Of its output, what the network takes now.
  virtual void Write(Client* client) = 0;
  virtual void Close() = 0;
};

}  // namespace skein::connectors
