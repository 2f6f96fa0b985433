// All clients of one shard, wherever they are connected.
//
// Purpose: a client is served here (ClientIo), is connected here and served by another node
// (Relays), or is connected to another node and served here (RelayedClients). This class dispatches
// events and mail to these three, and moves clients between them. Owner: Core. Thread: confined to
// the shard. Limits: kRecheckSlice certificates a turn.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "broker/shard/clients/client_io.h"
#include "broker/shard/clients/event_tag.h"
#include "broker/shard/clients/load_shedder.h"
#include "broker/shard/clients/relayed_clients.h"
#include "broker/shard/clients/relays.h"

namespace skein::shard::clients {

class Clients final : public Module,
                      private Uses<Env, ClusterMap, Journal, Postbox, ConnectionTable, SessionTable,
                                   TimerWheel, Quota, Diagnostics> {
 public:
  static constexpr size_t kRecheckSlice = 500;

  Clients(Uses uses, PacketReader* reader, Lifecycle* lifecycle, publish::Deliverer* deliverer,
          Backlogs* backlogs, EdgeRouter* router, EdgePermits* permits, Dismissals* dismissals,
          WillLogins* will_logins)
      : Uses(uses),
        shedder_(uses),
        io_(uses, reader, lifecycle, deliverer, backlogs),
        relays_(uses, router, will_logins),
        relayed_(uses, lifecycle, &io_, &shedder_, permits, dismissals) {}

  LoadShedder& shedder() { return shedder_; }
  ClientIo& io() { return io_; }
  Relays& relays() { return relays_; }
  RelayedClients& relayed() { return relayed_; }
  // Counts local clients and relayed clients in both directions.
  size_t size() const { return connections_.size() + relays_.size(); }

  // --- input
  void OpenConnector(int fd);
  // tag: with EventSource::kClient or kRelay.
  void OnEvent(uint64_t tag, SocketEvents events) {
    if (SourceOf(tag) == EventSource::kClient) return io_.OnEvent(IdOf(tag), events);
    relays_.OnEvent(IdOf(tag), events);
  }
  void OnMail(ShardAddress from, RelayMail mail);
  void OnMail(ShardAddress /*from*/, WillWatch will) { relays_.OnWillWatch(std::move(will)); }
  void OnMail(ShardAddress /*from*/, std::unique_ptr<MovedConnection> moved) {
    io_.Adopt(std::move(moved));
  }
  // Ends the connections that are relayed to or from the peer.
  void EndRelays(NodeNumber peer);
  // See ConnectionTable::behind.
  void ServeBehind();

  // After a reload: closes the connections whose certificates are revoked, over the next turns.
  void RecheckCertificates() { recheck_next_ = 0; }
  // Returns true if certificates remain to be checked in the next turn.
  bool OnTurn() override {
    if (io_.callers_due() <= env_.now) io_.RunCallers();
    return recheck_next_ != kAllChecked && RecheckSome();
  }

  // --- output
  bool OnDurable(session::Lsn /*durable*/) override { return relays_.RunRouter(); }
  TimeMs NextWake() const override { return std::min(relays_.next_at(), io_.callers_due()); }
  void Move();
  // Writes or closes the connections of ConnectionTable::dirty. That may make some of them dirty
  // again.
  void Flush();
  // Closes all remaining connections without a DISCONNECT, because the process ends.
  void CloseAll();

 private:
  static constexpr size_t kAllChecked = SIZE_MAX;

  bool RecheckSome();
  void Close(Connection& connection);

  LoadShedder shedder_;
  ClientIo io_;
  Relays relays_;
  RelayedClients relayed_;
  size_t recheck_next_ = kAllChecked;  // counts the slots of io_, then those of relays_
  std::vector<ConnectionSlot> flushing_;
};

}  // namespace skein::shard::clients
