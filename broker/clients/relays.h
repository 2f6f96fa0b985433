// Clients that are connected here and have their session on another node.
//
// Purpose: moves bytes between the clients' network connections and the nodes that own their
// sessions (relay.h has the rules of it). Owner: Clients. Thread: confined to the shard. Limits:
// those of relay.h; the connections count with all others of their listener.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/clients/listeners.h"
#include "broker/clients/relay.h"
#include "broker/clients/sockets.h"
#include "broker/shard/services.h"

namespace skein::shard::clients {

class Relays : private Uses<Env, ClusterMap, Postbox, Quota> {
 public:
  explicit Relays(Uses uses)
      : Uses(uses), sockets_(*env_.ports.sockets), listeners_(*env_.ports.listeners) {}

  // A client that has sent its CONNECT, with all bytes from there on.
  void Start(MovedConnection client, ShardAddress owner);
  // id: of its EventTag.
  void OnEvent(uint64_t id, SocketEvents events);
  // What the owner sends.
  void OnMail(ShardAddress from, const RelayMail& mail);
  // Ends the relay of a client that its owner gives back. Null: bytes were under way, with which
  // the owner will give it back again; or its connection is closed.
  std::unique_ptr<MovedConnection> OnReturn(ShardAddress from, RelayOpen* open);

  // The owner's node is gone.
  void EndOf(NodeNumber node);
  // Those whose clients have not read so many bytes, if their users give way.
  void EndSlow(uint64_t least);
  void Weigh(Tally* memory) const;
  // The owner tells the client to go. False: the slot is free, or the client has been told.
  bool SendAway(size_t slot);
  void CloseAll();

  size_t size() const { return count_; }
  // For walks in slices.
  size_t slots() const { return relays_.size(); }
  // After a reload: if the client's certificate is revoked now.
  void CloseIfRevoked(size_t slot);

 private:
  static constexpr size_t kReadBytes = 64 * 1024;

  // What the owner has to know of the client.
  RelayOpen Introduce(MovedConnection* client) const;
  Relay& Add();
  void OnData(ShardAddress from, const RelayData& data);
  void OnCredit(ShardAddress from, const RelayCredit& credit);
  void OnEnd(ShardAddress from, const RelayEnd& end);

  Relay* Find(uint64_t id);
  Relay* Find(ShardAddress owner, uint64_t id);  // null if it is not that owner's
  ClientSocket SocketOf(const Relay& relay) const {
    return {sockets_, relay.fd, relay.transport.get()};
  }
  void Read(Relay* relay);
  void OnClientEnd(Relay* relay);
  // False: it is gone.
  bool Write(Relay* relay);
  void Watch(Relay* relay);
  void Close(Relay* relay, bool tell);
  void Free(Relay* relay);

  Sockets& sockets_;
  Listeners& listeners_;
  std::vector<std::unique_ptr<Relay>> relays_;  // by slot
  std::vector<uint32_t> free_;
  std::string buffer_;
  size_t count_ = 0;
  uint32_t generation_ = 0;
};

}  // namespace skein::shard::clients
