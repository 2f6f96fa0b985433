#include "broker/shard/clients/will_logins.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/shard/topology/partition_of.h"

namespace skein::shard::clients {
namespace {

// No relay's id has the highest bit.
uint64_t LoginOfLocal(uint32_t generation, uint32_t slot) {
  return (uint64_t{1} << 63) | (uint64_t{generation} << 32) | slot;
}

uint64_t LoginOfLocal(const Connection& connection) {
  return LoginOfLocal(connection.generation, connection.slot);
}

constexpr uint32_t kSlotOfRestored = UINT32_MAX;  // no connection has it

uint32_t HoldSeconds(const Env& env) {
  return static_cast<uint32_t>((env.options.hold_wills_ms + 999) / 1'000);
}

}  // namespace

void WillLogins::OnRelayEnd(uint64_t relay, const Login& login, bool answered) {
  const bool may_be_named = !answered || env_.options.hold_wills_ms > 0;
  if (login != nullptr && may_be_named) entries_.try_emplace(relay, Entry{login});
  const auto found = entries_.find(relay);
  if (found == entries_.end()) return;
  found->second.ended_at = env_.now;
  found->second.asks_at = env_.now + kAskMs;
  Review(&found->second);
}

void WillLogins::OnWatch(WillWatch will, const Login& login) {
  if (login != nullptr && will.delay_seconds > 0) entries_.try_emplace(will.login, Entry{login});
  const auto found = entries_.find(will.login);
  if (found == entries_.end()) return;
  if (will.delay_seconds > 0) {
    found->second.will = std::move(will);
  } else if (will.given_at == found->second.will.given_at) {  // ids repeat after a restart
    entries_.erase(found);
  }
}

void WillLogins::OnConnected(const Connection& connection, const auth::Grant& grant,
                             session::Session* session) {
  Watch(connection, grant.watched, session->will->delay_seconds, session);
}

void WillLogins::Watch(const Connection& connection, const Login& login, uint32_t seconds,
                       session::Session* session) {
  session::Will& will = *session->will;
  WillWatch watch{0, session->client_id(), will.message->received_at(), seconds};
  if (connection.edge) {
    will.watch = watch.login = connections_.peer(connection).relay;
    will.watch_shard = connection.edge.index();
    mail_.Post(connection.edge, std::move(watch));
  } else if (login != nullptr) {
    will.watch = watch.login = LoginOfLocal(connection);
    will.watch_shard = cluster_.self().index();
    entries_[will.watch] = {login, std::move(watch)};
  }
}

void WillLogins::OnDisconnected(const Connection& connection, bool drained) {
  session::Session& session = sessions_[connection.session];
  if (session.will != nullptr) {
    const uint32_t delay_seconds = session.durable() ? session.will->delay_seconds : 0;
    if (drained && HoldSeconds(env_) > delay_seconds) {
      Watch(connection, access_.logins().Of(connection).watched, HoldSeconds(env_), &session);
      session.will->watch = 0;  // the watch goes on when HeldWills takes the will
    } else if (connection.edge && delay_seconds > 0) {
      doubts_.Follow(session);
    }
  }
  if (!entries_.empty()) OnRelayEnd(LoginOfLocal(connection), nullptr, /*answered=*/true);
}

void WillLogins::OnRestored(session::Session* session) {
  WatchAgain(session);
  doubts_.Follow(*session);
}

void WillLogins::OnHoldEnding(const WillDoubt& held) {
  WatchAgain(held.will, held.user_name, held.login);
  doubts_.Ask(held);
}

void WillLogins::OnPeerDown(NodeNumber peer) {
  lost_edges_.push_back({peer, env_.now + kReturnMs});
}

bool WillLogins::AdoptSome() {
  LostEdge& edge = lost_edges_.front();
  const size_t end = std::min<size_t>(sessions_.slots(), edge.next + kSlice);
  for (; edge.next < end; ++edge.next) {
    session::Session* const session = sessions_.At(edge.next);
    if (session != nullptr && !session->connected() && session->will != nullptr &&
        session->will->watch != 0 &&
        ShardAddress::At(session->will->watch_shard).node() == edge.node)
      WatchAgain(session);
  }
  if (edge.next >= sessions_.slots()) lost_edges_.pop_front();
  return true;
}

void WillLogins::WatchAgain(session::Session* session) {
  session::Will& will = *session->will;
  const uint64_t id =
      WatchAgain({0, session->client_id(), will.message->received_at(), will.delay_seconds},
                 tenants::OwnUserName(session->tenant_name(), session->user_name()), will.login);
  if (id == 0) return;
  will.watch = id;
  will.watch_shard = cluster_.self().index();
}

uint64_t WillLogins::WatchAgain(WillWatch will, std::string_view own_name,
                                const WillLoginPtr& login) {
  if (login == nullptr || login->credential.question.empty()) return 0;
  Login watched = env_.ports.authenticator->WatchAgain(own_name, login->credential);
  if (watched == nullptr) return 0;
  const uint64_t id = will.login = LoginOfLocal(++restored_, kSlotOfRestored);
  entries_[id] = {std::move(watched), std::move(will), /*ended_at=*/env_.now, env_.now + kAskMs};
  return id;
}

void WillLogins::OnWillEnd(const session::Will& will) {
  if (will.watch == 0) return;
  mail_.Post(ShardAddress::At(will.watch_shard),
             WillWatch{.login = will.watch, .given_at = will.message->received_at()});
}

void WillLogins::OnCheck(ShardAddress from, const WillCheck& check) {
  const WillWatch& will = check.will;
  if (!cluster_.IsServedHere(PartitionOf(will.client_id, env_.options.partitions))) return;
  session::Session* const session = sessions_.Find(will.client_id);
  if (session != nullptr && session->will != nullptr &&
      session->will->message->received_at() == will.given_at) {
    if (!check.revoked) return;
    access_.DropWillFor(*session, Termination::Of(EndCause::kLoginRevoked).text);
  }
  mail_.Post(from, WillWatch{.login = will.login, .given_at = will.given_at});
}

bool WillLogins::ReviewSome() {
  if (env_.now >= repeat_at_) RepeatReports();
  if (next_ == 0) {
    if (seen_epoch_ == permissions_.epoch() && env_.now < pass_at_) return false;
    seen_epoch_ = permissions_.epoch();
    pass_at_ = env_.now + kPassMs;
  }
  auto each = entries_.lower_bound(next_);
  for (size_t left = kSlice; left > 0 && each != entries_.end(); --left) {
    Entry& entry = each->second;
    const TimeMs kept_ms = (TimeMs{1'000} * entry.will.delay_seconds) + kMarginMs;
    Review(&entry);
    each = entry.ended_at <= env_.now - kept_ms ? entries_.erase(each) : std::next(each);
  }
  next_ = each == entries_.end() ? 0 : each->first;
  return true;
}

// A connected client is disconnected instead, and so loses its will.
void WillLogins::Review(Entry* entry) {
  if (entry->ended_at == kNever || entry->will.delay_seconds == 0 || entry->reported) return;
  entry->reported = entry->login->revoked;
  if (entry->reported) {
    reported_.push_back(entry->will.login);
    repeat_at_ = std::min(repeat_at_, env_.now + kRepeatMs);
  } else if (env_.now < entry->asks_at) {
    return;
  }
  entry->asks_at = env_.now + kAskMs;
  AskOwner(*entry);
}

void WillLogins::RepeatReports() {
  for (size_t left = std::min(kSlice, reported_.size()); left > 0; --left) {
    const auto found = entries_.find(reported_.front());
    reported_.pop_front();
    if (found == entries_.end()) continue;
    reported_.push_back(found->first);
    AskOwner(found->second);
  }
  repeat_at_ = reported_.empty() ? kNever : env_.now + kRepeatMs;
}

void WillLogins::AskOwner(const Entry& entry) {
  mail_.Post(cluster_.OwnerShard(PartitionOf(entry.will.client_id, env_.options.partitions)),
             WillCheck{entry.will, entry.reported});
}

}  // namespace skein::shard::clients
