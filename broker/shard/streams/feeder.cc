#include "broker/shard/streams/feeder.h"

#include <algorithm>

#include "broker/base/time_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/codec.h"
#include "broker/routing/topic.h"
#include "broker/session/job_labels.h"
#include "broker/shard/queues/delivery_policy.h"

namespace skein::shard::streams {
namespace {

constexpr std::string_view kSequenceProperty = "stream-sequence";
constexpr std::string_view kTimeProperty = "stream-time";
constexpr std::string_view kMissedProperty = "stream-missed";

// Whatever QoS it came with, the stream can deliver it at least once. It changes no retained state.
mqtt::Message::Init CopyOf(const StreamPage::Entry& entry, std::string_view properties) {
  mqtt::Message::Init init = entry.message->ToInit();
  init.properties = properties;
  init.qos = Qos::kAtLeastOnce;
  init.retain = false;
  init.received_at = entry.time;
  init.fraction = mqtt::Message::kNotTimed;
  return init;
}

// Only the stream's bounds limit a replay. A message from before identities gets one of its place,
// so that at least two replays agree.
mqtt::MessagePtr Revived(const Env& env, const StreamPage::Entry& entry,
                         std::string_view properties) {
  mqtt::Message::Init init = CopyOf(entry, properties);
  init.expiry_seconds = mqtt::Message::kNoExpiry;
  if (entry.message->has_identity() || env.ClusterVersion() < kIdentitiesVersion)
    return entry.message->With(init);
  return entry.message->With(init, {entry.time, entry.sequence});
}

bool IsDeletion(const mqtt::Message& message) {
  return message.retain() && message.payload().empty();
}

// A publisher may have sent properties with these names.
std::string LabelledProperties(const StreamPage::Entry& entry, uint64_t missed) {
  const auto is_label = [](std::string_view name) {
    return name == kSequenceProperty || name == kTimeProperty || name == kMissedProperty;
  };
  std::string block;
  mqtt::CopyWithoutUserProperties(entry.message->properties(), is_label, &block);
  mqtt::AppendUserProperty(kSequenceProperty, std::to_string(entry.sequence), &block);
  mqtt::AppendUserProperty(kTimeProperty, TimeText(entry.time), &block);
  if (missed > 0) {
    const bool known = missed != session::StreamReader::kUnknown;
    mqtt::AppendUserProperty(kMissedProperty, known ? std::to_string(missed) : "unknown", &block);
  }
  return block;
}

}  // namespace

bool Feeder::HasRoom(const session::Session& session, Qos qos) const {
  const Connection* const connection = publish::ServingConnection(connections_, session);
  if (connection == nullptr || !publish::HasRoom(*connection, env_.limits)) return false;
  const session::Outbound* const outbound = session.outbound_if_any();
  return qos == Qos::kAtMostOnce || (session.SendsAtOnce(connection->send_window(), env_.limits) &&
                                     (outbound == nullptr || outbound->bytes() < kMostHeldBytes));
}

bool Feeder::GiveToClient(session::Session& session, session::StreamReader* reader,
                          const StreamPage::Entry& entry) {
  const routing::SubscriptionOptions& options = reader->options;
  if (!HasRoom(session, options.qos)) return false;
  const Connection* const connection = &connections_[session.connection];
  const std::string_view topic = entry.message->topic();
  if (options.no_local && entry.message->origin().client_id == session.client_id()) return true;
  if (!permissions_.IsFree(session.principal.get())) {
    const Permissions::Verdict now = permissions_.RuleForDelivery(session, topic, {});
    if (now.source == kNotAsked) return false;
    const auto has_past = [&](const auth::Principal& client) {
      return permissions_.RuleForHistory(client, reader->filter, topic).allowed;
    };
    const bool past = session.principal != nullptr ? has_past(*session.principal)
                                                   : has_past(permissions_.PrincipalOf(session));
    // The last one also renews the answers of the client's web server.
    if (!access_.MayReceive(session, topic, nullptr) || !now.allowed || !past) {
      env_.stats.Drop(DropReason::kNotAuthorized);
      return true;
    }
  }
  const std::string properties = connection->v5() ? LabelledProperties(entry, reader->missed) : "";
  const mqtt::MessagePtr message = entry.message->With(CopyOf(entry, properties));
  if (message->expired(env_.ExpiryNow())) return true;
  const std::span<const uint32_t> ids(&options.identifier, options.identifier == 0 ? 0 : 1);
  const publish::Judgement judgement =
      publish::JudgeDelivery(session, connection, *message, {options.qos}, ids, env_.limits,
                             session.recorded() && journal_.disk_full());
  const bool sent = judgement.verdict == publish::Verdict::kSend;
  if (!sent && judgement.reason != DropReason::kPacketTooLarge) return false;
  publish::Publication publication{message};
  deliverer_.Offer(&publication, session, options.qos, /*retain=*/false, ids);
  if (sent) reader->missed = 0;
  return true;
}

bool Feeder::SparesTenant(const mqtt::Message& message) {
  const uint32_t number = env_.tenants.OfTopic(message.topic());
  if (number == 0) return true;
  const tenants::Seat& seat = env_.tenants[number];
  const uint64_t here = seat.budget == nullptr ? 0 : seat.queued_bytes();
  return seat.tenant->StaysRoomy(env_.options.id,
                                 here + seat.tenant->stream_bytes() + message.cost());
}

bool Feeder::HasRoomToRefill(const session::Session& target, const mqtt::Message& message) {
  const session::QueueBounds bounds = target.Bounds(env_.limits);
  const uint64_t held = target.held_bytes() + message.cost();
  const bool busy = target.waiting_messages() >= std::min(kMostWaiting, bounds.messages / 2) ||
                    held > std::min(kMostHeldBytes, bounds.bytes / 2);
  const QueueBudgets& budgets = target.of_connector() ? quota_.connector_budgets : quota_.budgets;
  if (journal_.disk_full()) return false;
  return target.held_bytes() == 0 || (!busy && !budgets.over_level() && SparesTenant(message));
}

// A bridge would replace newer retained state, and let devices obey expired commands.
bool Feeder::GiveToConnector(session::Session& connector, const StreamPage::Entry& entry) {
  const mqtt::Message& stored = *entry.message;
  const bool bridge = connector.rule != nullptr && connector.rule->bridges;
  if (bridge && (IsDeletion(stored) || stored.expired(env_.ExpiryNow()))) return false;
  const mqtt::MessagePtr copy = bridge ? stored.With(CopyOf(entry, stored.properties()))
                                       : Revived(env_, entry, stored.properties());
  const uint64_t before = connector.last_sequence();
  publish::Publication publication{copy};
  deliverer_.Offer(&publication, connector, Qos::kAtLeastOnce, stored.retain() && !bridge, {});
  return connector.last_sequence() != before;
}

// A job has no RETAIN flag, so a deletion would look like an empty reading.
bool Feeder::GiveToQueue(session::Session& queue, const routing::SharedGroup& group,
                         const StreamPage::Entry& entry) {
  if (IsDeletion(*entry.message)) return false;
  const mqtt::MessagePtr job =
      session::WithLabels(*Revived(env_, entry, LabelledProperties(entry, 0)), {});
  publish::Publication publication{job, nullptr, nullptr, &group.name};
  deliverer_.Requeue(&publication, queue);
  owners_.OnGiven(group.text(), queue, groups::Backlog::State::kHolding);
  return true;
}

bool Feeder::Refill(session::Session& target, session::StreamReader* reader,
                    const StreamPage::Entry& entry) {
  if (entry.time < reader->replay->since || entry.time > reader->replay->until) return true;
  if (target.subscriptions.empty()) return false;  // its connector is about to subscribe
  const auto wanted = std::ranges::find_if(target.subscriptions, [&](const auto& each) {
    const std::string_view filter =
        routing::ParseFilter(subscriptions_.text(each.first)).topic_filter;
    return routing::TopicMatchesFilter(entry.message->topic(), filter);
  });
  if (wanted == target.subscriptions.end()) return true;
  if (!HasRoomToRefill(target, *entry.message)) return false;
  const bool given = target.of_connector()
                         ? GiveToConnector(target, entry)
                         : GiveToQueue(target, subscriptions_.GroupAt(wanted->first), entry);
  if (!given) reader->AddMissed(1);
  return true;
}

}  // namespace skein::shard::streams
