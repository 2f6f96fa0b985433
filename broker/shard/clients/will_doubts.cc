#include "broker/shard/clients/will_doubts.h"

#include <algorithm>
#include <utility>

#include "broker/base/cluster_version.h"
#include "broker/shard/topology/partition_of.h"

namespace skein::shard::clients {
namespace {

WillDoubt DoubtOf(const session::Session& session) {
  return {{.client_id = session.client_id(), .given_at = session.will->message->received_at()},
          std::string(tenants::OwnUserName(session.tenant_name(), session.user_name())),
          session.will->login};
}

}  // namespace

bool WillDoubts::IsUnknown(const WillDoubt& doubt) const {
  return cluster_.clustered() && doubt.login != nullptr &&
         env_.ports.authenticator->RevocationOf(doubt.user_name, *doubt.login) ==
             auth::Revocation::kUnknown;
}

void WillDoubts::Ask(const WillDoubt& doubt) {
  if (IsUnknown(doubt)) PassOn(doubt, /*first=*/0);
}

void WillDoubts::Follow(const session::Session& session, TimeMs pause_ms) {
  if (WillDoubt doubt = DoubtOf(session); IsUnknown(doubt))
    wills_.emplace(env_.now + pause_ms, Waiting{std::move(doubt.will), pause_ms});
}

bool WillDoubts::AskSome() {
  for (size_t left = kSlice; left > 0 && NextWake() <= env_.now; --left) {
    const auto [will, pause_ms] = std::move(wills_.extract(wills_.begin()).mapped());
    const session::Session* const session = sessions_.Find(will.client_id);
    if (session == nullptr || session->will == nullptr ||
        session->will->message->received_at() != will.given_at)
      continue;
    Ask(DoubtOf(*session));
    Follow(*session, std::min(2 * pause_ms, kLongestPauseMs));
  }
  return true;
}

void WillDoubts::OnMail(ShardAddress /*from*/, const WillDoubt& doubt) {
  if (env_.ports.authenticator->RevocationOf(doubt.user_name, *doubt.login) !=
      auth::Revocation::kNone)
    PassOn(doubt, env_.options.node + 1);
}

void WillDoubts::PassOn(const WillDoubt& doubt, int first) {
  // A node that is offline may be the one that has the credential.
  if (!cluster_.AllNodesUp()) return;
  NodeNumber next = kNoNode;
  for (const NodeNumber member : cluster_.members()) {
    if (member >= first) next = std::min(next, member);
  }
  if (next != kNoNode) return mail_.Post(cluster_.PartnerAt(next), doubt);
  mail_.Post(cluster_.OwnerShard(PartitionOf(doubt.will.client_id, env_.options.partitions)),
             WillCheck{doubt.will, /*revoked=*/true});
}

}  // namespace skein::shard::clients
