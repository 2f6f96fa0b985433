// Clients that are connected to another node and have their session here.
//
// Purpose: brings what other nodes send of their clients to RelayTransports, and sends what the
// shard has written into these (relay.h has the rules of it). To ClientIo such a client is a
// connection as any other, without a descriptor. Owner: Clients. Thread: confined to the shard.
// Life cycle: until Serve() clients wait as those of our own listeners do. Limits: those of
// relay.h; a client counts among the handshakes of the listener here that is like its own.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/clients/client_io.h"
#include "broker/clients/load_shedder.h"
#include "broker/clients/relay.h"

namespace skein::shard::clients {

class RelayedClients : private Uses<Env, ClusterMap, Postbox, ConnectionTable> {
 public:
  RelayedClients(Uses uses, Lifecycle* lifecycle, ClientIo* clients, LoadShedder* shedder)
      : Uses(uses), lifecycle_(*lifecycle), clients_(*clients), shedder_(*shedder) {}

  static bool Has(const Connection& connection) { return connection.fd < 0; }

  void Serve();
  // What a client's node sends.
  void OnMail(ShardAddress from, RelayMail* mail);
  // The clients' node is gone.
  void EndOf(NodeNumber node);

  // After ClientIo::Settle(): sends on what was written.
  void Settle(const Connection& connection);
  void Close(Connection& connection);
  // Gives a client back to its node, see Resumption; and again with any bytes that cross that.
  void Return(ConnectionTable::Departure* move);

  // Once a turn, when its mail is sent: there is new room, and connections that have waited for it
  // are written in the next turn, in order. True: there are some.
  bool Resume() { return spent_ && ResumeSome(); }

 private:
  struct Edge {
    std::shared_ptr<RelayRoom> room = std::make_shared<RelayRoom>();
    std::deque<SlotAndGeneration> waiting;  // for RelayRoom::turn
  };

  // A client that was given back, until its node has taken it.
  struct Returned {
    std::string unread;
    auth::Decision login;
    uint64_t received = 0;
    uint64_t most_received = 0;
    bool grown = false;  // its node has yet to hear of the last bytes
  };
  using RelayKey = std::pair<ShardAddress, uint64_t>;

  bool ResumeSome();
  void GiveBack(const RelayKey& key, const Returned& client);
  void OnOpen(ShardAddress from, RelayOpen* open);
  void OnData(ShardAddress from, const RelayData& data);
  void OnCredit(ShardAddress from, const RelayCredit& credit);
  void OnEnd(ShardAddress from, const RelayEnd& end);

  // The listener here whose limits hold for the client; the edge has authenticated it.
  uint16_t ListenerFor(const RelayOpen& open) const;
  // Null: it has ended.
  Connection* Find(ShardAddress from, uint64_t relay);
  RelayTransport& TransportOf(const Connection& connection) const {
    return static_cast<RelayTransport&>(*clients_.TransportOf(connection));
  }

  Lifecycle& lifecycle_;
  ClientIo& clients_;
  LoadShedder& shedder_;
  absl::flat_hash_map<RelayKey, SlotAndGeneration> relayed_;
  absl::flat_hash_map<RelayKey, Returned> returned_;
  std::vector<RelayKey> grown_;  // given back again once a turn
  std::map<NodeNumber, Edge> edges_;
  std::vector<std::pair<ShardAddress, RelayMail>> held_;  // until Serve()
  bool serving_ = false;
  bool spent_ = false;  // a RelayRoom::turn may not be whole, or grown_ is not empty
};

}  // namespace skein::shard::clients
