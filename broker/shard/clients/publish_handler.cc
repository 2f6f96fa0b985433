#include "broker/shard/clients/publish_handler.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/time_text.h"
#include "broker/shard/publish/due_time.h"
#include "broker/shard/publish/payload_checks.h"

namespace skein::shard::publish {

using mqtt::PacketType;
using mqtt::PropertyId;
using mqtt::ReasonCode;
using session::Session;

void PublishHandler::OnPublish(Connection& connection, const mqtt::Frame& frame) {
  if (const auto error = mqtt::DecodePublish(frame, connection.version, &publish_))
    return Refuse(connection, *error);
  env_.stats.payload_in.Add(publish_.payload.size());
  ++connection.traffic.messages_in;
  if (const auto excess = ExceededLimit(publish_, env_.limits, connection.internal);
      excess && !intake_.FitsInsideTenant(publish_, connection)) {
    env_.stats.Hit(excess->limit);
    return Refuse(connection, excess->error);
  }
  if (publish_.properties.Has(PropertyId::kTopicAlias) && !ResolveAlias(connection)) return;
  due_ = {};
  if (mqtt::AsksForDueTime(publish_)) [[unlikely]]
    TakeDueTime();
  if (connection.prefix_bytes != 0 && !EnterTenant(connection)) return;
  Session& session = sessions_[connection.session];
  if (tracing_.observes_packets()) [[unlikely]] {
    tracing_.Meter(&TopicTraffic::received, publish_.topic, publish_.payload.size());
    if (tracing_.on()) Trace(connection, session, trace::Step::kReceived, {});
  }
  if (!Accept(connection, session)) return;
  if ((due_.asked() || intake_.NeedsCheck(publish_)) && !PassesChecks(connection, session))
      [[unlikely]]
    return;
  if (connection.refusing && IsBehindRefusal(connection, session)) [[unlikely]]
    return;
  if (connection.edge) permits_.OnPublish(connection, publish_, due_.asked() || MustDelay(session));
  Deliver(connection, session);
}

void PublishHandler::Skip(Connection& connection, const mqtt::Frame& frame) {
  if (mqtt::DecodePublish(frame, connection.version, &publish_) ||
      ExceededLimit(publish_, env_.limits, connection.internal)) {
    if (connection.aliases != nullptr) connection.aliases->inbound.clear();
  } else if (publish_.properties.Has(PropertyId::kTopicAlias)) {
    ResolveAlias(connection);
  }
}

// A step before there is a message.
void PublishHandler::Trace(const Connection& connection, const Session& session, trace::Step step,
                           std::string_view why) {
  if (step == trace::Step::kReceived)
    tracing_.NamePublisher(session.token(), {session.client_id(), session.user_name()});
  if (!tracing_.follows()) return;
  if (step == trace::Step::kReceived) tracing_.NextSerial();
  trace::Detail detail;
  detail.client = session.client_id();
  detail.qos = publish_.qos;
  detail.dup = publish_.dup;
  detail.retain = publish_.retain;
  detail.packet_id = publish_.packet_id;
  detail.message =
      trace::NumberOf(session.token() | tracing_.serial(), publish_.topic, publish_.payload);
  auth::AccessRules::Verdict verdict;
  std::string text(why);
  if (step == trace::Step::kReceived) {
    text = absl::StrCat(publish_.payload.size(), " bytes on listener ",
                        std::string(connections_.ListenerName(connection)));
    if (env_.options.formats.OfTopic(publish_.topic) != nullptr) detail.payload = publish_.payload;
  } else if (text.empty()) {
    verdict = permissions_.RuleForPublish(permissions_.PrincipalOf(session), publish_.topic,
                                          publish_.retain);
    detail.rule = RuleText(verdict);
    text = "PUBLISH by the access rules";
  }
  detail.why = text;
  tracing_.Topic(env_.now, step, publish_.topic, detail);
}

bool PublishHandler::ResolveAlias(Connection& connection) {
  const uint16_t alias = publish_.properties.topic_alias;
  if (alias > env_.limits.topic_alias_maximum) {
    env_.stats.Hit(LimitHit::kTopicAliasMaximum);
    Refuse(connection, {ReasonCode::kTopicAliasInvalid,
                        "[MQTT-3.3.2-9] topic alias above the Topic Alias Maximum"});
    return false;
  }
  if (connection.aliases == nullptr) connection.aliases = std::make_unique<TopicAliases>();
  auto& inbound = connection.aliases->inbound;
  if (inbound.size() < alias) inbound.resize(alias);
  std::string& known = inbound[alias - 1u];
  if (!publish_.topic.empty()) {
    known.assign(publish_.topic);
    return true;
  }
  if (known.empty()) {
    Refuse(connection,
           {ReasonCode::kProtocolError, "[MQTT-3.3.2-8] a topic alias that was never set"});
    return false;
  }
  publish_.topic = known;  // its limits were checked when it was set
  return true;
}

[[gnu::noinline]] void PublishHandler::TakeDueTime() {
  due_ = JudgeDueTime(env_, publish_.topic, publish_.properties.raw);
  if (due_.at == kNever) return;
  publish_.topic = mqtt::FinalTopicOf(publish_.topic);
  publish_.topic_levels = static_cast<uint16_t>(std::ranges::count(publish_.topic, '/') + 1);
}

[[gnu::noinline]] bool PublishHandler::EnterTenant(Connection& connection) {
  const Session& session = sessions_[connection.session];
  if (!mounter_.Mount(env_.tenants.PrefixOf(session), connection.mounts_response, &publish_)) {
    Refuse(connection, {ReasonCode::kTopicNameInvalid,
                        "with the tenant's prefix, a topic is longer than 65,535 bytes"});
    return false;
  }
  env_.tenants[session.tenant].counters->CountPublish(publish_.payload.size());
  return true;
}

// Whether the message is to be delivered; if not, it has been answered.
bool PublishHandler::Accept(Connection& connection, Session& session) {
  const size_t maximum = connection.v5() ? env_.limits.receive_maximum : UINT16_MAX;
  // A PUBACK that waits is the broker's own delay and does not count. A client with too many of
  // those is slowed, see Promises::TooMany().
  if (publish_.qos == Qos::kAtLeastOnce) {
    const session::Inbound* inbound = session.inbound_if_any();
    if (inbound != nullptr && inbound->unreleased() >= maximum) {
      RefuseFlood(connection);
      return false;
    }
  } else if (publish_.qos == Qos::kExactlyOnce) {
    switch (session.inbound().OnPublish(publish_.packet_id, maximum, publish_.dup)) {
      case session::Inbound::PublishResult::kNew:
        if (publish_.dup && session.inbound().OnceOf(publish_.packet_id) != 0) [[unlikely]]
          session.inbound().Unmix(publish_.packet_id,
                                  ContentHash(publish_.topic, publish_.payload));
        break;
      case session::Inbound::PublishResult::kDuplicate:
        if (!AcceptRepeated(connection, session)) return false;
        break;
      case session::Inbound::PublishResult::kReceiveMaximumExceeded:
        RefuseFlood(connection);
        return false;
    }
  }
  if (due_.error.rule != nullptr) return true;  // it has no topic yet that rights could apply to
  const bool may = access_.MayPublish(connection, session, publish_.topic, publish_.retain);
  if (tracing_.on()) [[unlikely]]
    Trace(connection, session, may ? trace::Step::kAllowed : trace::Step::kDenied, {});
  if (!may) AnswerRefused(connection, ReasonCode::kNotAuthorized);
  return may;
}

[[gnu::noinline]] bool PublishHandler::PassesChecks(Connection& connection, Session& session) {
  if (due_.error.rule != nullptr) {
    RefuseAtLimit(connection, session, due_.error);
    return false;
  }
  PublishIntake::Findings found =
      intake_.Check(publish_, {session.client_id(), session.user_name()}, due_.asked());
  if (!found.any()) return true;
  intake_.SpareOwnQueue(publish_, session, &found.room);
  const bool of_one_tenant =
      connection.internal && intake_.IsOneTenantsTrouble(publish_, connection, found.room);
  const rules::Checker::Verdict& checks = found.checks;
  ReportChecks(env_, checks, publish_.topic,
               {session::PartitionKey(session.client_id()), session.user_name()});
  if (!checks.refused && !checks.failed.empty()) {
    diagnostics_.Note({ProblemKind::kCheckFailed,
                       session.client_id(),
                       session.user_name(),
                       {},
                       checks.why,
                       publish_.topic});
    if (tracing_.on())
      Trace(connection, session, trace::Step::kAllowed, "only counted: " + checks.why);
  }
  if (found.room.nearly_full && !of_one_tenant) rates_.Throttle(connection);
  if (checks.refused && checks.unjudged && !connection.v5()) {
    RefuseAtLimit(connection, session,
                  {ReasonCode::kPayloadFormatInvalid, "a check could not judge the message"});
  } else if (found.malformed || checks.refused) {
    RefusePublish(
        connection, ReasonCode::kPayloadFormatInvalid,
        found.malformed ? "the payload is not the UTF-8 it says it is" : checks.why.c_str());
  } else if (found.costly) {
    env_.stats.Hit(LimitHit::kMaxMatchSteps);
    RefuseAtLimit(
        connection, session,
        {ReasonCode::kQuotaExceeded, "more than limits.max_match_steps to find its subscribers"});
  } else if (dispatcher_.CountRefusal(found.room)) {
    if (of_one_tenant) {
      intake_.HoldBackTenant(publish_, session);
      RefusePublish(connection, ReasonCode::kQuotaExceeded,
                    "a queue of the topic's tenant is full");
    } else {
      RefuseFull(connection, session, found.room.refused->reason);
    }
  } else {
    return true;
  }
  return false;
}

void PublishHandler::RefuseFlood(Connection& connection) {
  env_.stats.Hit(LimitHit::kReceiveMaximum);
  Refuse(connection, {ReasonCode::kReceiveMaximumExceeded,
                      "[MQTT-3.3.4-7] more than Receive Maximum in flight"});
}

// Whether a message whose packet id is taken has to be delivered all the same; if not, it is
// answered once more [MQTT-4.3.3-10].
bool PublishHandler::AcceptRepeated(Connection& connection, Session& session) {
  using session::Inbound;
  const uint64_t known = session.inbound().StateOf(publish_.packet_id);
  // What was refused just before the process ended may have been forgotten only here. The client
  // says so: it does not repeat anything [MQTT-3.3.1-1].
  if (known == Inbound::kUnsettled) {
    if (!publish_.dup) session.inbound().Arrived(publish_.packet_id);
    return true;
  }
  if (tracing_.on()) [[unlikely]] {
    Trace(connection, session, trace::Step::kRepeated,
          "QoS 2, and a message with this packet id was taken already");
  }
  Gate gate;
  bool repeats = false;
  const AckTracker::Publication* const first =
      known == Inbound::kArrived ? nullptr : tracker_.Find(PublicationId{known});
  if (first != nullptr) {
    // The reply to the first one may wait on this connection: then this one leaves behind it.
    repeats =
        first->reply.slot == connection.slot && first->reply.generation == connection.generation;
    if (!repeats) gate.publication = PublicationId{known};
  }
  if (session.recorded())
    gate.lsn = journal_.last();  // the record of the first one, or a later one
  promises_.AckPublish(connection, gate, Qos::kExactlyOnce, publish_.packet_id,
                       ReasonCode::kSuccess, /*traced=*/nullptr, repeats);
  return false;
}

DedupId PublishHandler::DedupIdOf(Session& session) {
  if (publish_.qos != Qos::kExactlyOnce) return {};
  // Without a cluster, only corrections and clients that a crash has left in doubt repeat anything.
  if (!cluster_.clustered() && !session.recorded() && !publish_.retain) return {};
  // One that was refused before anybody had it has no id yet.
  const uint64_t known = session.inbound().OnceOf(publish_.packet_id);
  if (known != 0 && session.inbound().StateOf(publish_.packet_id) == session::Inbound::kUnsettled)
    return {known, true};
  return {dispatcher_.NewDedupId(), false};
}

// Answers a message that is not delivered: the acknowledgement says why in MQTT 5; 3.x has no word
// for it, so it is acknowledged and dropped [MQTT-3.3.5-2].
void PublishHandler::RefusePublish(Connection& connection, ReasonCode reason, const char* rule) {
  const Session& session = sessions_[connection.session];
  if (env_.ports.log->Enabled(LogLevel::kInfo) &&
      env_.client_log.Admits(
          ClientLog::Kind::kPublish,
          {connections_.peer(connection).address, session.user_name(), session.client_id()},
          env_.now)) {
    env_.Log(LogLevel::kInfo, "publish.refused",
             {{"client_id", session.client_id()},
              {"listener", connections_.ListenerName(connection)},
              {"topic", publish_.topic},
              {"reason", mqtt::ReasonCodeName(reason)},
              {"rule", rule}});
  }
  if (tracing_.on()) [[unlikely]]
    Trace(connection, session, trace::Step::kDenied, rule);
  diagnostics_.NoteDenial(&connection, {ProblemKind::kPublishDenied, session.client_id(),
                                        session.user_name(), publish_.topic, rule});
  AnswerRefused(connection, reason);
}

// The message may be valid, but nobody has been given it. The answer is the error's code, or the
// end of the connection where there are no reason codes.
void PublishHandler::RefuseAtLimit(Connection& connection, Session& session,
                                   const mqtt::Error& error) {
  if (connection.v5() || publish_.qos == Qos::kAtMostOnce)
    return RefusePublish(connection, error.code, error.rule);
  if (publish_.qos == Qos::kExactlyOnce) session.inbound().Forget(publish_.packet_id);
  Refuse(connection, error);
}

void PublishHandler::AnswerRefused(Connection& connection, ReasonCode reason) {
  env_.stats.refusals[static_cast<uint8_t>(reason)].Add();
  if (publish_.qos == Qos::kAtMostOnce) return TellFateOfQos0(connection, reason);
  if (publish_.qos == Qos::kExactlyOnce && connection.v5()) {
    sessions_[connection.session].inbound().Forget(publish_.packet_id);
  }
  promises_.AckRefusal(
      connection,
      {publish_.qos == Qos::kAtLeastOnce ? PacketType::kPuback : PacketType::kPubrec,
       publish_.packet_id, connection.v5() ? reason : ReasonCode::kSuccess},
      due_.error.rule);
}

void PublishHandler::RefuseFull(Connection& connection, Session& session, DropReason reason) {
  if (tracing_.on()) Trace(connection, session, trace::Step::kDropped, DropText(reason));
  diagnostics_.NoteDenial(&connection, {ProblemKind::kPublishDenied, session.client_id(),
                                        session.user_name(), publish_.topic, DropText(reason)});
  if (publish_.qos != Qos::kAtMostOnce) return RefuseForNow(connection, session);
  TellFateOfQos0(connection, ReasonCode::kQuotaExceeded);
}

// MQTT has no answer to QoS 0, but each HTTP request needs one.
void PublishHandler::TellFateOfQos0(Connection& connection, ReasonCode reason) {
  if (connection.http)
    promises_.AckRefusal(connection, {PacketType::kPuback, /*packet_id=*/0, reason},
                         due_.error.rule);
}

bool PublishHandler::IsBehindRefusal(Connection& connection, Session& session) {
  if (connection.hears_refusals())
    connection.refusing = connection.held != nullptr && connection.held->AnyRefused();
  if (!connection.refusing || publish_.qos == Qos::kAtMostOnce) return false;
  if (tracing_.on()) [[unlikely]]
    Trace(connection, session, trace::Step::kDropped, "it would overtake a refused message");
  RefuseForNow(connection, session);
  return true;
}

void PublishHandler::RefuseForNow(Connection& connection, Session& session) {
  // Until the client has been told, it may send it again.
  if (publish_.qos == Qos::kExactlyOnce) {
    session::Inbound& inbound = session.inbound();
    inbound.Unsettle(publish_.packet_id, inbound.OnceOf(publish_.packet_id),
                     ContentHash(publish_.topic, publish_.payload));
  }
  Gate gate;
  gate.refused = true;
  promises_.AckPublish(connection, gate, publish_.qos, publish_.packet_id, ReasonCode::kSuccess);
}

[[gnu::always_inline]] inline mqtt::MessagePtr PublishHandler::MakeMessage(
    const Connection& connection, const Session& session) {
  mqtt::Message::Init init = intake_.InitOf(publish_);
  init.from_broker = connection.internal;
  init.publisher = session.token() | tracing_.serial();
  init.client_hash = session.client_hash();
  if (!intake_.HasExtras(publish_)) [[likely]]
    return mqtt::Message::Make(init);
  if (env_.timing.next) env_.timing.at_hand = publish_.qos != Qos::kAtMostOnce;
  return intake_.Make(&init, {session.client_id(), session.user_name()});
}

session::PartitionId PublishHandler::WillPartitionOf(const Session& session,
                                                     const mqtt::Message& message) const {
  const bool is_status = message.retain() && session.will != nullptr &&
                         session.will->message->retain() &&
                         session.will->message->topic() == message.topic();
  return is_status ? clients::PartitionOf(session.client_id(), env_.options.partitions)
                   : kNoPartition;
}

[[gnu::noinline]] mqtt::MessagePtr PublishHandler::Seal(const Connection& connection,
                                                        const Session& session,
                                                        const mqtt::Message& message) {
  if (tracing_.on())
    Trace(connection, session, trace::Step::kAllowed, "scheduled for " + TimeText(due_.at));
  publish_.retain = false;  // the envelope is not
  return schedule::Seal(message, due_.at,
                        {session::PartitionKey(session.client_id()), session.user_name()});
}

void PublishHandler::Deliver(Connection& connection, Session& session) {
  mqtt::MessagePtr message = MakeMessage(connection, session);
  if (due_.at != kNever) [[unlikely]]
    message = Seal(connection, session, *message);
  if (MustDelay(session)) return Delay(connection, session, std::move(message));
  if (publish_.qos == Qos::kAtMostOnce) {
    const Dispatcher::Outcome outcome = dispatcher_.Publish(message, nullptr);
    if (dispatcher_.IsWanted(outcome, *message, connection.http)) return;
    // What is retained is not lost.
    if (!outcome.matched && !publish_.retain) env_.stats.Drop(DropReason::kNoSubscriber);
    return TellFateOfQos0(connection, ReasonCode::kNoMatchingSubscribers);
  }
  const bool once = publish_.qos == Qos::kExactlyOnce;
  Dispatcher::Options options;
  if (once) options.dedup = DedupIdOf(session);
  if (publish_.retain) options.will_partition = WillPartitionOf(session, *message);
  Gate gate{.may_defer = !once};
  const Dispatcher::Outcome outcome = dispatcher_.Publish(message, &gate, options);
  if (!outcome.matched && !publish_.retain && !outcome.refused)
    env_.stats.Drop(DropReason::kNoSubscriber);
  ReasonCode reason = ReasonCode::kSuccess;
  if (outcome.retained_full && connection.hears_refusals()) reason = ReasonCode::kQuotaExceeded;
  if (connection.v5() && !outcome.retained_full &&
      !dispatcher_.IsWanted(outcome, *message, connection.http))
    reason = ReasonCode::kNoMatchingSubscribers;
  if (connection.internal && !once && !outcome.refused) [[unlikely]] {
    // What refuses only during the delivery is the tenant's portion of a shared queue, or the
    // schedule. A rule that waited for that would hold up the replacements behind it.
    gate.sets_aside = (due_.asked() || intake_.PrefixAmongTenants(publish_, connection) != 0) &&
                      cluster_.MayPromise(env_.now) && !journal_.disk_full();
    if (gate.sets_aside && std::exchange(gate.refused, false)) reason = ReasonCode::kQuotaExceeded;
  } else if (once) {
    session::Inbound& inbound = session.inbound();
    const uint64_t id = options.dedup.id;
    // All that it led to is in the same commit, but for what takes longer.
    journal_.Record(
        session,
        session::InboundTaken{publish_.packet_id, gate.publication == kNoPublication ? 0 : id},
        &gate);
    if (gate.publication != kNoPublication) {
      inbound.Await(publish_.packet_id, static_cast<uint64_t>(gate.publication), id);
      AckTracker::Publication& publication = *tracker_.Find(gate.publication);
      publication.publisher = {session.slot(), session.token()};
      publication.packet_id = publish_.packet_id;
      publication.refused |= gate.refused;
    } else if (gate.refused) {
      connection.half_delivered |= taken_.IsHalfDelivered(options.dedup);
      // Until the client has been told.
      inbound.Unsettle(publish_.packet_id, id, ContentHash(publish_.topic, publish_.payload));
    } else {
      inbound.Arrived(publish_.packet_id);
    }
    if (mqtt::IsError(reason)) {
      inbound.Forget(publish_.packet_id);
      journal_.Record(session, session::InboundReleased{publish_.packet_id}, &gate);
    }
  }
  promises_.AckPublish(connection, gate, publish_.qos, publish_.packet_id, reason,
                       tracing_.on() ? &message : nullptr);
  env_.timing.at_hand = false;
}

// On the only shard of a node it never leaves: what it leads to is in one commit with it.
bool PublishHandler::MustDelay(const Session& session) const {
  if (!session.recorded() || !cluster_.has_others()) return false;
  return publish_.qos == Qos::kExactlyOnce || taken_.HasAnyOf(session.token());
}

void PublishHandler::Delay(Connection& connection, Session& session, mqtt::MessagePtr message) {
  TakenMessages::Taken delayed;
  delayed.message = std::move(message);
  delayed.dedup = DedupIdOf(session);
  delayed.will_partition = WillPartitionOf(session, *delayed.message);
  delayed.v5 = connection.hears_refusals();
  delayed.http = connection.http;
  delayed.lsn = journal_.last();
  if (publish_.qos == Qos::kAtMostOnce) return taken_.Add(std::move(delayed));
  Gate gate;
  gate.publication = delayed.number = tracker_.Open(delayed.message, delayed.dedup.id);
  if (publish_.qos == Qos::kExactlyOnce) {
    delayed.lsn = journal_.Record(
        session, session::InboundTaken{publish_.packet_id, delayed.dedup.id}, &gate);
    session.inbound().Await(publish_.packet_id, static_cast<uint64_t>(delayed.number),
                            delayed.dedup.id);
    AckTracker::Publication& publication = *tracker_.Find(delayed.number);
    publication.publisher = {session.slot(), session.token()};
    publication.packet_id = publish_.packet_id;
  }
  promises_.AckPublish(connection, gate, publish_.qos, publish_.packet_id, ReasonCode::kSuccess,
                       tracing_.on() ? &delayed.message : nullptr);
  taken_.Add(std::move(delayed));
  env_.timing.at_hand = false;
}

void PublishHandler::OnPubrel(Connection& connection, const mqtt::Ack& ack) {
  Session& session = sessions_[connection.session];
  const bool known = session.inbound().OnPubrel(ack.packet_id);
  Gate gate;
  if (known) journal_.Record(session, session::InboundReleased{ack.packet_id}, &gate);
  const bool tell = !known && connection.v5();
  promises_.Ack(connection, gate, PacketType::kPubcomp, ack.packet_id,
                tell ? ReasonCode::kPacketIdentifierNotFound : ReasonCode::kSuccess);
}

}  // namespace skein::shard::publish
