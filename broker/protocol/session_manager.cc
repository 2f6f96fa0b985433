#include "broker/protocol/session_manager.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/dispatch/retained_order.h"
#include "broker/shard/incidents.h"
#include "broker/shard/tracing.h"

namespace skein::shard {

using session::Session;

namespace {

// Records from before cluster version 2 have only the time of the disconnect.
session::PackedLastSeen TakeLastSeen(session::SessionImage& image, TimeMs now) {
  if (!image.last_seen.empty() && image.disconnected_at != kNever)
    return std::move(image.last_seen);
  session::LastSeen seen = image.last_seen.empty() ? session::LastSeen() : image.last_seen.Unpack();
  if (image.disconnected_at == kNever) {
    seen.MarkNodeLost(now);
  } else {
    seen.at = seen.disconnected_at = image.disconnected_at;
    seen.reason = session::kReasonUnknown;
  }
  return session::PackedLastSeen(seen);
}

}  // namespace

void SessionManager::GoOffline(Session& session, bool want_will, TimeMs will_waits_until) {
  session.connection = Session::kOffline;
  if (!want_will) session.will.reset();
  if (!session.durable()) return End(session, {});
  NoteUnloaded(session);
  stored_.Unload(&session);
  state_.Review(session);
  session.expires_at = ExpiryOf(session, state_.now);
  if (session.will != nullptr) {
    session.will_due = std::max(
        will_waits_until,
        session::WillDeadline(state_.now, session.will->delay_seconds, session.expiry_seconds));
  }
  session::Disconnected record{state_.now, session.expiry_seconds, session.will_due};
  if (!session.last_seen.empty() && state_.ClusterVersion() >= kLastSeenVersion)
    record.last_seen = std::make_shared<const session::LastSeen>(session.last_seen.Unpack());
  state_.Record(session, record, nullptr);
  if (session.will_due <= state_.now) wills_.Publish(&session);
  StartTimer(session);
  routes_.OnPresence(session);
}

TimeMs SessionManager::ExpiryOf(const Session& session, TimeMs offline_since) const {
  if (session.of_connector()) return state_.now + session::kConnectorExpiryMs;
  return session::ExpiryDeadline(offline_since, session.expiry_seconds);
}

void SessionManager::OnTimer(Session& session) {
  if (session.connected()) return;
  // It is about to be somewhere else, with its will and its time.
  if (session.recorded() && !state_.cluster.IsServedHere(session.key.partition))
    return state_.wheel.Schedule(&session.timer(), state_.now + kPauseMs);
  if (session.expires_at <= state_.ExpiryNow()) {
    state_.stats.sessions_expired.Add();
    return End(session, "expired");
  }
  if (session.will_due <= state_.now) wills_.Publish(&session);
  constexpr TimeMs kDisputePauseMs = 10'000;  // see ShardState::trusts_clock
  if (session.expires_at <= state_.now)
    return state_.wheel.Schedule(&session.timer(), state_.now + kDisputePauseMs);
  StartTimer(session);
}

void SessionManager::StartTimer(Session& session) {
  if (session.NextDeadline() != kNever)
    state_.wheel.Schedule(&session.timer(), session.NextDeadline());
}

void SessionManager::End(Session& session, std::string_view why) {
  if (session.durable()) presence_.Ended(session, why);
  if (!session.last_seen.empty() && !session.of_connector()) {
    state_.departed.Add(
        {session.client_id(), std::string(session.user_name()), std::move(session.last_seen)});
  }
  wills_.Publish(&session);
  DropSubscriptions(session);
  const bool outlived = ended_.TakeOver(&session);
  const uint64_t lost = stored_.Forget(&session);
  if (!outlived) {
    if (lost > 0 && state_.tracer.on()) [[unlikely]] {
      TraceClient(state_, trace::Step::kDropped, session.client_id(), nullptr,
                  absl::StrCat("the session ended with ", lost, " messages in its queue"));
    }
    state_.stats.Drop(DropReason::kSessionEnded, lost);
    if (lost > 0 && (why == "expired" || why == "clean_start") && session.durable())
      NoteLoss(state_, session, DropReason::kSessionEnded, lost);
    state_.Record(session, session::Ended{}, nullptr);
  }
  Free(session);
}

void SessionManager::Forget(Session& session) {
  session.will.reset();
  DropSubscriptions(session);
  stored_.Forget(&session);
  state_.Record(session, session::Ended{}, nullptr);
  Free(session);
}

void SessionManager::Free(Session& session) {
  state_.wheel.Cancel(&session.timer());
  if (!session.of_connector()) state_.stats.sessions.Add(-1);
  state_.sessions.Erase(session);
}

void SessionManager::DropSubscriptions(Session& session) {
  for (const auto& [filter, handle] : session.subscriptions) {
    routes_.OnUnsubscribing(session, filter);
    state_.subscriptions.Remove(handle);
    state_.stats.subscriptions.Add(-1);
  }
  ++state_.subscription_epoch;
  session.subscriptions.clear();
  session.subscription_bytes = 0;
}

Session& SessionManager::Restore(session::SessionImage& image) {
  Session& session = state_.sessions.Create(image.client_id, image.key.partition);
  if (!session.of_connector()) state_.stats.sessions.Add(1);
  session.expiry_seconds = image.expiry_seconds;
  session.version = image.version;
  session.rules_unknown = true;
  session.key = image.key;
  session.connected_at = std::min(image.disconnected_at, state_.now);
  session.last_seen = TakeLastSeen(image, state_.now);
  state_.last_session_number = std::max(state_.last_session_number, image.key.number);
  for (const auto& [filter, options] : image.subscriptions) {
    const routing::SubscriptionHandle handle =
        state_.subscriptions.Add(filter, session.slot(), options);
    const routing::FilterId id = state_.subscriptions.filter(handle);
    session.subscriptions.emplace(id, handle);
    session.subscription_bytes += static_cast<uint32_t>(filter.size());
    session.shares |= filter.starts_with("$share/");
    state_.stats.subscriptions.Add(1);
    routes_.OnSubscribed(session, id);
  }
  ++state_.subscription_epoch;
  session.RestoreSequence(image.last_sequence);
  session.stored = {image.queued_messages,
                    0,
                    image.first_sequence,
                    std::max(image.first_sequence, image.last_sent + 1),
                    0,
                    0,
                    state_.now};
  if (image.queued_messages > 0) {
    session.stored.expiries = session::StoredQueue::Expiries::kUnknown;
    session.stored.sent = image.sent_messages;
    session.stored.holes =
        image.last_sequence + 1 > session.stored.oldest + session.unsent_messages() ? 1 : 0;
    state_.NoteSweep(0, 0);
    session.notes().retained.AddAll();
  }
  if (!image.replays.empty()) session.notes().replays = image.replays;
  for (const session::InboundTaken& taken : image.inbound) {
    session::Inbound& inbound = session.inbound();
    session::Inbound::IsRefusal(taken) ? inbound.RestoreRefusal(taken) : inbound.Restore(taken);
  }
  if (!image.user_name.empty()) {
    session.principal = std::make_shared<const auth::Principal>(auth::Principal{
        image.client_id, image.user_name, {}, {}, false, kNever, nullptr, 0, {image.account}});
  }
  if (image.will.has_value()) {
    session.will = std::make_unique<session::Will>();
    session.will->message = image.will->message;
    session.will->delay_seconds = image.will->delay_seconds;
    session.will->trusted = image.will->trusted;
    // Its client may be back before BeginRestored().
    session.will_due =
        image.disconnected_at != kNever
            ? image.will_due
            : session::WillDeadline(state_.now, image.will->delay_seconds, session.expiry_seconds);
  }
  session.CountStored(image.queued_bytes);
  for (const session::QueuedPayload& payload : image.payloads)
    session.AddPayload(payload);
  CountForUser(&session);
  if (image.disconnected_at != kNever)
    session.expires_at = ExpiryOf(session, image.disconnected_at);
  restored_.push_back({{session.slot(), session.token()}, image.disconnected_at == kNever});
  return session;
}

void SessionManager::FindRule(Session* session) const {
  session->rule = session->of_connector() ? nullptr
                                          : FindQueueRule(state_.queue_rules, session->user_name(),
                                                          session->client_id());
}

bool SessionManager::SetQueueRules(const QueueRules& rules) {
  if (rules == state_.queue_rules) return false;
  state_.queue_rules = rules;
  state_.sessions.ForEach([this](Session& session) { FindRule(&session); });
  return true;
}

void SessionManager::CountForUser(Session* session) {
  FindRule(session);
  state_.Review(*session);
  if (!session->recorded() || session->of_connector()) return;
  const auth::Principal* const client = session->principal.get();
  session->SetBudget(state_.budgets.Of(client == nullptr ? std::string_view() : client->user_name));
}

void SessionManager::BeginRestored() {
  for (const Restored& restored : std::exchange(restored_, {})) {
    Session* const session = state_.sessions.Find(restored.session);
    if (session == nullptr || session->connected()) continue;
    if (restored.was_connected) {
      GoOffline(*session, true);  // its connection died with the process
    } else {
      StartTimer(*session);
    }
  }
}

}  // namespace skein::shard
