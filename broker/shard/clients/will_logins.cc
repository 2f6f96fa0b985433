#include "broker/shard/clients/will_logins.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/shard/topology/partition_of.h"

namespace skein::shard::clients {
namespace {

// No relay's id has the highest bit.
uint64_t LoginOfLocal(const Connection& connection) {
  return (uint64_t{1} << 63) | (uint64_t{connection.generation} << 32) | connection.slot;
}

}  // namespace

void WillLogins::OnRelayBegin(uint64_t relay, std::shared_ptr<const auth::WatchedLogin> login) {
  entries_[relay] = {std::move(login)};
}

void WillLogins::OnRelayEnd(uint64_t relay, bool answered) {
  const auto found = entries_.find(relay);
  if (found == entries_.end()) return;
  found->second.ended_at = env_.now;
  ReportIfRevoked(found->second);
  if (answered && found->second.will.delay_seconds == 0) entries_.erase(found);
}

void WillLogins::OnMail(ShardAddress /*from*/, WillWatch will) {
  const auto found = entries_.find(will.login);
  if (found == entries_.end()) return;
  if (will.delay_seconds == 0) {
    entries_.erase(found);
  } else {
    found->second.will = std::move(will);
  }
}

void WillLogins::OnConnected(const Connection& connection, const auth::Grant& grant,
                             session::Session* session) {
  session::Will& will = *session->will;
  WillWatch watch{0, session->client_id(), will.message->received_at(), will.delay_seconds};
  if (connection.edge) {
    will.login = watch.login = connections_.peer(connection).relay;
    will.login_shard = connection.edge.index();
    mail_.Post(connection.edge, std::move(watch));
  } else if (grant.watched != nullptr) {
    will.login = watch.login = LoginOfLocal(connection);
    will.login_shard = cluster_.self().index();
    entries_[will.login] = {grant.watched, std::move(watch)};
  }
}

void WillLogins::OnDisconnected(const Connection& connection) {
  if (!entries_.empty()) OnRelayEnd(LoginOfLocal(connection), /*answered=*/true);
}

void WillLogins::OnWillEnd(const session::Will& will) {
  if (will.login != 0) mail_.Post(ShardAddress::At(will.login_shard), WillWatch{will.login});
}

void WillLogins::OnMail(ShardAddress from, const WillRevoked& revoked) {
  if (!cluster_.IsServedHere(PartitionOf(revoked.will.client_id, env_.options.partitions))) return;
  session::Session* const session = sessions_.Find(revoked.will.client_id);
  if (session != nullptr && session->will != nullptr &&
      session->will->message->received_at() == revoked.will.given_at)
    access_.DropWillFor(*session, Termination::Of(EndCause::kLoginRevoked).text);
  mail_.Post(from, WillWatch{revoked.will.login});
}

bool WillLogins::ReviewSome() {
  if (next_ == 0) {
    if (seen_epoch_ == permissions_.epoch() && env_.now < pass_at_) return false;
    seen_epoch_ = permissions_.epoch();
    pass_at_ = env_.now + kPassMs;
  }
  auto each = entries_.lower_bound(next_);
  for (size_t left = kSlice; left > 0 && each != entries_.end(); --left) {
    const Entry& entry = each->second;
    const TimeMs kept_ms = (TimeMs{1'000} * entry.will.delay_seconds) + kMarginMs;
    ReportIfRevoked(entry);
    each = entry.ended_at <= env_.now - kept_ms ? entries_.erase(each) : std::next(each);
  }
  next_ = each == entries_.end() ? 0 : each->first;
  return true;
}

// A connected client is disconnected instead, and so loses its will.
void WillLogins::ReportIfRevoked(const Entry& entry) {
  constexpr TimeMs kRepeatMs = 250;
  if (entry.ended_at == kNever || entry.will.delay_seconds == 0 || !entry.login->revoked) return;
  mail_.Post(cluster_.OwnerShard(PartitionOf(entry.will.client_id, env_.options.partitions)),
             WillRevoked{entry.will});
  pass_at_ = std::min(pass_at_, env_.now + kRepeatMs);
}

}  // namespace skein::shard::clients
