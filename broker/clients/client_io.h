// The connections of a shard's clients, towards the network.
//
// Purpose: reads what clients send and gives it to PacketReader; writes their output; closes what
// has ended, or hands it to whoever goes on with it. Plain TCP is read and written at the
// descriptor, all else through its net::Transport. A client that is connected to another node has a
// RelayTransport and no descriptor (fd is -1); RelayedClients moves its bytes. Owner: Clients.
// Thread: confined to the shard. Limits: one read takes kReadBytes, one turn of a connection
// Limits::read_slice_bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/clients/backlogs.h"
#include "broker/clients/lifecycle.h"
#include "broker/clients/listeners.h"
#include "broker/clients/packet_reader.h"
#include "broker/clients/sockets.h"
#include "broker/publish/deliverer.h"

namespace skein::shard::clients {

class ClientIo
    : private Uses<Env, Journal, ConnectionTable, SessionTable, TimerWheel, Diagnostics> {
 public:
  ClientIo(Uses uses, PacketReader* reader, Lifecycle* lifecycle, publish::Deliverer* deliverer,
           Backlogs* backlogs);

  // A client that counts at its listener already. transport: null for plain TCP. The result is free
  // if the connection had to be closed at once.
  Connection& Open(int fd, std::unique_ptr<net::Transport> transport, uint16_t listener,
                   TimeMs accepted_at, std::unique_ptr<auth::Decision> login = nullptr);
  // Goes on with one that another shard has detached.
  void Adopt(std::unique_ptr<MovedConnection> moved);
  // The same for a client that has been served, and resumes. Null: nothing is done.
  void Readmit(std::unique_ptr<MovedConnection> client);
  void Readmit(ConnectionTable::Departure* move);
  // The client leaves this shard, and its connection is free. It goes on counting.
  MovedConnection Detach(ConnectionTable::Departure* move);

  // id: of its EventTag.
  void OnEvent(uint64_t id, SocketEvents events);
  void Read(Connection& connection);
  // What no event announces: input that a transport holds, when its turn was over or its reader
  // paused.
  void ReadAgain();
  bool has_unread() const { return !read_again_.empty(); }

  // Writes what the connection has, then shuts or watches it as its state says. False: it is to be
  // closed.
  bool Settle(Connection& connection);
  // In the middle of a turn: reads what a serving client has sent, and writes what it is then
  // given.
  void Exchange(Connection& connection);
  void Close(Connection& connection);
  // The client is gone; the connection is closed at the end of the turn.
  void OnGone(Connection& connection, EndReason why = EndReason::kClosed);
  // Unfinished connections that had to give way to new ones, on whichever shard those came.
  void CloseDisplaced();

  // For walks in slices.
  size_t slots() const { return transports_.size(); }
  // After a reload: if its certificate is revoked now.
  void CloseIfRevoked(Connection& connection);

  Peer PeerOf(const Connection& connection) const;
  net::Transport* TransportOf(const Connection& connection) const {
    return connection.slot < transports_.size() ? transports_[connection.slot].get() : nullptr;
  }

 private:
  static constexpr size_t kReadBytes = 64 * 1024;

  Connection& Accept(int fd, uint16_t listener, TimeMs accepted_at,
                     std::unique_ptr<auth::Decision> login);
  void Release(Connection& connection);
  // Output was written; more may be sent now.
  void OnDrained(Connection& connection);
  ClientSocket SocketOf(const Connection& connection, net::Transport* transport) const {
    return {sockets_, connection.fd, transport};
  }
  // One read. False: nothing more can be read now.
  bool ReadOnce(Connection& connection, net::Transport* transport, size_t wanted, size_t* left);
  void ReadLater(Connection& connection);
  bool Write(Connection& connection, net::Transport* transport);
  void EndHandshake(Connection& connection);
  void ForgetHandshake(const Connection& connection);
  void SettleLingering(Connection& connection, net::Transport* transport);
  void UpdateInterest(Connection& connection, const net::Transport* transport);
  void OnReadFailed(Connection& connection, const net::IoResult& result);
  void LogTransportFailure(const Connection& connection);

  PacketReader& reader_;
  Lifecycle& lifecycle_;
  publish::Deliverer& deliverer_;
  Backlogs& backlogs_;
  Sockets& sockets_;
  Listeners& listeners_;
  const std::unique_ptr<char[]> read_buffer_;
  std::vector<std::unique_ptr<net::Transport>> transports_;  // by slot; plain TCP has none
  std::vector<SlotAndGeneration> read_again_;
  std::unordered_map<ConnectionSlot, OpenHandshakes::Entry> open_handshakes_;  // this shard's
  // A CONNECT asks for its client's address several times, and each would be a system call.
  mutable SlotAndGeneration addressed_{UINT32_MAX, 0};
  mutable net::PeerAddress address_;
};

}  // namespace skein::shard::clients
