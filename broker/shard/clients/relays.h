// Clients that are connected here and have their session on another node.
//
// Purpose: moves bytes between the clients' network connections and the nodes that own their
// sessions (see relay.h). Owner: Clients. Thread: confined to the shard. Limits: those of relay.h;
// the connections count with all others of their listener.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/shard/clients/edge_router.h"
#include "broker/shard/clients/listeners.h"
#include "broker/shard/clients/relay.h"
#include "broker/shard/clients/will_logins.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/kernel/sockets.h"

namespace skein::shard::clients {

class Relays : private Uses<Env, ClusterMap, Postbox, Quota> {
 public:
  Relays(Uses uses, EdgeRouter* router, WillLogins* will_logins)
      : Uses(uses),
        router_(*router),
        will_logins_(*will_logins),
        sockets_(*env_.ports.sockets),
        listeners_(*env_.ports.listeners) {}

  // Starts to relay a client that has sent CONNECT. Its unread bytes begin with that packet.
  void Start(MovedConnection client, ShardAddress owner);
  // id: from the event's EventTag.
  void OnEvent(uint64_t id, SocketEvents events);
  void OnMail(ShardAddress from, const RelayMail& mail);
  void OnWillWatch(WillWatch will);
  // Ends the relay of a client that its owner returns. Returns null if the connection is closed, or
  // if bytes were in flight; the owner then returns the client again with those bytes.
  std::unique_ptr<MovedConnection> OnReturn(ShardAddress from, RelayOpen* open);

  // Writes the PUBACKs of EdgeRouter. Returns true if it needs another turn.
  bool RunRouter() { return router_.has_work() && ServeRouted(); }
  TimeMs next_at() const { return router_.next_at(); }

  // Closes the relays to a node whose link is down.
  void EndOf(NodeNumber node);
  // Closes relays with at least `least` unwritten bytes, if Quota::LosesBacklogs() for the user.
  void EndSlow(uint64_t least);
  void Weigh(Tally* memory) const;
  // Asks the owner to end the client. Returns false if the relay is absent, ending or unlinked.
  // gently: see Dismissals.
  bool AskOwnerToDisconnect(size_t slot, bool gently);
  // Returns kNever if the relay is absent or ending.
  TimeMs ServedSince(size_t slot) const {
    const Relay* const relay = relays_[slot].get();
    return relay == nullptr || relay->ending() || relay->left() ? kNever : relay->started_at;
  }
  void CloseAll();

  size_t size() const { return relays_.size() - free_.size(); }
  // The number of slots, for iterating over the relays in slices.
  size_t slots() const { return relays_.size(); }
  // Call after a reload. Closes the relay if its certificate or its password is no longer valid.
  void CloseIfRevoked(size_t slot);

 private:
  static constexpr size_t kReadBytes = 64 * 1024;

  // Builds the mail that describes the client to the owner.
  RelayOpen Introduce(MovedConnection* client) const;
  Relay& Add();
  bool ServeRouted();
  // Writes, and goes on with whatever has waited for the publishes of EdgeRouter.
  void Serve(Relay* relay);
  void OnData(ShardAddress from, const RelayData& data);
  void OnCredit(ShardAddress from, const RelayCredit& credit);
  void OnEnd(ShardAddress from, const RelayEnd& end);

  Relay* Find(uint64_t id);
  Relay* Find(ShardAddress owner, uint64_t id);  // null if the relay has another owner
  ClientSocket SocketOf(const Relay& relay) const {
    return {sockets_, relay.fd, relay.transport.get()};
  }
  // Clients that leave now may have given up on this node. Each owner hears of it once a turn.
  void ReportStall(const Relay& relay);
  void Read(Relay* relay);
  // Passes the end of the input or of the connection on, if it is due. The relay may then be gone.
  void AfterRead(Relay* relay);
  void OnClientEnd(Relay* relay);
  // The connection has failed, perhaps with unread input.
  void OnReset(Relay* relay);
  void Leave(Relay* relay, Relay::ClientSide side);
  // Returns false if the write failed. The relay may then be gone.
  bool Write(Relay* relay);
  void Watch(Relay* relay);
  void Close(Relay* relay, bool tell);
  void Free(Relay* relay);

  EdgeRouter& router_;
  WillLogins& will_logins_;
  Sockets& sockets_;
  Listeners& listeners_;
  EdgeRouter::RelayTable relays_;
  std::vector<uint64_t> changed_;  // by EdgeRouter::Run()
  std::vector<uint32_t> free_;
  std::map<ShardAddress, TimeMs> stall_told_at_;
  std::string buffer_;
  uint32_t generation_ = 0;
};

}  // namespace skein::shard::clients
