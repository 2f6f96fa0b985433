#include "broker/shard/clients/client_io.h"

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "broker/mqtt/codec.h"
#include "broker/shard/clients/event_tag.h"

namespace skein::shard::clients {
namespace {

constexpr size_t kIovecs = 64;

// Packs the slot and as many bits of the generation as fit.
uint64_t EventId(const Connection& connection) {
  return IdOf(uint64_t{connection.generation} << 32 | connection.slot);
}

uint64_t TagOf(const Connection& connection) {
  return EventTag(EventSource::kClient, EventId(connection));
}

// A client that closes its socket with unread output resets the connection. Its last packets, such
// as DISCONNECT, can still be read. So the read that follows the hang-up ends such a connection.
bool SurvivesWrite(const Connection& connection, const net::IoResult& wrote) {
  if (wrote.status == net::IoStatus::kOk || wrote.status == net::IoStatus::kWouldBlock) return true;
  return (wrote.error == ECONNRESET || wrote.error == EPIPE) && connection.open() &&
         !connection.handshaking && (!connection.read_paused || connection.awaits_answers);
}

}  // namespace

ClientIo::ClientIo(Uses uses, PacketReader* reader, Lifecycle* lifecycle,
                   publish::Deliverer* deliverer, Backlogs* backlogs)
    : Uses(uses),
      reader_(*reader),
      lifecycle_(*lifecycle),
      deliverer_(*deliverer),
      backlogs_(*backlogs),
      sockets_(*env_.ports.sockets),
      listeners_(*env_.ports.listeners),
      read_buffer_(new char[kReadBytes]),
      bodies_(uses) {}

// --- how connections come and go -----------------------------------------------------------------

void ClientIo::Release(Connection& connection) {
  backlogs_.Forget(connection);
  if (connection.http) {
    deadlines_.Forget(connection);
    connections_.waiting_callers.Forget(connection.slot);
  }
  connection.out.Clear(connections_.chunks);
  wheel_.Cancel(&connection.timer);
  connections_.Free(connection);
}

Connection& ClientIo::Open(int fd, std::unique_ptr<net::Transport> transport, uint16_t listener,
                           TimeMs accepted_at, std::unique_ptr<auth::Decision> login) {
  Connection& connection = connections_.Open();
  connection.fd = fd;
  connection.listener = listener;
  connection.internal = env_.options.listeners[listener].internal;
  connection.http = fd >= 0 && env_.options.listeners[listener].http;
  connection.last_activity = env_.now;
  if (login != nullptr) {
    connection.resumes = login->resume_hops > 0;
    connection.auth = std::make_unique<AuthState>();
    connection.auth->login = std::move(login);
  }
  wheel_.Schedule(&connection.timer, accepted_at + env_.limits.connect_timeout_ms);
  connection.handshaking = !connection.internal;
  if (connection.handshaking && fd >= 0) {
    const OpenHandshakes::Entry entry{listener, accepted_at, env_.options.id, connection.slot,
                                      connection.generation};
    open_handshakes_[connection.slot] = entry;
    listeners_.open_handshakes().Add(entry);
  }
  connections_.SetTransport(connection, std::move(transport));
  if (fd >= 0 && !sockets_.Watch(fd, TagOf(connection))) Close(connection);
  return connection;
}

void ClientIo::Adopt(std::unique_ptr<MovedConnection> moved) {
  Connection& connection = Open(moved->fd, std::move(moved->transport), moved->listener,
                                moved->accepted_at, std::move(moved->login));
  if (connection.state == Connection::State::kFree) return;
  const net::Transport* const transport = TransportOf(connection);
  reader_.Receive(connection, moved->unread);
  if (transport == nullptr) return;
  if (transport->has_input()) ReadLater(connection);
  connections_.MarkDirty(connection);  // the transport may have output
}

void ClientIo::Readmit(std::unique_ptr<MovedConnection> client) {
  if (client == nullptr) return;
  listeners_.BeginHandshake(client->listener, UINT32_MAX, env_.now);
  Adopt(std::move(client));
}

void ClientIo::Readmit(ConnectionTable::Departure* move) {
  Connection& connection = connections_[move->slot];
  if (connection.handshaking) EndHandshake(connection);
  Readmit(std::make_unique<MovedConnection>(Detach(move)));
}

MovedConnection ClientIo::Detach(ConnectionTable::Departure* move) {
  Connection& connection = connections_[move->slot];
  MovedConnection moved;
  moved.fd = connection.fd;
  moved.transport = connections_.SetTransport(connection, nullptr);
  moved.listener = connection.listener;
  moved.accepted_at = env_.now;
  moved.unread = std::move(move->unread);
  moved.login = std::move(move->login);
  ForgetHandshake(connection);
  sockets_.Unwatch(connection.fd);
  Release(connection);
  return moved;
}

void ClientIo::Close(Connection& connection) {
  const int fd = connection.fd;
  if (fd >= 0) sockets_.Unwatch(fd);
  if (connection.handshaking) EndHandshake(connection);
  connections_.SetTransport(connection, nullptr);
  if (fd >= 0) {
    if (!connection.internal) listeners_.CountClosed(fd, connection.listener);
    sockets_.Close(fd);
    env_.stats.connections_closed.Add();
  }
  Release(connection);
}

void ClientIo::OnGone(Connection& connection, EndCause cause) {
  lifecycle_.OnTransportClosed(connection, cause);
  connections_.MarkDirty(connection);
}

void ClientIo::EndHandshake(Connection& connection) {
  connection.handshaking = false;
  listeners_.EndHandshake(connection.listener);
  ForgetHandshake(connection);
}

void ClientIo::ForgetHandshake(const Connection& connection) {
  if (const auto known = open_handshakes_.extract(connection.slot))
    listeners_.open_handshakes().Remove(known.mapped());
}

void ClientIo::CloseDisplaced() {
  for (const auto& entry : listeners_.open_handshakes().TakeDisplaced(env_.options.id)) {
    Connection* const connection = connections_.Find(entry.slot, entry.generation);
    if (connection == nullptr || connection->state >= Connection::State::kConnecting) continue;
    env_.stats.connect_timeouts.Add();
    lifecycle_.Close(*connection, EndCause::kHandshakeDisplaced);
  }
}

void ClientIo::CloseIfRevoked(Connection& connection) {
  if (listeners_.Revokes(connection.listener, TransportOf(connection)))
    lifecycle_.Close(connection, EndCause::kLoginRevoked);
}

// --- what clients send ---------------------------------------------------------------------------

// The end of such a client has to show at once, or the web server would work for nobody.
[[gnu::cold]] bool ClientIo::OnlySubscribesWait(const Connection& connection) const {
  constexpr size_t kMaxWaitingBytes = 4'096;
  if (connection.state != Connection::State::kServing || sessions_[connection.session].durable() ||
      connection.partial.size() > kMaxWaitingBytes)
    return false;
  for (std::string_view rest = connection.partial; !rest.empty();) {
    const mqtt::FrameResult next = mqtt::NextFrame(rest, UINT32_MAX, connection.version);
    if (next.status != mqtt::FrameStatus::kComplete) return false;
    const mqtt::PacketType type = next.frame.type;
    if (type != mqtt::PacketType::kSubscribe && type != mqtt::PacketType::kPingreq &&
        type != mqtt::PacketType::kDisconnect)
      return false;
    rest.remove_prefix(next.frame.size);
  }
  return true;
}

Connection* ClientIo::OfEvent(uint64_t id) const {
  Connection& connection = connections_[static_cast<ConnectionSlot>(id & UINT32_MAX)];
  const bool same = connection.state != Connection::State::kFree && EventId(connection) == id;
  return same ? &connection : nullptr;
}

void ClientIo::RunCallers() {
  bodies_.Run();
  while (deadlines_.next() <= env_.now)
    connections_.MarkDirty(connections_[deadlines_.TakeNext()]);
}

std::optional<uint16_t> ClientIo::TakeHandshake(uint64_t id, SocketEvents events) {
  Connection* const connection = OfEvent(id);
  if (connection == nullptr || !connection->handshaking) return std::nullopt;
  if (!events.hung_up) return events.writable ? std::nullopt : std::optional(connection->listener);
  if (!MayRead(*connection)) return std::nullopt;
  // Its input can still hold a whole handshake, and a hang-up is reported in every turn.
  sockets_.Unwatch(connection->fd);
  connection->unwatched = true;
  return connection->listener;
}

void ClientIo::PostponeHandshake(uint64_t id) {
  Connection* const connection = OfEvent(id);
  if (connection == nullptr || connection->unwatched || !connection->read_armed) return;
  connection->read_armed = false;
  sockets_.Rewatch(connection->fd, TagOf(*connection), /*read=*/false, connection->write_armed);
}

void ClientIo::ContinueHandshake(uint64_t id) {
  Connection* const connection = OfEvent(id);
  if (connection == nullptr || connection->state == Connection::State::kMoved) return;
  if (!connection->read_armed || connection->unwatched) connections_.MarkDirty(*connection);
  Read(*connection);
}

void ClientIo::OnEvent(uint64_t id, SocketEvents events) {
  Connection* const found = OfEvent(id);
  if (found == nullptr) return;
  Connection& connection = *found;
  if (events.writable) connections_.MarkDirty(connection);
  // A hang-up is reported even while reading is paused. Nothing can be answered any more, so the
  // remaining input is not handled. But every first PUBLISH awaits an answer, also that of a device
  // that sends one reading and DISCONNECT: its hang-up is heard again after the answer.
  if (events.hung_up && !MayRead(connection)) {
    if (!connection.awaits_answers) return OnGone(connection);
    sockets_.Unwatch(connection.fd);
    connection.unwatched = true;
  } else if (events.readable || events.hung_up) {
    Read(connection);
  }
}

void ClientIo::Read(Connection& connection) {
  size_t left = std::max<size_t>(env_.limits.read_slice_bytes, 1);
  net::Transport* const transport = TransportOf(connection);
  const uint32_t generation = connection.generation;
  while (MayRead(connection) && left > 0) {
    if (!ReadOnce(connection, transport, std::min(left, kReadBytes), &left)) break;
  }
  if (connection.awaits_answers) connections_.MarkDirty(connection);  // MayRead() may have changed
  if (transport == nullptr || connection.generation != generation) return;
  if (connection.state == Connection::State::kDead || connection.state == Connection::State::kMoved)
    return;
  if (connection.http || transport->wants_write() != connection.write_armed)
    connections_.MarkDirty(connection);
  if (transport->has_input() && !connection.read_again) ReadLater(connection);
}

bool ClientIo::ReadOnce(Connection& connection, net::Transport* transport, size_t wanted,
                        size_t* left) {
  const net::IoResult got = SocketOf(connection, transport).Read(read_buffer_.get(), wanted);
  if (got.status == net::IoStatus::kWouldBlock) return false;
  if (got.status != net::IoStatus::kOk) {
    OnReadFailed(connection, got);
    return false;
  }
  reader_.Receive(connection, {read_buffer_.get(), got.bytes});
  if (connection.state == Connection::State::kMoved) return false;
  if (!net::ShouldReadAgain(transport, got.bytes, wanted)) return false;
  *left -= got.bytes;
  return true;
}

void ClientIo::ReadLater(Connection& connection) {
  connection.read_again = true;
  read_again_.push_back({connection.slot, connection.generation});
}

void ClientIo::ReadAgain() {
  const std::vector<SlotAndGeneration> waiting = std::exchange(read_again_, {});
  for (const SlotAndGeneration& entry : waiting) {
    Connection* connection = connections_.Find(entry.slot, entry.generation);
    if (connection == nullptr) continue;
    connection->read_again = false;
    if (MayRead(*connection)) Read(*connection);
  }
}

void ClientIo::OnReadFailed(Connection& connection, const net::IoResult& result) {
  if (result.status == net::IoStatus::kError) LogTransportFailure(connection);
  const net::Transport* const transport = TransportOf(connection);
  const bool failed = transport != nullptr && !transport->failure().empty();
  if (failed) return OnGone(connection, EndCause::kTransportError);
  OnGone(connection, connection.http ? EndCause::kDisconnect : EndCause::kLost);
}

// Counts and logs a client that broke the protocol of its transport.
void ClientIo::LogTransportFailure(const Connection& connection) {
  const net::Transport* const transport = TransportOf(connection);
  if (transport == nullptr || transport->failure().empty()) return;
  env_.stats.transport_failures.Add();
  const std::string& listener = env_.options.listeners[connection.listener].name;
  const Peer peer = connections_.peer(connection);
  if (connection.session == kNoSession) {
    diagnostics_.events.Add(env_.now, EventKind::kRefused, {}, listener, peer.name,
                            transport->failure());
  }
  if (!env_.ports.log->Enabled(LogLevel::kInfo) ||
      !env_.client_log.Admits(ClientLog::Kind::kStranger, {peer.address, {}, {}}, env_.now))
    return;
  env_.Log(LogLevel::kInfo, "client.refused",
           {{"peer", peer.name}, {"listener", listener}, {"rule", transport->failure()}});
}

// --- what clients receive ------------------------------------------------------------------------

bool ClientIo::Settle(Connection& connection) {
  if (connection.state == Connection::State::kMoved) return true;
  if (connection.state == Connection::State::kDead) return false;
  net::Transport* const transport = TransportOf(connection);
  if (connection.handshaking && connection.state >= Connection::State::kConnecting) {
    EndHandshake(connection);
    CloseIfRevoked(connection);  // a reload may have happened during the handshake
  }
  if (connection.write_shut) connection.out.Clear(connections_.chunks);
  const bool had_output = !connection.out.empty();
  const bool flushed = transport == nullptr || !transport->wants_write() ||
                       SurvivesWrite(connection, transport->Flush());
  if (!flushed || (had_output && !Write(connection, transport))) {
    if (connection.handshaking) LogTransportFailure(connection);
    lifecycle_.OnTransportClosed(connection);
    return false;
  }
  if (connection.http && !AdvanceHttp(connection)) return true;
  if (!connection.open()) {
    SettleLingering(connection, transport);
    return connection.may_linger || !connection.write_shut;
  }
  if (had_output) OnDrained(connection);
  UpdateInterest(connection, transport);
  return true;
}

[[gnu::noinline]] bool ClientIo::AdvanceHttp(Connection& connection) {
  using Next = CallerTransport::Progress::Next;
  if (!connection.open()) return true;
  const CallerTransport::Progress progress = connections_.CallerOf(connection).Advance(env_.now);
  if (!progress.in_exchange) connections_.waiting_callers.Forget(connection.slot);
  if (progress.next == Next::kGoOn || progress.next == Next::kParse) {
    if (progress.next == Next::kParse) bodies_.Add(connection);
    deadlines_.Set(connection, progress.deadline);
    return true;
  }
  connection.session == kNoSession ? lifecycle_.Linger(connection)
                                   : lifecycle_.OnDisconnect(connection, {});
  if (progress.next == Next::kEnd) return true;
  listeners_.users().Forget(connection.fd, connection.listener);
  ConnectionTable::Departure again{connection.slot, {}, {}, nullptr};
  Readmit(&again);
  return false;
}

// A connection with output is dirty, so Settle() later writes what remains.
void ClientIo::Exchange(Connection& connection) {
  if (!connection.read_paused) Read(connection);
  if (connection.state != Connection::State::kServing || connection.out.empty() ||
      connection.write_armed)
    return;
  if (!Write(connection, TransportOf(connection))) return OnGone(connection);
  OnDrained(connection);
}

void ClientIo::OnDrained(Connection& connection) {
  if (connection.state != Connection::State::kServing) return;
  session::Session& session = sessions_[connection.session];
  if (session.outbound_if_any() != nullptr || session.stored.messages > 0) deliverer_.Pump(session);
}

bool ClientIo::Write(Connection& connection, net::Transport* transport) {
  iovec parts[kIovecs];
  while (!connection.out.empty()) {
    const int count = static_cast<int>(connection.out.Gather(parts, kIovecs));
    const net::IoResult wrote = SocketOf(connection, transport).Write(parts, count);
    if (wrote.status != net::IoStatus::kOk) return SurvivesWrite(connection, wrote);
    env_.stats.bytes_out.Add(wrote.bytes);
    connection.traffic.bytes_out += wrote.bytes;
    connection.out.Consume(connections_.chunks, wrote.bytes);
  }
  return true;
}

// Writes the last bytes, shuts down the write side and waits for the client to close. Otherwise
// unread input would make the kernel reset the connection before the client has read the reason.
void ClientIo::SettleLingering(Connection& connection, net::Transport* transport) {
  if (connection.linger_until > journal_.durable()) return;
  const bool written =
      connection.out.empty() && (transport == nullptr || !transport->wants_write());
  if (written && !connection.write_shut) {
    connection.write_shut = true;
    SocketOf(connection, transport).ShutdownWrite();
  }
  UpdateInterest(connection, transport);
}

[[gnu::cold]] bool ClientIo::WatchAgain(Connection& connection) {
  if (connection.awaits_answers && connection.heard()) return false;
  connection.unwatched = !sockets_.Watch(connection.fd, TagOf(connection));
  if (connection.unwatched) OnGone(connection);
  return !connection.unwatched;
}

void ClientIo::UpdateInterest(Connection& connection, const net::Transport* transport) {
  if (connection.unwatched && !WatchAgain(connection)) return;
  const bool read = MayRead(connection);
  const bool write = !connection.out.empty() || (transport != nullptr && transport->wants_write());
  // No event announces what the transport has buffered during a pause, however short.
  if (read && transport != nullptr && transport->has_input() && !connection.read_again)
    ReadLater(connection);
  if (read == connection.read_armed && write == connection.write_armed) return;
  connection.read_armed = read;
  connection.write_armed = write;
  if (connection.fd >= 0) sockets_.Rewatch(connection.fd, TagOf(connection), read, write);
}

}  // namespace skein::shard::clients
