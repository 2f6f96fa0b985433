#include "broker/shard/clients/clients.h"

#include <algorithm>
#include <utility>

namespace skein::shard::clients {

void Clients::OpenConnector(int fd) {
  env_.stats.connections_accepted.Add();
  io_.Open(fd, nullptr, static_cast<uint16_t>(env_.ports.listeners->size()), env_.now,
           std::make_unique<auth::Decision>(
               auth::Decision::Allow({.superuser = true, .any_session = true})));
}

void Clients::OnMail(ShardAddress from, RelayMail mail) {
  if (IsForOwner(mail)) return relayed_.OnMail(from, &mail);
  if (auto* const open = std::get_if<RelayOpen>(&mail))
    return io_.Readmit(relays_.OnReturn(from, open));
  relays_.OnMail(from, mail);
}

void Clients::EndRelays(NodeNumber peer) {
  relays_.EndOf(peer);
  relayed_.EndOf(peer);
}

void Clients::ServeBehind() {
  for (const SlotAndGeneration& each : std::exchange(connections_.behind, {})) {
    Connection* const connection = connections_.Find(each.slot, each.generation);
    if (connection == nullptr) continue;
    connection->queued_behind = 0;
    if (connection->state == Connection::State::kServing && !RelayedClients::Has(*connection))
      io_.Exchange(*connection);
  }
}

bool Clients::RecheckSome() {
  const size_t own = io_.slots();
  const size_t all = own + relays_.slots();
  const size_t end = std::min(all, recheck_next_ + kRecheckSlice);
  for (; recheck_next_ < end; ++recheck_next_) {
    if (recheck_next_ < own) {
      io_.CloseIfRevoked(connections_[static_cast<ConnectionSlot>(recheck_next_)]);
    } else {
      relays_.CloseIfRevoked(recheck_next_ - own);
    }
  }
  if (end == all) recheck_next_ = kAllChecked;
  return end < all;
}

void Clients::Move() {
  auto& moves = connections_.departures;
  // NOLINTNEXTLINE(modernize-loop-convert): Readmit() may add moves
  for (size_t i = 0; i < moves.size(); ++i) {
    ConnectionTable::Departure move = std::move(moves[i]);
    if (RelayedClients::Has(connections_[move.slot])) {
      relayed_.Return(&move);
    } else if (move.target == cluster_.self()) {
      io_.Readmit(&move);
    } else if (move.target.node() == env_.options.node) {
      mail_.To(move.target).emplace_back(std::make_unique<MovedConnection>(io_.Detach(&move)));
    } else {
      relays_.Start(io_.Detach(&move), move.target);
    }
  }
  moves.clear();
}

void Clients::Flush() {
  std::swap(flushing_, connections_.dirty);
  for (const ConnectionSlot slot : flushing_) {
    Connection& connection = connections_[slot];
    connection.dirty = false;
    if (connection.state == Connection::State::kFree) continue;
    if (!io_.Settle(connection)) {
      Close(connection);
    } else if (RelayedClients::Has(connection)) {
      relayed_.Settle(connection);
    }
  }
  flushing_.clear();
}

void Clients::CloseAll() {
  relays_.CloseAll();
  for (ConnectionSlot slot = 0; slot < connections_.slots(); ++slot) {
    Connection& connection = connections_[slot];
    if (connection.state != Connection::State::kFree) Close(connection);
  }
}

void Clients::Close(Connection& connection) {
  if (RelayedClients::Has(connection)) return relayed_.Close(connection);
  io_.Close(connection);
}

}  // namespace skein::shard::clients
