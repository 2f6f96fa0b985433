#include "broker/shard/clients/edge_permits.h"

#include <set>
#include <string>

#include "absl/algorithm/container.h"
#include "broker/shard/clients/persisted_wills.h"

namespace skein::shard::clients {

void EdgePermits::OnPublish(const Connection& connection, const mqtt::Publish& publish,
                            bool delayed) {
  Publisher& publisher = publishers_[connection];
  if (publish.qos == Qos::kAtMostOnce) publisher.qos0_topics |= TopicBit(publish.topic);
  publisher.due = !delayed && !sticky_ && IsRoutableAtEdge(publish, publisher.qos0_topics) &&
                  !rates_.Applies(connection.listener, publish.topic);
}

// Both streams are at the end of a packet, and each message of the client is with its subscribers.
bool EdgePermits::IsIdle(const Connection& connection, RelayTransport& transport) const {
  return connection.state == Connection::State::kServing && connection.out.empty() &&
         connection.partial.empty() && transport.unread().empty() &&
         (connection.held == nullptr || connection.held->empty()) && !connection.refusing &&
         connection.auth == nullptr && hold_.empty() && outbox_.empty();
}

// A session has another token after a hand-over, and would get its own routed messages back.
bool EdgePermits::MayHaveNoLocal(const session::Session& session) const {
  constexpr size_t kMostChecked = 64;
  return session.subscriptions.size() > kMostChecked ||
         absl::c_any_of(session.subscriptions, [this](const auto& each) {
           return subscriptions_.options(each.second).no_local;
         });
}

bool EdgePermits::MayHavePermit(const Connection& connection) const {
  const session::Session& session = sessions_[connection.session];
  const AllowedPublish* const allowed = connection.allowed_publish.get();
  return !session.asks_about_topics && !MayHaveNoLocal(session) &&
         (session.tenant == 0 || !env_.tenants[session.tenant].tenant->has_rate()) &&
         (permissions_.IsFree(session.principal.get()) ||
          (allowed != nullptr && allowed->epoch == permissions_.epoch()));
}

void EdgePermits::Update(Connection& connection, RelayTransport& transport) {
  Publisher& publisher = publishers_[connection];
  if (connection.rights_changed && connection.session != kNoSession)
    Recall(sessions_[connection.session].client_id());
  connection.rights_changed = false;
  if (!publisher.due || !IsIdle(connection, transport) || !MayHavePermit(connection)) return;
  publisher.due = false;
  const session::Session& session = sessions_[connection.session];
  const bool free = permissions_.IsFree(session.principal.get());
  const Permit permit{connection.edge, transport.relay(), session.key.partition};
  if (out_.try_emplace(session.client_id(), permit).first->second.recalled) return;
  mail_.Post(connection.edge, RelayPermit{.relay = transport.relay(),
                                          .received = transport.received(),
                                          .topic = free ? "" : connection.allowed_publish->topic,
                                          .publisher = session.token(),
                                          .client_hash = session.client_hash(),
                                          .client_id = session.client_id(),
                                          .user_name = std::string(session.user_name()),
                                          .v5 = connection.v5(),
                                          .of_tenant = session.tenant != 0,
                                          .mounts_response = connection.mounts_response,
                                          .qos0_topics = publisher.qos0_topics});
}

bool EdgePermits::Recall(const std::string& client_id) {
  const auto found = out_.find(client_id);
  if (found == out_.end()) return false;
  Permit& permit = found->second;
  if (!std::exchange(permit.recalled, true))
    mail_.Post(permit.edge, RelayPermit{.relay = permit.relay, .client_id = client_id});
  return true;
}

bool EdgePermits::DelaysConnect(const std::string& client_id, bool clean_start) {
  if (!Recall(client_id)) return false;
  const session::Session* const session = sessions_.Find(client_id);
  if (clean_start || session == nullptr) return true;
  constexpr TimeMs kSoonMs = 2'000;  // an idle shard has a turn every second
  const bool urgent = std::min(session->expires_at, session->will_due) <= env_.now + kSoonMs;
  if (!urgent && cluster_.IsUp(out_.at(client_id).edge)) return true;
  End(client_id);
  return false;
}

void EdgePermits::OnReturned(ShardAddress from, const RelayPermit& permit) {
  const auto found = out_.find(permit.client_id);
  if (found != out_.end() && found->second.edge == from && found->second.relay == permit.relay)
    End(permit.client_id);
}

void EdgePermits::OnPeerDown(NodeNumber peer) {
  const TimeMs patience =
      env_.ports.placement == nullptr ? PersistedWills::kLinkGraceMs : env_.limits.hold_ms;
  for (auto& [client_id, permit] : out_) {
    if (permit.edge.node() != peer) continue;
    permit.recalled = true;
    unlinked_.try_emplace(peer, env_.now + patience);
  }
}

void EdgePermits::OnPeerUp(NodeNumber peer) {
  if (unlinked_.erase(peer) == 0) return;
  // The edge may have restarted with fewer shards.
  EndIf([&](const Permit& each) { return each.edge.node() == peer && !cluster_.IsUp(each.edge); });
  for (const std::string& client_id :
       ListIf([peer](const Permit& each) { return each.edge.node() == peer; })) {
    out_.at(client_id).recalled = false;
    Recall(client_id);
  }
}

[[gnu::noinline]] bool EdgePermits::EndOfLostEdges() {
  const auto lost = absl::c_find_if(unlinked_, [this](const auto& each) {
    return cluster_.IsGone(each.first) || env_.now >= each.second;
  });
  if (lost == unlinked_.end()) return false;
  const NodeNumber edge = unlinked_.extract(lost).key();
  EndIf([edge](const Permit& each) { return each.edge.node() == edge; });
  return true;
}

void EdgePermits::End(const std::string& client_id) {
  const Permit permit = std::move(out_.extract(client_id).mapped());
  if (permit.send_will) permit.send_will();
  if (cluster_.IsServedHere(permit.partition)) on_back(permit.partition, client_id);
}

std::set<std::string> EdgePermits::ListIf(const Test& test) const {
  std::set<std::string> client_ids;
  for (const auto& [client_id, permit] : out_) {
    if (test(permit)) client_ids.insert(client_id);
  }
  return client_ids;
}

void EdgePermits::EndIf(const Test& is_over) {
  for (const std::string& client_id : ListIf(is_over))
    End(client_id);
}

}  // namespace skein::shard::clients
