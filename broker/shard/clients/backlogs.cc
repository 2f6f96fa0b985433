#include "broker/shard/clients/backlogs.h"

namespace skein::shard::clients {

void Backlogs::AwaitRest(Connection& connection) {
  if (connection.session == kNoSession) return;  // limits.connect_timeout_ms runs
  connection.part_until = env_.now + env_.limits.packet_timeout_ms;
  if (connection.timer.deadline() > connection.part_until)
    wheel_.Schedule(&connection.timer, connection.part_until);
}

bool Backlogs::EndLate(Connection& connection) {
  if (connection.part_due() > env_.now) return false;
  env_.stats.Hit(LimitHit::kPacketTimeout);
  lifecycle_.Close(connection, EndCause::kPacketTimeout);
  return true;
}

void Backlogs::Recount(Connection& connection) {
  Forget(connection);
  if (!connection.open() || connection.session != kNoSession) return;
  const size_t bytes =
      connection.partial.size() + (connection.auth == nullptr ? 0 : connection.auth->packet.size());
  if (bytes > 0) counted_[connection] = static_cast<uint32_t>(bytes);
  stranger_bytes_ += bytes;
  if (bytes <= kSmallConnect || stranger_bytes_ <= env_.PartOf(env_.limits.max_handshake_bytes))
    return;
  env_.stats.Hit(LimitHit::kMaxHandshakeBytes);
  lifecycle_.Close(connection, EndCause::kHandshakeBytes);
  Forget(connection);
}

uint64_t BacklogOf(const SessionTable& sessions, const ConnectionTable& connections,
                   const Connection& connection) {
  uint64_t bytes = connection.out.bytes() + connection.partial.capacity();
  if (connection.http) bytes += connections.CallerOf(connection).buffered_bytes();
  if (connection.auth != nullptr) bytes += connection.auth->packet.capacity();
  if (connection.aliases != nullptr) {
    for (const std::string& topic : connection.aliases->inbound)
      bytes += topic.size();
    for (const auto& [topic, alias] : connection.aliases->outbound)
      bytes += topic.size();
  }
  if (connection.session == kNoSession) return bytes;
  const session::Outbound* const outbound = sessions[connection.session].outbound_if_any();
  if (outbound == nullptr) return bytes;
  return bytes + outbound->bytes() + outbound->buffered().small + outbound->buffered().large;
}

void Backlogs::End(uint64_t least) {
  for (ConnectionSlot slot = 0; slot < connections_.slots(); ++slot) {
    Connection& connection = connections_[slot];
    if (!connection.open() || BacklogOf(sessions_, connections_, connection) < least) continue;
    if (connection.session != kNoSession &&
        !quota_.LosesBacklogs(sessions_[connection.session].holder()))
      continue;
    const bool reads = connection.out.empty() &&
                       !(connection.http && connections_.CallerOf(connection).wants_write());
    env_.stats.Hit(LimitHit::kMaxClientMemory);
    lifecycle_.Close(connection, EndCause::kClientMemory);
    // Who has not read what came before would not read why, either.
    if (!reads) connection.state = Connection::State::kDead;
  }
}

}  // namespace skein::shard::clients
