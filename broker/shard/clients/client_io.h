// Network I/O for the connections of a shard's clients.
//
// Purpose: passes clients' input to PacketReader, writes their output, and closes or hands over
// their connections. Plain TCP is read and written at the descriptor, all else through its
// net::Transport. A client that is connected to another node has a RelayTransport and no descriptor
// (fd is -1); RelayedClients moves its bytes. Owner: Clients. Thread: confined to the shard.
// Limits: one read takes kReadBytes, one turn of a connection Limits::read_slice_bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "broker/shard/clients/backlogs.h"
#include "broker/shard/clients/body_turns.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/listeners.h"
#include "broker/shard/clients/packet_reader.h"
#include "broker/shard/clients/transport_deadlines.h"
#include "broker/shard/kernel/sockets.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::clients {

class ClientIo
    : private Uses<Env, Journal, ConnectionTable, SessionTable, TimerWheel, Diagnostics> {
 public:
  ClientIo(Uses uses, PacketReader* reader, Lifecycle* lifecycle, publish::Deliverer* deliverer,
           Backlogs* backlogs);

  // The listener must have counted the client already. transport: null for plain TCP. The returned
  // connection is in state kFree if it had to be closed at once.
  Connection& Open(int fd, std::unique_ptr<net::Transport> transport, uint16_t listener,
                   TimeMs accepted_at, std::unique_ptr<auth::Decision> login = nullptr);
  // Takes over a connection that another shard has detached.
  void Adopt(std::unique_ptr<MovedConnection> moved);
  // Like Adopt(), for a client that was served before and resumes. Ignores a null client.
  void Readmit(std::unique_ptr<MovedConnection> client);
  void Readmit(ConnectionTable::Departure* move);
  // Frees the connection's slot, as the client leaves this shard. Its listener still counts it.
  MovedConnection Detach(ConnectionTable::Departure* move);

  // id: from the event's EventTag.
  void OnEvent(uint64_t id, SocketEvents events);
  void Read(Connection& connection);
  // Returns the listener if the client has not logged in. The runner then calls
  // ContinueHandshake() later, instead of OnEvent() now.
  std::optional<uint16_t> TakeHandshake(uint64_t id, SocketEvents events);
  // A cheap test before TakeHandshake().
  bool MayBeHandshake(uint64_t id) const {
    return connections_[static_cast<ConnectionSlot>(id & UINT32_MAX)].handshaking;
  }
  // The socket is not watched for input until ContinueHandshake() has read it.
  void PostponeHandshake(uint64_t id);
  void ContinueHandshake(uint64_t id);
  // Reads input that a transport still buffers after a full read slice or a pause. No socket event
  // announces such input.
  void ReadAgain();
  bool has_unread() const { return !read_again_.empty(); }
  // Parses a slice of the HTTP callers' bodies, and has those settled whose deadlines have come.
  void RunCallers();
  TimeMs callers_due() const { return bodies_.empty() ? deadlines_.next() : env_.now; }

  // Writes the output, then shuts down or watches the socket as the connection's state requires.
  // Returns false if the caller must close the connection.
  bool Settle(Connection& connection);
  // Reads a serving client's input and writes the resulting output, in the middle of a turn.
  void Exchange(Connection& connection);
  void Close(Connection& connection);
  // The client is gone; the connection is closed at the end of the turn.
  void OnGone(Connection& connection, EndCause cause = EndCause::kLost);
  // Closes this shard's handshakes that new connections on any shard have displaced.
  void CloseDisplaced();

  // The number of slots, for iterating over the connections in slices.
  size_t slots() const { return connections_.transport_slots(); }
  void CloseIfRevoked(Connection& connection);

  net::Transport* TransportOf(const Connection& connection) const {
    return connections_.TransportOf(connection);
  }

 private:
  bool MayRead(const Connection& connection) const {
    return !connection.read_paused || (connection.awaits_answers && OnlySubscribesWait(connection));
  }
  // True if nothing of what the client has sent would outlast its connection.
  bool OnlySubscribesWait(const Connection& connection) const;
  static constexpr size_t kReadBytes = 64 * 1024;

  // Returns null if the connection has been closed since.
  Connection* OfEvent(uint64_t id) const;
  void Release(Connection& connection);
  // Call after output was written. Sends the session's next messages.
  void OnDrained(Connection& connection);
  ClientSocket SocketOf(const Connection& connection, net::Transport* transport) const {
    return {sockets_, connection.fd, transport};
  }
  // Returns false if nothing more can be read now.
  bool ReadOnce(Connection& connection, net::Transport* transport, size_t wanted, size_t* left);
  void ReadLater(Connection& connection);
  bool Write(Connection& connection, net::Transport* transport);
  // Returns false if another client has taken the place of the connection.
  bool AdvanceHttp(Connection& connection);
  void EndHandshake(Connection& connection);
  void ForgetHandshake(const Connection& connection);
  void SettleLingering(Connection& connection, net::Transport* transport);
  bool WatchAgain(Connection& connection);  // false: the socket is still not watched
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
  std::vector<SlotAndGeneration> read_again_;
  TransportDeadlines deadlines_;
  BodyTurns bodies_;
  std::unordered_map<ConnectionSlot, OpenHandshakes::Entry> open_handshakes_;  // this shard's
};

}  // namespace skein::shard::clients
