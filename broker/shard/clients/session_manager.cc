#include "broker/shard/clients/session_manager.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/routing/topic.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/groups/queue_followers.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/kernel/undeclared.h"
#include "broker/shard/retained/retained_order.h"

namespace skein::shard::clients {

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

void RestorePrincipal(tenants::Seats* seats, const session::SessionImage& image, Session* session) {
  if (tenants::HolderOf(image.client_id, image.user_name).empty()) return;
  auth::Principal client{image.client_id, image.user_name};
  client.account = {image.account};
  seats->Confine(&client);
  seats->Bind(session, client.tenant());
  session->principal = std::make_shared<const auth::Principal>(std::move(client));
}

void RestorePacketId(const session::SessionImage& image, Session* session) {
  if (image.next_packet_id != 0) session->recorded_packet_id = image.next_packet_id;
  session->SetNextPacketId(session::PacketIdAfterLoad(image));
}

}  // namespace

void SessionManager::GoOffline(Session& session, bool want_will, TimeMs will_waits_until) {
  session.connection = Session::kOffline;
  if (!want_will && session.will != nullptr)
    wills_.logins().OnWillEnd(*std::exchange(session.will, nullptr));
  if (!session.durable()) return End(session, SessionEndCause::kWithConnection);
  retained::NoteUnloaded(session);
  retained_.OnDisconnected(session, /*orderly=*/!want_will);
  stored_.Unload(&session);
  quota_.Review(session);
  session.expires_at = ExpiryOf(session, env_.now);
  if (session.will != nullptr) {
    session.will_due = std::max(
        will_waits_until,
        session::WillDeadline(env_.now, session.will->delay_seconds, session.expiry_seconds));
  }
  session::Disconnected record{env_.now, session.expiry_seconds, session.will_due};
  if (!session.last_seen.empty())
    record.last_seen = std::make_shared<const session::LastSeen>(session.last_seen.Unpack());
  journal_.RecordPacketId(session, nullptr);
  journal_.Record(session, record, nullptr);
  if (session.will_due <= env_.now) wills_.Publish(&session);
  StartTimer(session);
  routes_.OnPresence(session);
}

TimeMs SessionManager::ExpiryOf(const Session& session, TimeMs offline_since) const {
  if (session.of_connector()) return kNever;
  return session::ExpiryDeadline(offline_since, session.expiry_seconds);
}

void SessionManager::OnTimer(Session& session) {
  if (session.connected()) return;
  // It is about to be somewhere else, with its will and its time.
  if (!cluster_.Serves(session.key)) return wheel_.Schedule(&session.timer(), env_.now + kPauseMs);
  if (session.expires_at <= env_.ExpiryNow()) {
    env_.stats.sessions_expired.Add();
    return End(session, SessionEndCause::kExpired);
  }
  StopIfUndeclared(session);
  if (session.will_due <= env_.now) wills_.Publish(&session);
  constexpr TimeMs kDisputePauseMs = 10'000;  // see Env::trusts_clock
  if (session.expires_at <= env_.now)
    return wheel_.Schedule(&session.timer(), env_.now + kDisputePauseMs);
  StartTimer(session);
}

void SessionManager::StartTimer(Session& session) {
  const TimeMs due = StillCollects(session) ? env_.now : session.NextDeadline();
  if (due != kNever) wheel_.Schedule(&session.timer(), due);
}

void SessionManager::End(Session& session, SessionEndCause cause) {
  const SessionEnd end = SessionEnd::Of(cause);
  if (session.durable()) presence_.Ended(session, end.label);
  if (!session.last_seen.empty() && session.of_client()) {
    diagnostics_.departed.Add(
        {session.client_id(), std::string(session.user_name()), std::move(session.last_seen)});
  }
  wills_.Publish(&session);
  DropSubscriptions(session);
  queues::Fate fate = queues::Fate::Dropped(DropReason::kSessionEnded);
  fate.is_problem = end.is_problem && session.durable();
  const bool outlived = ended_.TakeOver(&session, fate.is_problem);
  const uint64_t lost = stored_.Forget(&session);
  const std::string text =
      tracing_.on() ? absl::StrCat("the session ended with ", lost, " messages in its queue") : "";
  fate.why = text;
  if (!outlived) ends_.EndUnread(session, lost, session::Ended{}, fate);
  Free(session);
}

void SessionManager::Forget(Session& session) {
  session.will.reset();
  DropSubscriptions(session);
  stored_.Forget(&session);
  journal_.Record(session, session::Ended{}, nullptr);
  Free(session);
}

void SessionManager::Free(Session& session) {
  wheel_.Cancel(&session.timer());
  if (session.of_client()) env_.stats.sessions.Add(-1);
  if (session.of_stream) streams_.OnEnded(session);
  env_.tenants.Bind(&session, {});
  quota_.SetFullness(&session, routing::Fullness::kNone);
  sessions_.Erase(session);
}

void SessionManager::DropSubscriptions(Session& session) {
  if (session.shares) owners_.OnSessionEnd(session);
  for (const auto& [filter, handle] : session.subscriptions) {
    routes_.OnUnsubscribing(session, filter);
    subscriptions_.Remove(handle);
    env_.stats.subscriptions.Add(-1);
  }
  session.subscriptions.clear();
  session.subscription_bytes = 0;
}

void SessionManager::AddSubscription(Session& session, std::string_view filter,
                                     const routing::SubscriptionOptions& options) {
  const routing::SubscriptionHandle handle = subscriptions_.Add(filter, session.slot(), options);
  const routing::FilterId id = subscriptions_.filter(handle);
  session.subscriptions.emplace(id, handle);
  session.subscription_bytes += static_cast<uint32_t>(filter.size());
  session.shares |= filter.starts_with("$share/");
  env_.stats.subscriptions.Add(1);
  routes_.OnSubscribed(session, id);
  retained_.OnSubscriptionRestored(session);
}

void SessionManager::ReplaceSubscriptions(Session& session, std::string_view filter,
                                          const routing::SubscriptionOptions& options) {
  owners_.OnSessionEnd(session);
  const auto before = session.subscriptions;
  // The new route first, so that no publisher sees neither.
  journal_.Record(session, session::Subscribed{filter, options}, nullptr);
  AddSubscription(session, filter, options);
  Unsubscribe(session, before);
}

void SessionManager::Unsubscribe(Session& session, const Session::Subscriptions& filters) {
  for (const auto& [old, handle] : filters) {
    journal_.Record(session, session::Unsubscribed{subscriptions_.text(old)}, nullptr);
    EraseSubscription(session, old);
  }
}

void SessionManager::EraseSubscription(Session& session, routing::FilterId filter) {
  session.subscription_bytes -= static_cast<uint32_t>(subscriptions_.text(filter).size());
  routes_.OnUnsubscribing(session, filter);
  subscriptions_.Remove(session.subscriptions.at(filter));
  session.subscriptions.erase(filter);
  env_.stats.subscriptions.Add(-1);
}

// The access rules judge the queue's group when the client returns; see Session::rules_unknown.
void SessionManager::RestoreSubscription(Session& session, const std::string& filter,
                                         routing::SubscriptionOptions options) {
  const DeclaredQueue* const queue = groups::FindFollowed(env_, session, filter, options.mark);
  if (queue == nullptr && options.mark == routing::QueueMark::kWorker)
    groups::NoteFollowing(&session, filter, filter);  // the catalog may still bring its queue
  if (options.mark == routing::QueueMark::kOtherGroup) groups::NoteOtherGroup(&session, filter);
  if (queue == nullptr) return AddSubscription(session, filter, options);
  if (options.mark == routing::QueueMark::kNone) {
    options.mark = routing::QueueMark::kWorker;
    journal_.Record(session, session::Subscribed{filter, options}, nullptr);
  }
  const std::string group = queue->Group();
  if (group != filter) groups::NoteFollowing(&session, filter, group);
  if (!session.subscriptions.contains(subscriptions_.Find(group)))
    AddSubscription(session, group, options);
}

void SessionManager::RestoreLeft(Session& session, const std::string& filter,
                                 const routing::SubscriptionOptions& options, uint64_t last) {
  const DeclaredQueue* const queue = options.mark == routing::QueueMark::kWorker
                                         ? groups::FindFollowed(env_, session, filter, options.mark)
                                         : nullptr;
  const std::string group = queue == nullptr ? filter : queue->Group();
  const bool is_member = session.subscriptions.contains(subscriptions_.Find(group));
  if (is_member || group != filter)
    journal_.Record(session, session::Unsubscribed{filter}, nullptr);
  if (is_member) return;
  if (group != filter) journal_.Record(session, session::Subscribed{group, options}, nullptr);
  session.shares = true;
  owners_.OnLeft(session, group, last);
}

Session& SessionManager::Restore(session::SessionImage& image) {
  Session& session = sessions_.Create(image.client_id, image.key.partition);
  session.of_stream = image.of_stream;
  if (session.of_client()) env_.stats.sessions.Add(1);
  session.expiry_seconds = image.expiry_seconds;
  session.version = image.version;
  session.rules_unknown = true;
  session.key = image.key;
  session.connected_at = std::min(image.disconnected_at, env_.now);
  if (!session.of_queue() && !session.of_stream) session.last_seen = TakeLastSeen(image, env_.now);
  journal_.SkipKeyNumbers(image.key.number);
  for (const auto& [filter, options] : image.subscriptions) {
    if (!options.left) RestoreSubscription(session, filter, options);
  }
  for (const auto& [filter, options] : image.subscriptions) {
    if (options.left) RestoreLeft(session, filter, options, image.last_sequence);
  }
  session.RestoreSequence(image.last_sequence);
  RestorePacketId(image, &session);
  session.stored.messages = image.queued_messages;
  session.stored.cursor.Seek(image.first_sequence);
  session.stored.oldest = std::max(image.first_sequence, image.last_sent + 1);
  session.stored.since = env_.now;
  if (image.queued_messages > 0) {
    session.stored.expiries = session::StoredQueue::Expiries::kUnknown;
    session.stored.sent = image.sent_messages;
    session.stored.released = image.released_messages;
    session.stored.holes =
        image.last_sequence + 1 > session.stored.oldest + session.unsent_messages() ? 1 : 0;
    quota_.NoteSweep(0, 0);
    session.notes().retained.AddAll();
  }
  if (!image.replays.empty()) session.notes().replays = image.replays;
  if (!image.readers.empty()) session.notes().readers = image.readers;
  for (const session::InboundTaken& taken : image.inbound) {
    session::Inbound& inbound = session.inbound();
    session::Inbound::IsRefusal(taken) ? inbound.RestoreRefusal(taken) : inbound.Restore(taken);
  }
  RestorePrincipal(&env_.tenants, image, &session);
  if (image.will.has_value()) {
    session.will = std::make_unique<session::Will>();
    session.will->message = image.will->message;
    session.will->delay_seconds = image.will->delay_seconds;
    session.will->trusted = image.will->trusted;
    session.will->login = image.will->login;
    wills_.logins().OnRestored(&session);
    // Its client may be back before BeginRestored().
    session.will_due =
        image.disconnected_at != kNever
            ? image.will_due
            : session::WillDeadline(env_.now, image.will->delay_seconds, session.expiry_seconds);
  }
  session.CountStored(image.queued_bytes);
  if (session.of_stream || !image.readers.empty()) streams_.OnRestored(&session);
  for (const session::QueuedPayload& payload : image.payloads)
    session.AddPayload(payload);
  CountForUser(&session);
  if (image.queued_messages > 0) stored_.OnRestored(&session);
  if (image.disconnected_at != kNever)
    session.expires_at = ExpiryOf(session, image.disconnected_at);
  WarnIfUndeclared(session);
  const bool was_connected = image.disconnected_at == kNever;
  // Its client may be back before BeginRestored().
  if (was_connected) retained_.OnDisconnected(session, /*orderly=*/false);
  if (was_connected || session.NextDeadline() != kNever || StillCollects(session))
    restored_.push_back({{session.slot(), session.token()}, was_connected});
  return session;
}

void SessionManager::WarnIfUndeclared(const Session& session) const {
  const std::optional<Undeclared> lacking = FindUndeclared(env_.options, session);
  if (!lacking || session::KeepsDeadLetters(session.client_id())) return;
  const uint64_t messages = session.waiting_messages();
  constexpr char kText[] = "it takes no new messages, and is kept until it is declared or deleted";
  if (session.of_stream) {
    env_.Log(LogLevel::kWarn, "stream.undeclared",
             {{"stream", lacking->name}, {"messages", messages}, {"text", kText}});
  } else if (session.of_queue()) {
    env_.Log(LogLevel::kWarn, "queue.undeclared",
             {{"queue", lacking->name}, {"messages", messages}, {"text", kText}});
  } else if (messages > 0) {
    env_.Log(LogLevel::kWarn, "connector.undeclared",
             {{"connector", lacking->name}, {"messages", messages}, {"text", kText}});
  }
}

// The subscriptions of a connector's second session are its notes. A connected connector is about
// to stop.
bool SessionManager::StillCollects(const Session& session) const {
  return FindUndeclared(env_.options, session) && !session.subscriptions.empty() &&
         !session.connected() && !session::KeepsDeadLetters(session.client_id());
}

void SessionManager::StopIfUndeclared(Session& session) {
  if (!StillCollects(session)) return;
  owners_.OnSessionEnd(session);
  Unsubscribe(session, Session::Subscriptions(session.subscriptions));
}

void SessionManager::FollowQueues(Session& session) {
  std::vector<std::pair<std::string, const DeclaredQueue*>> followed;
  for (const auto& [id, handle] : session.subscriptions) {
    const std::string_view filter = subscriptions_.text(id);
    const DeclaredQueue* const queue =
        groups::FindFollowed(env_, session, filter, groups::MarkOf(session, filter));
    if (queue != nullptr) followed.emplace_back(filter, queue);
  }
  for (const auto& [filter, queue] : followed) {
    if (!queue->HasGroup(filter)) MoveSubscription(session, filter, *queue);
    const std::string group = queue->Group();
    const auto handle = session.subscriptions.at(subscriptions_.Find(group));
    groups::RecordWorker(env_, &journal_, &session, group, subscriptions_.options(handle));
  }
}

void SessionManager::MoveSubscription(Session& session, const std::string& filter,
                                      const DeclaredQueue& queue) {
  const std::string group = queue.Group();
  const routing::FilterId old = subscriptions_.Find(filter);
  const routing::SubscriptionOptions options =
      subscriptions_.options(session.subscriptions.at(old));
  // First, because a node that has neither route for a moment acknowledges jobs for nobody.
  if (!session.subscriptions.contains(subscriptions_.Find(group)))
    AddSubscription(session, group, options);
  EraseSubscription(session, old);
  groups::NoteFollowing(&session, filter, group);
  if (session.outbound_if_any() != nullptr && routing::ParseFilter(filter).share_name == queue.name)
    session.outbound().Regroup(filter, routing::ShareRef(group));
  --session.access_epoch;  // the access rules judge the new group
}

// Without a quota of their own, connectors' queues were not counted.
void SessionManager::OnRedefined(const Definitions& before) {
  if (before.limits.max_total_connector_bytes != Limits::kAnyBytes ||
      env_.limits.max_total_connector_bytes == Limits::kAnyBytes)
    return;
  uint64_t bytes = 0;
  sessions_.ForEach([&](Session& session) {
    if (!session.of_connector()) return;
    CountForUser(&session);
    bytes += session.held_bytes();
  });
  quota_.connector_budgets.Inherit(bytes);
}

void SessionManager::FindRule(Session* session) const {
  session->rule = FindQueueRule(quota_.rules, session->user_name(), session->client_id(),
                                session->of_connector());
}

bool SessionManager::SetQueueRules(const QueueRules& rules) {
  if (rules == quota_.rules) return false;
  quota_.rules = rules;
  PartitionSet queuing_qos0;
  for (const QueueRule& rule : rules) {
    if (!rule.queues_qos0()) continue;
    const session::PartitionId named = PartitionOf(rule.client_id, env_.options.partitions);
    for (session::PartitionId id = 0; id < env_.options.partitions; ++id) {
      if (id == named || !rule.names_one_client()) queuing_qos0.Add(id);
    }
  }
  cluster_.SetQueuingQos0(queuing_qos0);
  sessions_.ForEach([this](Session& session) { FindRule(&session); });
  return true;
}

void SessionManager::CountForUser(Session* session) {
  FindRule(session);
  quota_.Review(*session);
  if (!session->recorded()) return;
  if (!session->of_connector()) return session->SetBudget(quota_.budgets.Of(session->holder()));
  if (env_.limits.max_total_connector_bytes != Limits::kAnyBytes)
    session->SetBudget(quota_.connector_budgets.Of({}));
}

void SessionManager::BeginRestored() {
  for (const Restored& restored : std::exchange(restored_, {})) {
    Session* const session = sessions_.Find(restored.session);
    if (session == nullptr || session->connected()) continue;
    if (restored.was_connected) {
      GoOffline(*session, true);  // its connection died with the process
    } else {
      StartTimer(*session);
    }
  }
}

void SessionManager::CheckEverything() const {
  for (SessionSlot slot = 0; slot < sessions_.slots(); ++slot) {
    const Session* const session = sessions_.At(slot);
    if (session == nullptr) continue;
    const std::string& id = session->client_id();
    const session::Outbound* const outbound = session->outbound_if_any();
    if (outbound != nullptr) outbound->CheckInvariants(session->recorded());
    SKEIN_CHECK(session->recorded() || (session->connected() && session->stored.messages == 0))
        << id << " is transient, and has outlived its connection or has a stored queue";
    SKEIN_CHECK(session->connected() || outbound == nullptr || outbound->bytes() == 0)
        << id << " is offline, and has messages in memory";
    SKEIN_CHECK(!session->connected() ||
                (session->will_due == kNever && session->expires_at == kNever))
        << id << " is connected, and its will or its expiry is due";
    SKEIN_CHECK(session->connected() || session->will == nullptr || session->will_due != kNever)
        << id << " is offline, and its will is never due";
  }
}

}  // namespace skein::shard::clients
