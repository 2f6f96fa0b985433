#include "broker/clients/edge_permits.h"

#include <string>

#include "absl/algorithm/container.h"

namespace skein::shard::clients {

// Both streams are at the end of a packet, and each message of the client is with its subscribers.
bool EdgePermits::IsIdle(const Connection& connection, RelayTransport& transport) const {
  return connection.state == Connection::State::kServing && connection.out.empty() &&
         connection.partial.empty() && transport.unread().empty() &&
         (connection.held == nullptr || connection.held->empty()) && !connection.refusing &&
         connection.auth == nullptr && outbox_.empty();
}

// A session has another token after a hand-over, and would get its own routed messages back.
bool EdgePermits::MayHaveNoLocal(const session::Session& session) const {
  constexpr size_t kMostChecked = 64;
  return session.subscriptions.size() > kMostChecked ||
         absl::c_any_of(session.subscriptions, [this](const auto& each) {
           return subscriptions_.options(each.second).no_local;
         });
}

void EdgePermits::Update(Connection& connection, RelayTransport& transport) {
  const bool due = connection.permit_due && IsIdle(connection, transport);
  if (!(due || connection.permits_void) || !possible_ ||
      env_.ClusterVersion() < kEdgeRoutingVersion)
    return;
  if (connection.permits_void) mail_.Post(connection.edge, RelayPermit{transport.relay()});
  connection.permits_void = false;
  if (!due) return;
  connection.permit_due = false;
  const session::Session& session = sessions_[connection.session];
  if (MayHaveNoLocal(session)) return;
  const bool free = permissions_.IsFree(session.principal.get());
  const AllowedPublish* const allowed = connection.allowed_publish.get();
  if (!free && (allowed == nullptr || allowed->epoch != permissions_.epoch())) return;
  mail_.Post(connection.edge,
             RelayPermit{transport.relay(), transport.received(), free ? "" : allowed->topic,
                         session.token(), session.client_hash(), session.client_id(),
                         std::string(session.user_name()), connection.v5()});
}

}  // namespace skein::shard::clients
