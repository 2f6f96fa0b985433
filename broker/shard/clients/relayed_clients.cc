#include "broker/shard/clients/relayed_clients.h"

#include <algorithm>
#include <string>

namespace skein::shard::clients {

void RelayedClients::Serve() {
  serving_ = true;
  for (auto& [from, mail] : std::exchange(held_, {}))
    OnMail(from, &mail);
}

void RelayedClients::OnMail(ShardAddress from, RelayMail* mail) {
  if (!serving_) {
    held_.emplace_back(from, std::move(*mail));
  } else if (auto* open = std::get_if<RelayOpen>(mail)) {
    OnOpen(from, open);
  } else if (auto* data = std::get_if<RelayData>(mail)) {
    OnData(from, *data);
  } else if (auto* credit = std::get_if<RelayCredit>(mail)) {
    OnCredit(from, *credit);
  } else if (auto* end = std::get_if<RelayEnd>(mail)) {
    OnEnd(from, *end);
  } else if (auto* traffic = std::get_if<RelayTraffic>(mail)) {
    OnTraffic(from, *traffic);
  } else {
    permits_.OnReturned(from, std::get<RelayPermit>(*mail));
  }
}

uint16_t RelayedClients::ListenerFor(const RelayOpen& open) const {
  const std::vector<ListenerInfo>& all = env_.options.listeners;
  const auto found = std::find_if(all.begin(), all.end(), [&](const ListenerInfo& info) {
    return !info.internal && info.name == open.listener;
  });
  if (found == all.end())
    return open.listener_index < all.size() && !all[open.listener_index].internal
               ? open.listener_index
               : uint16_t{0};
  return static_cast<uint16_t>(found - all.begin());
}

void RelayedClients::OnOpen(ShardAddress from, RelayOpen* open) {
  const uint64_t id = open->relay;
  if (relayed_.contains({from, id})) return env_.ports.refuse_peer(from, "a client came twice");
  const uint16_t listener = ListenerFor(*open);
  if (!shedder_.AdmitRelayed(listener)) {
    if (env_.ports.log->Enabled(LogLevel::kWarn) &&
        env_.client_log.Admits(ClientLog::Kind::kStranger, {}, env_.now)) {
      env_.Log(LogLevel::kWarn, "relay.refused",
               {{"listener", env_.options.listeners[listener].name},
                {"why", "the listener's max_handshakes"}});
    }
    mail_.To(from).emplace_back(RelayEnd{id, false, true});
    return;
  }
  auto transport = std::make_unique<RelayTransport>(open, from, edges_[from.node()].room);
  Connection& connection =
      clients_.Open(-1, std::move(transport), listener, open->accepted_at, std::move(open->login));
  connection.edge = from;
  relayed_[{from, id}] = {connection.slot, connection.generation};
  clients_.Read(connection);
  connections_.MarkDirty(connection);
}

Connection* RelayedClients::Find(ShardAddress from, uint64_t relay) {
  const auto found = relayed_.find({from, relay});
  if (found == relayed_.end()) return nullptr;
  return connections_.Find(found->second.slot, found->second.generation);
}

void RelayedClients::OnData(ShardAddress from, const RelayData& data) {
  Connection* const connection = Find(from, data.relay);
  if (connection == nullptr) {
    const auto found = returned_.find({from, data.relay});
    if (found == returned_.end()) return;
    Returned& client = found->second;
    client.received += data.bytes.size();
    if (client.received > client.most_received)
      return env_.ports.refuse_peer(from, "bytes of a client without credit");
    client.unread += data.bytes;
    if (!std::exchange(client.grown, true)) grown_.push_back(found->first);
    spent_ = true;
    return;
  }
  if (!TransportOf(*connection).Feed(data.bytes))
    return env_.ports.refuse_peer(from, "bytes of a client without credit");
  if (!connection->read_paused) clients_.Read(*connection);
  connections_.MarkDirty(*connection);
}

void RelayedClients::OnCredit(ShardAddress from, const RelayCredit& credit) {
  if (credit.stalled) cluster_.other(from).stall_told_at = env_.now;
  Connection* const connection = Find(from, credit.relay);
  if (connection == nullptr) return;
  if (!TransportOf(*connection).AddCredit(credit.bytes))
    return env_.ports.refuse_peer(from, "credit beyond the window");
  if (credit.expires_at != 0) lifecycle_.logins().SetExpiry(*connection, credit.expires_at);
  connections_.MarkDirty(*connection);
}

void RelayedClients::OnEnd(ShardAddress from, const RelayEnd& end) {
  Connection* const connection = Find(from, end.relay);
  if (end.gone) {
    const auto returned = returned_.extract(RelayKey{from, end.relay});
    if (returned && returned.mapped().grown) GiveBack(returned.key(), returned.mapped());
  }
  // If the connection is being returned in this turn, its edge handles the end.
  if (connection == nullptr || connection->state == Connection::State::kMoved) return;
  // A client that follows its session believes it is served, and may have sent DISCONNECT.
  const bool follows =
      connection->resumes && connection->session == kNoSession && connection->open();
  if (end.revoked) {
    lifecycle_.Close(*connection, EndCause::kLoginRevoked);
  } else if (!end.gone) {
    // The edge repeats its request until the connection has reached its session.
    if (follows) return;
    if (end.complete) return dismissals_.Dismiss(*connection, EndCause::kEdgeDrains);
    lifecycle_.SendAway(*connection, EndCause::kEdgeStops);
  } else if (follows || connection->state == Connection::State::kSentAway || end.complete ||
             connection->awaits_answers) {
    TransportOf(*connection).EndInput();
    if (!connection->read_paused) clients_.Read(*connection);
  } else {
    clients_.OnGone(*connection);
  }
  connections_.MarkDirty(*connection);
}

void RelayedClients::OnTraffic(ShardAddress from, const RelayTraffic& traffic) {
  Connection* const connection = Find(from, traffic.relay);
  if (connection == nullptr) return;
  connection->last_activity = env_.now;
  connection->traffic.messages_in += traffic.messages_in;
  connection->traffic.bytes_in += traffic.bytes_in;
  connection->traffic.bytes_out += traffic.bytes_out;
  if (traffic.last_topic.empty()) return;
  TransportOf(*connection).routed_topic = traffic.last_topic;
  TransportOf(*connection).routed_number = connection->traffic.messages_in;
}

void RelayedClients::EndOf(NodeNumber node) {
  std::erase_if(held_, [node](const auto& held) { return held.first.node() == node; });
  absl::erase_if(returned_, [node](const auto& each) { return each.first.first.node() == node; });
  std::vector<SlotAndGeneration> gone;
  for (const auto& [key, entry] : relayed_) {
    if (key.first.node() == node) gone.push_back(entry);
  }
  for (const SlotAndGeneration& entry : gone) {
    Connection* const connection = connections_.Find(entry.slot, entry.generation);
    if (connection == nullptr) continue;
    connection->edge_lost = true;
    clients_.OnGone(*connection);
  }
}

void RelayedClients::Settle(Connection& connection) {
  RelayTransport& transport = TransportOf(connection);
  if (connection.open() && !connection.handshaking) transport.WidenWindow();
  if (transport.BeginWait())
    edges_[transport.edge().node()].waiting.push_back({connection.slot, connection.generation});
  spent_ = true;
  if (!cluster_.IsUp(transport.edge())) return;
  std::vector<Mail>& mail = mail_.To(transport.edge());
  std::string output = transport.TakeOutput();
  if (!output.empty()) mail.emplace_back(RelayData{transport.relay(), false, std::move(output)});
  const uint64_t consumed = transport.TakeConsumed();
  if (consumed > 0) mail.emplace_back(RelayCredit{transport.relay(), false, consumed});
  if (transport.TakeShutdown()) mail.emplace_back(RelayEnd{transport.relay(), false, false});
  permits_.Update(connection, transport);
}

// A slow link gets no more output until it has drained, which raises an event.
bool RelayedClients::ResumeSome() {
  bool any = !grown_.empty();
  for (const RelayKey& key : std::exchange(grown_, {})) {
    const auto found = returned_.find(key);
    if (found != returned_.end() && std::exchange(found->second.grown, false))
      GiveBack(key, found->second);
  }
  spent_ = false;
  for (auto& [node, edge] : edges_) {
    if (cluster_.IsSlow(node)) {
      edge.room->turn = 0;
      spent_ = true;
      continue;
    }
    edge.room->turn = RelayRoom::kTurnBytes;
    for (uint64_t given = 0; given < RelayRoom::kTurnBytes && !edge.waiting.empty();) {
      const SlotAndGeneration next = edge.waiting.front();
      edge.waiting.pop_front();
      Connection* const connection = connections_.Find(next.slot, next.generation);
      if (connection == nullptr) continue;
      TransportOf(*connection).EndWait();
      connections_.MarkDirty(*connection);
      given += std::clamp<uint64_t>(connection->out.bytes(), RelayRoom::kSmallWrite, kRelayStep);
      any = true;
    }
    spent_ |= !edge.waiting.empty();
  }
  return any;
}

void RelayedClients::Return(ConnectionTable::Departure* move) {
  Connection& connection = connections_[move->slot];
  if (connection.state != Connection::State::kMoved) return;  // closed in this turn
  Settle(connection);
  RelayTransport& transport = TransportOf(connection);
  const RelayKey key{transport.edge(), transport.relay()};
  Returned& client =
      returned_[key] = {std::move(move->unread.append(transport.unread())), std::move(*move->login),
                        transport.received(), transport.received() + transport.window()};
  GiveBack(key, client);
  relayed_.erase(key);
  clients_.Close(connection);
}

void RelayedClients::GiveBack(const RelayKey& key, const Returned& client) {
  RelayOpen open;
  open.relay = key.second;
  open.accepted_at = env_.now;
  open.unread = client.unread;
  open.login = std::make_unique<auth::Decision>(client.login);
  open.returned_after = client.received;
  mail_.Post(key.first, std::move(open));
}

void RelayedClients::Close(Connection& connection) {
  Settle(connection);
  const RelayTransport& transport = TransportOf(connection);
  const ShardAddress edge = transport.edge();
  const uint64_t relay = transport.relay();
  if (cluster_.IsUp(edge)) mail_.To(edge).emplace_back(RelayEnd{relay, false, true});
  relayed_.erase({edge, relay});
  clients_.Close(connection);
}

}  // namespace skein::shard::clients
