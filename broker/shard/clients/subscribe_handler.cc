#include "broker/shard/clients/subscribe_handler.h"

#include <algorithm>

#include <forward_list>
#include "broker/routing/topic.h"
#include "broker/shard/clients/auto_filters.h"
#include "broker/shard/groups/queue_advice.h"
#include "broker/shard/groups/queue_followers.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/kernel/mount.h"

namespace skein::shard::clients {

using mqtt::ReasonCode;
using session::Session;

namespace {

// What a filter costs against Env::steps.
constexpr uint64_t kStepsAFilter = 16;

// For a tenant's client, only the declared queues of its tenant exist.
std::string FilterOfTenant(const CommonOptions& options, std::string_view prefix,
                           std::string_view filter) {
  if (!session::IsQueueId(filter)) return tenants::MountFilter(prefix, filter);
  const size_t slash = filter.find('/', session::kQueueIdPrefix.size());
  std::string queue_id(filter.substr(0, slash));
  queue_id.insert(session::kQueueIdPrefix.size(), tenants::kGroupPrefix);
  const DeclaredQueue* const queue = groups::FindDeclared(options, queue_id);
  if (queue != nullptr && tenants::OwnsQueue(prefix, *queue) &&
      (slash == filter.npos || filter.substr(slash + 1) == queue->from.substr(prefix.size())))
    return queue->Group();
  return tenants::MountFilter(prefix,
                              std::string(options.queue_prefix ? "$share/" : "").append(filter));
}

void SetBridgeOptions(const Connection& connection, mqtt::SubscribeEntry* entry) {
  entry->no_local = connection.bridge && !entry->filter.starts_with("$share/");
  entry->retain_as_published = connection.bridge;
}

}  // namespace

void SubscribeHandler::OnSubscribe(Connection& connection, const mqtt::Frame& frame) {
  mqtt::Subscribe packet;
  if (const auto error =
          mqtt::DecodeSubscribe(frame, connection.version, &packet, MostFilters(env_.limits)))
    return Refuse(connection, *error);
  env_.steps += packet.entries.size() * kStepsAFilter;
  Session& session = sessions_[connection.session];
  std::forward_list<std::string> meant;  // owns the filters that replace those of the packet
  absl::InlinedVector<std::string_view, 8> typed;
  for (mqtt::SubscribeEntry& entry : packet.entries) {
    typed.push_back(entry.filter);
    if (auto whole = FilterMeantBy(session, entry.filter))
      entry.filter = meant.emplace_front(*std::move(whole));
  }
  if (!connection.v5()) {
    for (mqtt::SubscribeEntry& entry : packet.entries) {
      SetBridgeOptions(connection, &entry);
      // 3.x has no reason codes for a filter that breaks the syntax: the connection ends
      // [MQTT-4.7.1-1].
      const auto verdict = routing::ValidateTopicFilter(entry.filter, UINT32_MAX);
      if (verdict != routing::FilterError::kOk && verdict != routing::FilterError::kShareSyntax) {
        return Refuse(connection, {ReasonCode::kTopicFilterInvalid,
                                   "[MQTT-4.7.1-1] wildcard out of place in a topic filter"});
      }
    }
  }
  absl::InlinedVector<ReasonCode, 8> reasons;
  Gate gate;
  std::vector<Granted> granted;
  const uint32_t identifier = packet.properties.subscription_identifier;
  std::string flaw;
  bool reads = false;
  for (const mqtt::SubscribeEntry& entry : packet.entries) {
    const std::string_view as_typed = typed[reasons.size()];
    std::string why;
    if (connection.http && entry.retain_handling == 0) {
      reasons.push_back(ReadRetained(session, entry.filter));
    } else if (auto wish = streams::WishOf(env_, session, as_typed, packet.properties)) {
      reasons.push_back(AddReader(session, entry, identifier, &gate, &*wish));
      why = std::move(wish->flaw);
      reads = true;
    } else if (why = RefuseMissedQueue(session, as_typed, entry.filter); !why.empty()) {
      reasons.push_back(ReasonCode::kTopicFilterInvalid);
    } else {
      reasons.push_back(Subscribe(session, entry, identifier, &gate, &granted));
      if (!mqtt::IsError(reasons.back())) WarnOfAlias(session, as_typed, entry.filter);
    }
    if (flaw.empty() && connection.problem_information) flaw = std::move(why);
    if (tracing_.on()) [[unlikely]]
      TraceSubscribe(session, entry, reasons.back());
  }
  if (connection.http) NoteWaitingCaller(connection, packet);
  std::string bytes;
  constexpr size_t kSubackFraming = 16;
  if (kSubackFraming + reasons.size() + flaw.size() > connection.maximum_packet_size) flaw.clear();
  mqtt::EncodeSuback({packet.packet_id, std::span(reasons.data(), reasons.size()), flaw},
                     connection.version, &bytes);
  const uint64_t suback = promises_.Reply(connection, gate, bytes);
  if (reads) readers_.OnSuback(suback);
  for (const Granted& each : granted)
    retained_.replay().Start(session, each.filter, each.replay, suback);
}

void SubscribeHandler::NoteWaitingCaller(const Connection& caller, const mqtt::Subscribe& packet) {
  WaitingCallers& waiting = connections_.waiting_callers;
  waiting.Forget(caller.slot);
  for (size_t i = 0; i < packet.entries.size(); ++i)
    waiting.Add(caller.slot, packet.entries[i].filter, connections_.CallerOf(caller).KeysFor(i));
}

void SubscribeHandler::AutoSubscribe(const Connection& connection, const auth::Grant& grant,
                                     Gate* connack) {
  Session& session = sessions_[connection.session];
  if (!session.readers().empty()) readers_.Resume(session);
  for (const session::StreamReader& reader : session.readers()) {
    if (!reader.replay && streams::HasLostStream(env_, reader))
      Deny(session, reader.key, ReasonCode::kTopicFilterInvalid, streams::kStreamGone);
  }
  if (env_.options.auto_subscribe.empty() || connection.internal || connection.resumes ||
      connection.http)
    return;
  for (const AutoFilter& each : AutoFiltersOf(env_.options.auto_subscribe, grant)) {
    env_.steps += kStepsAFilter;
    const std::string filter = FilterMeantBy(session, each.filter).value_or(each.filter);
    if (!each.flaw.empty()) {
      Deny(session, filter, ReasonCode::kTopicFilterInvalid, each.flaw);
    } else if (session.subscriptions.contains(subscriptions_.Find(filter))) {
      // The connection that made the subscription may have ended before other nodes had the route.
      connack->routes = cluster_.route_sequence() + 1;
    } else if (streams::Readers::Find(session, filter) != nullptr) {
      continue;
    } else if (streams::WishOf(env_, session, each.filter, {})) {
      Deny(session, filter, ReasonCode::kTopicFilterInvalid, "auto_subscribe cannot read a stream");
    } else if (RefuseMissedQueue(session, each.filter, filter).empty()) {
      mqtt::SubscribeEntry entry{filter, each.qos};
      SetBridgeOptions(connection, &entry);
      std::vector<Granted> granted;
      const ReasonCode reason = Subscribe(session, entry, /*identifier=*/0, connack, &granted);
      if (tracing_.on()) TraceSubscribe(session, entry, reason);
      if (!granted.empty())
        retained_.replay().Start(session, filter, granted[0].replay, /*suback=*/0);
    }
  }
}

// A connector matches topics against its own filters, so these stand for themselves.
std::optional<std::string> SubscribeHandler::FilterMeantBy(const Session& session,
                                                           std::string_view filter) const {
  if (session.of_connector()) return std::nullopt;
  const std::optional<std::string> whole =
      session.tenant == 0 ? groups::GroupMeantBy(env_.options, filter)
                          : FilterOfTenant(env_.options, env_.tenants.PrefixOf(session), filter);
  const std::string_view meant = groups::FollowedGroup(env_, session, whole ? *whole : filter);
  return whole || meant != filter ? std::optional<std::string>(meant) : std::nullopt;
}

std::optional<ReasonCode> SubscribeHandler::CheckFilter(Session& session, std::string_view filter) {
  if (routing::ValidateTopicFilter(filter, UINT32_MAX) != routing::FilterError::kOk)
    return Deny(session, filter, ReasonCode::kTopicFilterInvalid, "the filter is not valid");
  if (const std::optional<LimitHit> limit = TooLarge(env_.tenants.PrefixOf(session), filter)) {
    env_.stats.Hit(*limit);
    return Deny(session, filter, ReasonCode::kTopicFilterInvalid, LimitKey(*limit));
  }
  if (access_.MaySubscribe(session, filter)) return std::nullopt;
  env_.stats.refusals[static_cast<uint8_t>(ReasonCode::kNotAuthorized)].Add();
  return ReasonCode::kNotAuthorized;
}

// Rules can grant a subscription and withhold its messages. The refusal does not tell whether the
// topic has one.
ReasonCode SubscribeHandler::ReadRetained(Session& caller, std::string_view topic) {
  if (const std::optional<ReasonCode> refusal = CheckFilter(caller, topic)) return *refusal;
  if (!access_.MayReceive(caller, topic, /*group=*/nullptr)) {
    env_.stats.refusals[static_cast<uint8_t>(ReasonCode::kNotAuthorized)].Add();
    return ReasonCode::kNotAuthorized;
  }
  retained_.replay().ReadFor(caller, topic);
  return ReasonCode::kSuccess;
}

ReasonCode SubscribeHandler::Subscribe(Session& session, const mqtt::SubscribeEntry& entry,
                                       uint32_t identifier, Gate* gate,
                                       std::vector<Granted>* granted) {
  if (entry.no_local && entry.filter.starts_with("$share/")) {  // it came as "$queue/..."
    return Deny(session, entry.filter, ReasonCode::kTopicFilterInvalid,
                "a shared subscription cannot have No Local");
  }
  if (const std::optional<ReasonCode> refusal = CheckFilter(session, entry.filter)) return *refusal;
  routing::SubscriptionOptions options{entry.qos, entry.no_local, entry.retain_as_published,
                                       entry.retain_handling, identifier};
  routing::FilterId filter = subscriptions_.Find(entry.filter);
  const auto known = filter == routing::kNoFilter ? session.subscriptions.end()
                                                  : session.subscriptions.find(filter);
  const bool existed = known != session.subscriptions.end();
  // A connector subscribes when it starts, and makes room by what it sends then.
  if (session.recorded() && journal_.disk_full() && !session.of_connector()) {
    env_.stats.Hit(LimitHit::kReserveBytes);
    env_.stats.refusals[static_cast<uint8_t>(ReasonCode::kQuotaExceeded)].Add();
    return Deny(session, entry.filter, ReasonCode::kQuotaExceeded, "the disk is nearly full");
  }
  bool changed = true;
  if (existed) {
    changed = options != subscriptions_.options(known->second);
    if (changed) {
      routes_.OnUpdating(session, filter);
      subscriptions_.Update(known->second, options);
    }
  } else {
    if (const std::optional<LimitHit> limit = TooMany(session, entry.filter)) {
      env_.stats.Hit(*limit);
      env_.stats.refusals[static_cast<uint8_t>(ReasonCode::kQuotaExceeded)].Add();
      return Deny(session, entry.filter, ReasonCode::kQuotaExceeded, LimitKey(*limit));
    }
    if (!session.readers().empty()) readers_.Remove(session, entry.filter);
    const bool of_caller = session.connected() && connections_[session.connection].http;
    const routing::SubscriptionHandle handle =
        subscriptions_.Add(entry.filter, session.slot(), options, of_caller);
    filter = subscriptions_.filter(handle);
    session.subscriptions.emplace(filter, handle);
    session.subscription_bytes += static_cast<uint32_t>(entry.filter.size());
    if (entry.filter.starts_with("$share/") && !session.shares) BeginSharing(session, gate);
    env_.stats.subscriptions.Add(1);
    routes_.OnSubscribed(session, filter);
    retained_.OnSubscribed(session, handle);
  }
  if (changed && !subscriptions_.IsPlain(filter)) OnJoined(session, entry, existed);
  if (changed && session.fullness != routing::Fullness::kNone) routes_.OnFullness(session, filter);
  // Also for a filter that was known: the one who brought it may still be waiting for the other
  // shards, or for the disk.
  gate->routes = cluster_.route_sequence() + 1;
  const retained::RetainedReplay::Plan replay =
      retained_.replay().PlanFor(session, entry.filter, options, existed, changed);
  if (replay == retained::RetainedReplay::Plan::kMarked) {
    journal_.Record(session, session::Subscribed{entry.filter, options, std::string()}, gate);
  } else if (changed || groups::HasFollowed(session, entry.filter)) {
    Record(session, entry.filter, options, gate);
  } else if (session.recorded()) {
    gate->lsn = journal_.last();
  }
  diagnostics_.incidents.Erase(ProblemKind::kSubscribeDenied, session.client_id(), entry.filter);
  granted->push_back({entry.filter, replay});
  return static_cast<ReasonCode>(entry.qos);
}

ReasonCode SubscribeHandler::AddReader(Session& session, const mqtt::SubscribeEntry& entry,
                                       uint32_t identifier, Gate* gate, streams::Wish* wish) {
  session::StreamReader& reader = wish->reader;
  const auto refuse = [&](ReasonCode reason, std::string_view why) {
    wish->flaw = std::string(why);
    return Deny(session, entry.filter, reason, wish->flaw);
  };
  if (!wish->flaw.empty()) return refuse(ReasonCode::kTopicFilterInvalid, wish->flaw);
  if (const std::optional<LimitHit> limit = TooLarge(env_.tenants.PrefixOf(session), reader.filter))
    return refuse(ReasonCode::kTopicFilterInvalid, LimitKey(*limit));
  const bool may_subscribe = access_.MaySubscribe(session, reader.filter);
  if (!may_subscribe || !access_.MayReadHistory(session, reader.filter)) {
    env_.stats.refusals[static_cast<uint8_t>(ReasonCode::kNotAuthorized)].Add();
    if (may_subscribe) wish->flaw = streams::kNeedsHistory;
    return ReasonCode::kNotAuthorized;
  }
  if (session.recorded() && journal_.disk_full())
    return refuse(ReasonCode::kQuotaExceeded, "the disk is nearly full");
  if (!wish->Plan(env_)) return refuse(ReasonCode::kTopicFilterInvalid, wish->flaw);
  if (streams::Readers::Find(session, entry.filter) == nullptr) {
    if (const std::optional<LimitHit> limit = TooMany(session, entry.filter))
      return refuse(ReasonCode::kQuotaExceeded, LimitKey(*limit));
    if (const char* const why = readers_.WhyNoRoom(session, reader))
      return refuse(ReasonCode::kQuotaExceeded, why);
    Unsubscribe(session, entry.filter, gate);
  }
  reader.key = entry.filter;
  const Qos qos = std::min(entry.qos, Qos::kAtLeastOnce);
  reader.options = {.qos = qos, .no_local = entry.no_local, .identifier = identifier};
  readers_.Add(session, std::move(reader), gate);
  diagnostics_.incidents.Erase(ProblemKind::kSubscribeDenied, session.client_id(), entry.filter);
  return static_cast<ReasonCode>(qos);
}

void SubscribeHandler::Record(Session& session, std::string_view filter,
                              const routing::SubscriptionOptions& options, Gate* gate) {
  const routing::SubscriptionOptions marked = groups::WithQueueMark(env_, session, filter, options);
  if (marked.mark == routing::QueueMark::kOtherGroup) groups::NoteOtherGroup(&session, filter);
  groups::UpdateFormerFilters(&journal_, &session, filter, marked);
  journal_.Record(session, session::Subscribed{filter, marked}, gate);
}

void SubscribeHandler::OnJoined(const Session& session, const mqtt::SubscribeEntry& entry,
                                bool existed) {
  if (existed) {
    routes_.OnGroup(entry.filter, cluster_.RouteTo(session.key));
    backlogs_.OnResubscribed(session, entry.filter);
  }
  const ClientLog::Source client{{}, session.user_name(), session.client_id()};
  const bool worker = entry.qos != Qos::kAtMostOnce;
  const routing::SharedGroup& joined = *subscriptions_.FindShared(entry.filter);
  if ((worker && (session.recorded() || copies_.CanKeep(session) || copies_.borrowing())) ||
      !workers_.IsStored(joined))
    return;
  constexpr std::string_view kNoPartitionText =
      "the member's node serves no partition to store its jobs in: wait until it does, or use a "
      "durable session";
  const std::string why = worker ? std::string(kNoPartitionText) : workers_.WhyQos0Starves(joined);
  if (why.empty() || !env_.client_log.Admits(ClientLog::Kind::kQueue, client, env_.now)) return;
  env_.Log(LogLevel::kWarn, "group.member_skipped",
           {{"client_id", session.client_id()}, {"group", entry.filter}, {"reason", why}});
}

// The client of a new session may still acknowledge a job of its last one (docs/adr/0052).
void SubscribeHandler::BeginSharing(Session& session, Gate* gate) {
  session.shares = true;
  if (!env_.options.vary_packet_ids || session.next_packet_id() >= session::kPacketIdsPerRecord)
    return;
  const uint64_t seed = static_cast<uint64_t>(env_.now) ^ (session.token() << 32);
  session.SetNextPacketId(session::ArbitraryPacketId(session.client_id(), seed));
  journal_.RecordPacketId(session, gate);
}

std::string SubscribeHandler::RefuseMissedQueue(const Session& session, std::string_view typed,
                                                std::string_view filter) {
  if (env_.options.queues.empty() || session.of_connector() ||
      routing::ValidateTopicFilter(filter, UINT32_MAX) != routing::FilterError::kOk)
    return {};
  const std::string_view prefix = env_.tenants.PrefixOf(session);
  const auto missed = groups::FindMissedQueue(env_, prefix, filter, session::IsQueueId(typed));
  if (!missed) return {};
  const std::string advice = missed->Advice(prefix);
  Deny(session, filter, ReasonCode::kTopicFilterInvalid, advice);
  const ClientLog::Source client{{}, session.user_name(), session.client_id()};
  if (env_.client_log.Admits(ClientLog::Kind::kQueue, client, env_.now)) {
    if (missed->by_name) {
      env_.Log(
          LogLevel::kWarn, "queue.unknown",
          {{"client_id", session.client_id()}, {"group", filter.substr(0, EventLog::kTextBytes)}});
    } else {
      env_.Log(LogLevel::kWarn, "queue.wrong_filter",
               {{"client_id", session.client_id()},
                {"filter", typed.substr(0, EventLog::kTextBytes)},
                {"text", advice}});
    }
  }
  if (missed->meant == nullptr) return advice;
  // A client that may not join the queue does not learn its topics.
  const auto verdict =
      permissions_.RuleForFilter(permissions_.PrincipalOf(session), missed->meant->Group());
  return verdict.access == auth::Access::kDeny ? missed->cause : advice;
}

void SubscribeHandler::WarnOfAlias(const Session& session, std::string_view typed,
                                   std::string_view group) {
  constexpr TimeMs kAliasWarningEveryMs = 60'000;
  if (!session::IsQueueId(typed) || !group.starts_with("$share/")) return;
  const DeclaredQueue* const queue = groups::FindByGroup(env_.options, group);
  TimeMs& next_warning = next_alias_warning_[queue == nullptr ? "" : queue->name];
  if (env_.now < next_warning) return;
  next_warning = env_.now + kAliasWarningEveryMs;
  env_.Log(LogLevel::kWarn, "queue.alias",
           {{"client_id", session.client_id()},
            {"filter", typed.substr(0, EventLog::kTextBytes)},
            {"text", groups::AdviceOnAlias(env_.tenants.PrefixOf(session), group)}});
}

ReasonCode SubscribeHandler::Deny(const Session& session, std::string_view filter,
                                  ReasonCode reason, std::string_view why) {
  diagnostics_.NoteDenial(
      &connections_[session.connection],
      {ProblemKind::kSubscribeDenied, session.client_id(), session.user_name(), filter, why});
  return reason;
}

std::optional<LimitHit> SubscribeHandler::TooLarge(std::string_view prefix,
                                                   std::string_view filter) const {
  const Limits& limits = env_.limits;
  const routing::ParsedFilter parsed = routing::ParseFilter(filter);
  const std::string_view levels = prefix.empty() ? env_.tenants.WithoutPrefix(parsed.topic_filter)
                                                 : parsed.topic_filter.substr(prefix.size());
  size_t own_bytes = filter.size() - (parsed.topic_filter.size() - levels.size());
  if (!prefix.empty() && parsed.shared()) own_bytes -= tenants::kGroupPrefix.size();
  const auto count = [levels](char c) { return std::count(levels.begin(), levels.end(), c); };
  if (own_bytes > limits.max_topic_bytes) return LimitHit::kMaxTopicBytes;
  if (count('/') >= limits.max_topic_levels) return LimitHit::kMaxTopicLevels;
  if (count('+') > limits.max_filter_wildcards) return LimitHit::kMaxFilterWildcards;
  return std::nullopt;
}

std::optional<LimitHit> SubscribeHandler::TooMany(const Session& session,
                                                  std::string_view filter) const {
  const Limits& limits = env_.limits;
  if (session.subscriptions.size() >= limits.max_subscriptions_per_session)
    return LimitHit::kMaxSubscriptionsPerSession;
  const size_t prefixes =
      (session.subscriptions.size() + 1) * env_.tenants.PrefixOf(session).size();
  if (session.subscription_bytes + filter.size() > limits.max_subscription_bytes + prefixes)
    return LimitHit::kMaxSubscriptionBytes;
  if (!quota_.MayAddOne(Resource::kSubscriptions, subscriptions_.size(), limits.max_subscriptions,
                        session.holder()))
    return LimitHit::kMaxSubscriptions;
  if (!session.of_connector() && !quota_.MemoryAdmits(session.holder()))
    return LimitHit::kMaxClientMemory;
  return std::nullopt;
}

void SubscribeHandler::TraceSubscribe(const Session& session, const mqtt::SubscribeEntry& entry,
                                      ReasonCode reason) {
  trace::Detail detail;
  detail.client = session.client_id();
  detail.qos = entry.qos;
  std::string why(mqtt::ReasonCodeName(reason));
  if (entry.no_local) why += ", no local";
  detail.why = why;
  if (reason == ReasonCode::kNotAuthorized) {
    const std::string_view source =
        permissions_.RuleForFilter(permissions_.PrincipalOf(session), entry.filter).source;
    detail.rule = source.empty() ? std::string_view("default") : source;
  }
  const auto step = mqtt::IsError(reason) ? trace::Step::kDenied : trace::Step::kSubscribed;
  tracing_.Client(env_.now, step, entry.filter, detail);
}

void SubscribeHandler::OnUnsubscribe(Connection& connection, const mqtt::Frame& frame) {
  mqtt::Unsubscribe packet;
  if (const auto error =
          mqtt::DecodeUnsubscribe(frame, connection.version, &packet, MostFilters(env_.limits)))
    return Refuse(connection, *error);
  env_.steps += packet.filters.size() * kStepsAFilter;
  Session& session = sessions_[connection.session];
  absl::InlinedVector<ReasonCode, 8> reasons;
  Gate gate;
  for (const std::string_view filter : packet.filters) {
    reasons.push_back(session.tenant == 0 ? Unsubscribe(session, filter, &gate)
                                          : ReasonCode::kNoSubscriptionExisted);
    // A stored session can also have "$queue/..." as a plain filter. Both subscriptions end.
    if (const auto whole = FilterMeantBy(session, filter)) {
      const ReasonCode reason = Unsubscribe(session, *whole, &gate);
      if (reasons.back() != ReasonCode::kSuccess) reasons.back() = reason;
    }
    if (tracing_.on()) [[unlikely]] {
      trace::Detail detail;
      detail.client = session.client_id();
      detail.why = mqtt::ReasonCodeName(reasons.back());
      tracing_.Client(env_.now, trace::Step::kUnsubscribed, filter, detail);
    }
  }
  std::string bytes;
  mqtt::EncodeUnsuback({packet.packet_id, std::span(reasons.data(), reasons.size()), {}},
                       connection.version, &bytes);
  promises_.Reply(connection, gate, bytes);
}

ReasonCode SubscribeHandler::Unsubscribe(Session& session, std::string_view filter, Gate* gate) {
  if (!session.readers().empty() && readers_.Remove(session, filter)) {
    journal_.Record(session, session::Unsubscribed{filter}, gate);
    return ReasonCode::kSuccess;
  }
  const routing::FilterId id = subscriptions_.Find(filter);
  const auto known =
      id == routing::kNoFilter ? session.subscriptions.end() : session.subscriptions.find(id);
  if (known == session.subscriptions.end()) {
    const bool valid =
        routing::ValidateTopicFilter(filter, UINT32_MAX) == routing::FilterError::kOk;
    return valid ? ReasonCode::kNoSubscriptionExisted : ReasonCode::kTopicFilterInvalid;
  }
  const bool shared = filter.starts_with("$share/");
  const bool has_jobs = shared && backlogs_.OnUnsubscribing(session, id);
  routes_.OnUnsubscribing(session, id);
  subscriptions_.Remove(known->second);
  session.subscriptions.erase(known);
  session.subscription_bytes -= static_cast<uint32_t>(filter.size());
  env_.stats.subscriptions.Add(-1);
  if (shared && !has_jobs) ended_.OnUnsubscribed(&session, filter);
  // From UNSUBACK on this shard is sent nothing for the group that is another member's, so the
  // group's order holds; and nobody keeps what is published later for a session that may subscribe
  // again.
  if (shared || (cluster_.clustered() && session.recorded()))
    gate->routes = cluster_.route_sequence() + 1;
  groups::RemoveFormerFilters(&journal_, &session, filter);
  if (has_jobs) {
    Record(session, filter, {.left = true}, gate);
  } else {
    journal_.Record(session, session::Unsubscribed{filter}, gate);
  }
  return ReasonCode::kSuccess;
}

}  // namespace skein::shard::clients
