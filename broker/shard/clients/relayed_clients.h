// Clients that are connected to another node and have their session here.
//
// Purpose: feeds the bytes that edge nodes relay into each client's RelayTransport, and sends the
// shard's output back (see relay.h). To ClientIo such a client is an ordinary connection without a
// descriptor. Owner: Clients. Thread: confined to the shard. Life cycle: clients wait until
// Serve(), as local clients do. Limits: see relay.h; a client counts among the handshakes of the
// local listener that matches its listener at the edge.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/clients/client_io.h"
#include "broker/shard/clients/dismissals.h"
#include "broker/shard/clients/edge_permits.h"
#include "broker/shard/clients/load_shedder.h"
#include "broker/shard/clients/relay.h"

namespace skein::shard::clients {

class RelayedClients : private Uses<Env, ClusterMap, Postbox, ConnectionTable> {
 public:
  RelayedClients(Uses uses, Lifecycle* lifecycle, ClientIo* clients, LoadShedder* shedder,
                 EdgePermits* permits, Dismissals* dismissals)
      : Uses(uses),
        lifecycle_(*lifecycle),
        clients_(*clients),
        shedder_(*shedder),
        permits_(*permits),
        dismissals_(*dismissals) {}

  static bool Has(const Connection& connection) { return connection.fd < 0; }

  void Serve();
  void OnMail(ShardAddress from, RelayMail* mail);
  // Ends the clients of an edge node whose link is down.
  void EndOf(NodeNumber node);

  // Sends the connection's output to its edge. Call after ClientIo::Settle().
  void Settle(Connection& connection);
  void Close(Connection& connection);
  // Returns a client to its edge (see Resumption). Repeats that if more bytes were in flight.
  void Return(ConnectionTable::Departure* move);

  // Call once a turn, after the mail is sent. Refills RelayRoom::turn, so that waiting connections
  // are written in the next turn, in order. Returns true if another turn is needed.
  bool Resume() { return spent_ && ResumeSome(); }

 private:
  struct Edge {
    std::shared_ptr<RelayRoom> room = std::make_shared<RelayRoom>();
    std::deque<SlotAndGeneration> waiting;  // for RelayRoom::turn
  };

  // A client that was returned to its edge, until the edge confirms that.
  struct Returned {
    std::string unread;
    auth::Decision login;
    uint64_t received = 0;
    uint64_t most_received = 0;
    bool grown = false;  // more bytes have arrived since the last GiveBack()
  };
  using RelayKey = std::pair<ShardAddress, uint64_t>;

  bool ResumeSome();
  void GiveBack(const RelayKey& key, const Returned& client);
  void OnOpen(ShardAddress from, RelayOpen* open);
  void OnData(ShardAddress from, const RelayData& data);
  void OnCredit(ShardAddress from, const RelayCredit& credit);
  void OnEnd(ShardAddress from, const RelayEnd& end);
  void OnTraffic(ShardAddress from, const RelayTraffic& traffic);

  // Returns the local listener whose limits apply. The edge has authenticated the client.
  uint16_t ListenerFor(const RelayOpen& open) const;
  // Returns null if the connection has ended.
  Connection* Find(ShardAddress from, uint64_t relay);
  RelayTransport& TransportOf(const Connection& connection) const {
    return static_cast<RelayTransport&>(*clients_.TransportOf(connection));
  }

  Lifecycle& lifecycle_;
  ClientIo& clients_;
  LoadShedder& shedder_;
  EdgePermits& permits_;
  Dismissals& dismissals_;
  absl::flat_hash_map<RelayKey, SlotAndGeneration> relayed_;
  absl::flat_hash_map<RelayKey, Returned> returned_;
  std::vector<RelayKey> grown_;  // given back again once a turn
  std::map<NodeNumber, Edge> edges_;
  std::vector<std::pair<ShardAddress, RelayMail>> held_;  // until Serve()
  bool serving_ = false;
  bool spent_ = false;  // a RelayRoom::turn may need a refill, or grown_ is not empty
};

}  // namespace skein::shard::clients
