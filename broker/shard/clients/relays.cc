#include "broker/shard/clients/relays.h"

#include <algorithm>
#include <utility>

#include "broker/shard/clients/event_tag.h"

namespace skein::shard::clients {
namespace {

constexpr uint64_t kSlotMask = UINT32_MAX;
constexpr uint32_t kGenerations = (1u << 29) - 1;

}  // namespace

RelayOpen Relays::Introduce(MovedConnection* client) const {
  const ListenerInfo& listener = env_.options.listeners[client->listener];
  net::Transport* const transport = client->transport.get();
  RelayOpen open;
  open.listener = listener.name;
  open.listener_index = client->listener;
  open.peer = ClientSocket{sockets_, client->fd, transport}.Address();
  if (transport != nullptr && transport->certificate() != nullptr)
    open.certificate = std::make_unique<CertificateIdentity>(*transport->certificate());
  if (transport != nullptr) open.anchor = transport->anchor();
  open.accepted_at = client->accepted_at;
  open.unread = std::move(client->unread);
  open.login = std::move(client->login);
  return open;
}

Relay& Relays::Add() {
  auto slot = static_cast<uint32_t>(relays_.size());
  const auto vacant = std::find_if(free_.rbegin(), free_.rend(),
                                   [this](uint32_t each) { return !router_.AwaitsAnswers(each); });
  if (vacant == free_.rend()) {
    relays_.emplace_back();
  } else {
    slot = std::exchange(*vacant, free_.back());
    free_.pop_back();
  }
  generation_ = (generation_ + 1) & kGenerations;
  relays_[slot] = std::make_unique<Relay>();
  relays_[slot]->id = uint64_t{generation_} << 32 | slot;
  env_.stats.relays.Add(1);
  return *relays_[slot];
}

void Relays::Start(MovedConnection client, ShardAddress owner) {
  Relay& relay = Add();
  RelayOpen open = Introduce(&client);
  open.relay = relay.id;
  relay.fd = client.fd;
  relay.listener = client.listener;
  relay.transport = std::move(client.transport);
  relay.owner = owner;
  relay.started_at = env_.now;
  // The owner's password file may have other hashes, so the edge watches for a changed password.
  if (open.login != nullptr) {
    relay.user_name = open.login->grant.user_name;
    relay.proof = open.login->grant.proof;
    // The owner needs the proof only to find the authenticator that it asks about topics.
    if (!open.login->grant.asks_about_topics) {
      open.login->grant.proof = 0;
    } else if (auth::IsOfStoredCredential(relay.proof)) {
      open.login->grant.proof =
          env_.ports.authenticator->AuthenticatorOf(open.listener, relay.user_name, relay.proof);
    }
    relay.watched = std::move(open.login->grant.watched);
    if (relay.watched != nullptr)
      relay.expires_at = open.login->grant.expires_at = relay.watched->expires_at;
  }
  const uint64_t opening = open.unread.size();
  relay.sent = opening;
  relay.connect_bytes = mqtt::PacketEnds().Skip(open.unread);
  relay.window = std::max(kRelayWindow, opening);
  relay.credit = std::max(kRelayLoginWindow, opening) - opening;
  listeners_.EndHandshake(relay.listener);  // the owner counts the handshake from here on
  // The link may have ended in the turn that chose the owner: EndOf() has not seen this client.
  if (!cluster_.IsUp(owner)) return Close(&relay, false);
  mail_.To(owner).emplace_back(std::move(open));
  if (!sockets_.Watch(relay.fd, EventTag(EventSource::kRelay, relay.id)))
    return Close(&relay, true);
  CloseIfRevoked(relay.slot());  // a reload may have happened during the handshake
}

void Relays::CloseIfRevoked(size_t slot) {
  Relay* const relay = relays_[slot].get();
  if (relay == nullptr) return;
  if (relay->watched != nullptr && relay->watched->expires_at != relay->expires_at &&
      cluster_.IsUp(relay->owner)) {
    relay->expires_at = relay->watched->expires_at;
    mail_.Post(relay->owner, RelayCredit{relay->id, true, 0, relay->expires_at});
  }
  const bool revoked = (relay->watched != nullptr && relay->watched->revoked) ||
                       (auth::HasTenantIgnored(relay->proof) && env_.tenants.used()) ||
                       listeners_.Revokes(relay->listener, relay->transport.get()) ||
                       env_.IsOutdated(relay->listener, relay->user_name, relay->proof);
  if (revoked && cluster_.IsUp(relay->owner)) {
    mail_.Post(relay->owner, RelayEnd{.relay = relay->id, .to_owner = true, .revoked = true});
    return router_.EndPermit(relay);
  }
  if (revoked) Close(relay, true);
}

Relay* Relays::Find(uint64_t id) {
  const size_t slot = id & kSlotMask;
  if (slot >= relays_.size() || relays_[slot] == nullptr || relays_[slot]->id != id) return nullptr;
  return relays_[slot].get();
}

Relay* Relays::Find(ShardAddress owner, uint64_t id) {
  Relay* const relay = Find(id);
  return relay == nullptr || relay->owner != owner ? nullptr : relay;
}

void Relays::OnEvent(uint64_t id, SocketEvents events) {
  Relay* const relay = Find(id);
  if (relay == nullptr || relay->left()) return;
  if (env_.HasJustStalled(Env::kClientsPatienceMs)) [[unlikely]]
    ReportStall(*relay);
  if (events.writable && !Write(relay)) return;
  // A hang-up is reported in every turn, even while the client is not read.
  if (events.hung_up && !relay->reads()) return OnReset(relay);
  if (events.readable || events.hung_up) Read(relay);
}

void Relays::ReportStall(const Relay& relay) {
  TimeMs& told_at = stall_told_at_[relay.owner];
  if (std::exchange(told_at, env_.now) != env_.now && cluster_.IsUp(relay.owner))
    mail_.Post(relay.owner, RelayCredit{.relay = relay.id, .to_owner = true, .stalled = true});
}

void Relays::Read(Relay* relay) {
  if (buffer_.empty()) buffer_.resize(kReadBytes);
  while (relay->reads()) {
    const size_t wanted = std::min<uint64_t>(kReadBytes, relay->readable());
    const net::IoResult got = SocketOf(*relay).Read(buffer_.data(), wanted);
    if (got.status == net::IoStatus::kWouldBlock) {
      relay->input = Relay::Input::kOpen;
      break;
    }
    if (got.status != net::IoStatus::kOk) {
      relay->input = Relay::Input::kEnded;
      if (got.status == net::IoStatus::kError) Leave(relay, Relay::ClientSide::kReset);
      router_.EndPermit(relay);
      break;
    }
    router_.OnInput(relay, {buffer_.data(), got.bytes});
    if (relay->left()) continue;  // no event would announce the rest
    if (!net::ShouldReadAgain(relay->transport.get(), got.bytes, wanted)) break;
  }
  AfterRead(relay);
}

// As for a client of the owner's own node, output is written while the owner handles the last
// input. If the client has gone, that output causes a reset.
void Relays::AfterRead(Relay* relay) {
  if (relay->input == Relay::Input::kOpen && relay->readable() == 0 && relay->has_routed())
    relay->input = Relay::Input::kHeldBack;
  if (relay->left() && relay->input != Relay::Input::kHeldBack) return OnClientEnd(relay);
  if (relay->input == Relay::Input::kEnded && !relay->has_routed()) {
    if (relay->sent == relay->connect_bytes || relay->ending()) return OnClientEnd(relay);
    relay->input = Relay::Input::kComplete;
    mail_.Post(relay->owner,
               RelayEnd{.relay = relay->id, .to_owner = true, .gone = true, .complete = true});
  }
  if (!relay->left()) Watch(relay);
}

// The client's will must not overtake the messages that this node has routed.
void Relays::OnClientEnd(Relay* relay) {
  Leave(relay, Relay::ClientSide::kLeaving);
  if (relay->has_routed()) return;
  relay->client_side = Relay::ClientSide::kLeft;
  // The owner may be returning the client. The client's last packets, such as DISCONNECT, then need
  // the connection to reach the session.
  if (!env_.options.keep_connections || relay->ending() || !cluster_.IsUp(relay->owner))
    return Close(relay, true);
  mail_.To(relay->owner).emplace_back(RelayEnd{relay->id, true, true});
}

void Relays::OnReset(Relay* relay) {
  Leave(relay, Relay::ClientSide::kReset);
  Read(relay);
}

void Relays::Leave(Relay* relay, Relay::ClientSide side) {
  if (!relay->left()) sockets_.Unwatch(relay->fd);
  relay->client_side = side;
  router_.EndPermit(relay);
}

bool Relays::Write(Relay* relay) {
  net::Transport* const transport = relay->transport.get();
  if (transport != nullptr && transport->wants_write() &&
      transport->Flush().status == net::IoStatus::kError) {
    OnReset(relay);
    return false;
  }
  while (!relay->out.empty()) {
    const iovec part{relay->out.data(), relay->out.size()};
    const net::IoResult wrote = SocketOf(*relay).Write(&part, 1);
    if (wrote.status == net::IoStatus::kWouldBlock) break;
    if (wrote.status != net::IoStatus::kOk) {
      OnReset(relay);
      return false;
    }
    relay->out.Consume(wrote.bytes);
    const uint64_t inserted = std::min<uint64_t>(relay->inserted, wrote.bytes);
    relay->inserted -= inserted;
    relay->earned += wrote.bytes - inserted;
  }
  if (relay->earned >= kRelayStep) {
    mail_.To(relay->owner)
        .emplace_back(RelayCredit{relay->id, true, std::exchange(relay->earned, 0)});
  }
  const bool flushed = transport == nullptr || !transport->wants_write();
  if (relay->owner_side == Relay::OwnerSide::kFinished && relay->out.empty() && flushed) {
    relay->owner_side = Relay::OwnerSide::kShut;
    SocketOf(*relay).ShutdownWrite();
  }
  Watch(relay);
  return true;
}

void Relays::Watch(Relay* relay) {
  const bool read = relay->reads();
  const bool write =
      !relay->out.empty() || (relay->transport != nullptr && relay->transport->wants_write());
  if (read == relay->read_armed && write == relay->write_armed) return;
  relay->read_armed = read;
  relay->write_armed = write;
  sockets_.Rewatch(relay->fd, EventTag(EventSource::kRelay, relay->id), read, write);
}

void Relays::Close(Relay* relay, bool tell) {
  if (tell && cluster_.IsUp(relay->owner))
    mail_.To(relay->owner).emplace_back(RelayEnd{relay->id, true, true});
  if (!relay->left()) sockets_.Unwatch(relay->fd);
  relay->transport.reset();
  listeners_.CountClosed(relay->fd, relay->listener);
  sockets_.Close(relay->fd);
  env_.stats.connections_closed.Add();
  Free(relay);
}

void Relays::OnWillWatch(WillWatch will) {
  const Relay* const relay = Find(will.login);
  will_logins_.OnWatch(std::move(will), relay == nullptr ? nullptr : relay->watched);
}

void Relays::Free(Relay* relay) {
  env_.stats.relays.Add(-1);
  will_logins_.OnRelayEnd(relay->id, relay->watched, relay->answered);
  const auto slot = relay->slot();
  relays_[slot].reset();
  free_.push_back(slot);
}

void Relays::OnMail(ShardAddress from, const RelayMail& mail) {
  if (const auto* data = std::get_if<RelayData>(&mail)) {
    OnData(from, *data);
  } else if (const auto* credit = std::get_if<RelayCredit>(&mail)) {
    OnCredit(from, *credit);
  } else if (const auto* end = std::get_if<RelayEnd>(&mail)) {
    OnEnd(from, *end);
  } else if (const auto* permit = std::get_if<RelayPermit>(&mail)) {
    Relay* const relay = Find(from, permit->relay);
    if (relay != nullptr) router_.OnPermit(relay, *permit);
    if (permit->received == 0) router_.OnRecall(from, *permit);
  }
}

bool Relays::ServeRouted() {
  router_.Run(relays_, &changed_);
  for (const uint64_t id : changed_) {
    if (Relay* const relay = Find(id)) Serve(relay);
  }
  changed_.clear();
  return router_.has_work();
}

void Relays::Serve(Relay* relay) {
  // Any RelayData makes the owner return the client again.
  if (!relay->has_routed() && relay->owner_side == Relay::OwnerSide::kReturning) {
    relay->owner_side = Relay::OwnerSide::kServing;
    mail_.Post(relay->owner, RelayData{relay->id, true, {}});
  }
  if (relay->client_side == Relay::ClientSide::kLeaving) return OnClientEnd(relay);
  if (relay->client_side == Relay::ClientSide::kReset) return Read(relay);
  if (relay->left()) return;
  const bool paused = !relay->read_armed;
  if (Write(relay) && paused) Read(relay);
}

std::unique_ptr<MovedConnection> Relays::OnReturn(ShardAddress from, RelayOpen* open) {
  Relay* const relay = Find(from, open->relay);
  if (relay != nullptr) router_.EndPermit(relay);
  if (relay != nullptr && relay->has_routed()) {
    relay->owner_side = Relay::OwnerSide::kReturning;
    return nullptr;
  }
  if (relay != nullptr && relay->sent > open->returned_after) {
    relay->credit = 0;
    if (!relay->left()) Watch(relay);
    return nullptr;
  }
  mail_.To(from).emplace_back(RelayEnd{open->relay, true, true});
  if (relay == nullptr) return nullptr;
  if (relay->sent != open->returned_after || relay->write_armed || relay->ending()) {
    Close(relay, false);
    return nullptr;
  }
  open->login->grant.proof = relay->proof;
  open->login->grant.watched = std::move(relay->watched);
  if (!relay->left()) sockets_.Unwatch(relay->fd);
  auto client = std::make_unique<MovedConnection>(
      MovedConnection{relay->fd, std::move(relay->transport), relay->listener, env_.now,
                      std::move(open->unread), std::move(open->login)});
  Free(relay);
  return client;
}

void Relays::OnData(ShardAddress from, const RelayData& data) {
  Relay* const relay = Find(from, data.relay);
  if (relay == nullptr || relay->left()) return;
  if (relay->out.size() - relay->inserted + data.bytes.size() > kRelayWindow)
    return env_.ports.refuse_peer(from, "bytes for a client without credit");
  relay->answered = true;
  router_.OnOutput(relay, data.bytes);
  Serve(relay);
}

void Relays::OnCredit(ShardAddress from, const RelayCredit& credit) {
  Relay* const relay = Find(from, credit.relay);
  if (relay == nullptr || relay->client_side > Relay::ClientSide::kReset) return;
  if (credit.bytes > relay->window - relay->credit)
    return env_.ports.refuse_peer(from, "credit beyond the window");
  relay->credit += credit.bytes;
  Read(relay);
}

void Relays::OnEnd(ShardAddress from, const RelayEnd& end) {
  Relay* const relay = Find(from, end.relay);
  if (relay == nullptr) return;
  if (!relay->ending()) relay->owner_side = Relay::OwnerSide::kFinished;
  router_.Abandon(relay);
  if (relay->left() && !relay->has_routed()) return Close(relay, !end.gone);
  if (!relay->left() && !Write(relay)) return;
  // Output that the client has not read by now is discarded.
  if (end.gone) Close(relay, false);
}

void Relays::EndOf(NodeNumber node) {
  for (const std::unique_ptr<Relay>& relay : relays_) {
    if (relay != nullptr && relay->owner.node() == node) Close(relay.get(), false);
  }
}

void Relays::EndSlow(uint64_t least) {
  for (const std::unique_ptr<Relay>& relay : relays_) {
    if (relay != nullptr && relay->out.size() >= least && quota_.LosesBacklogs(relay->user_name))
      Close(relay.get(), true);
  }
}

void Relays::Weigh(Tally* memory) const {
  for (const std::unique_ptr<Relay>& relay : relays_) {
    if (relay == nullptr) continue;
    const size_t bypass = relay->bypass == nullptr ? 0 : relay->bypass->memory();
    memory->Add(KeyOfUser(relay->user_name), sizeof(Relay) + relay->out.size() + bypass);
  }
}

bool Relays::AskOwnerToDisconnect(size_t slot, bool gently) {
  const Relay* const relay = relays_[slot].get();
  if (relay == nullptr || relay->ending() || !cluster_.IsUp(relay->owner)) return false;
  mail_.To(relay->owner)
      .emplace_back(RelayEnd{.relay = relay->id, .to_owner = true, .complete = gently});
  return true;
}

void Relays::CloseAll() {
  for (const std::unique_ptr<Relay>& relay : relays_) {
    if (relay != nullptr) Close(relay.get(), true);
  }
}

}  // namespace skein::shard::clients
