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

// Whatever QoS it came with, the stream can deliver it at least once.
mqtt::MessagePtr CopyOf(const StreamPage::Entry& entry, std::string_view properties) {
  const mqtt::Message& stored = *entry.message;
  mqtt::Message::Init init = stored.ToInit();
  init.properties = properties;
  init.qos = Qos::kAtLeastOnce;
  init.retain = false;
  init.received_at = entry.time;
  init.fraction = mqtt::Message::kNotTimed;
  return mqtt::Message::Make(init, stored.origin(),
                             stored.has_large_payload() ? stored.large_payload() : nullptr);
}

// A publisher may have sent properties with these names.
mqtt::MessagePtr Labelled(const StreamPage::Entry& entry, uint64_t missed) {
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
  return CopyOf(entry, block);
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
  const mqtt::MessagePtr message =
      connection->v5() ? Labelled(entry, reader->missed) : CopyOf(entry, {});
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

bool Feeder::Refill(session::Session& target, const session::StreamReader& reader,
                    const StreamPage::Entry& entry) {
  if (entry.time < reader.replay->since || entry.time > reader.replay->until) return true;
  if (target.subscriptions.empty()) return false;  // its connector is about to subscribe
  const auto wanted = std::ranges::find_if(target.subscriptions, [&](const auto& each) {
    const std::string_view filter =
        routing::ParseFilter(subscriptions_.text(each.first)).topic_filter;
    return routing::TopicMatchesFilter(entry.message->topic(), filter);
  });
  if (wanted == target.subscriptions.end()) return true;
  const session::QueueBounds bounds = target.Bounds(env_.limits);
  const uint64_t held = target.held_bytes() + entry.message->cost();
  const bool busy = target.waiting_messages() >= std::min(kMostWaiting, bounds.messages / 2) ||
                    held > std::min(kMostHeldBytes, bounds.bytes / 2);
  const QueueBudgets& budgets = target.of_connector() ? quota_.connector_budgets : quota_.budgets;
  if (journal_.disk_full()) return false;
  if (target.held_bytes() > 0 && (busy || budgets.over_level() || !SparesTenant(*entry.message)))
    return false;
  const mqtt::MessagePtr copy = CopyOf(entry, entry.message->properties());
  if (target.of_connector()) {
    publish::Publication publication{copy};
    deliverer_.Offer(&publication, target, Qos::kAtLeastOnce, /*retain=*/false, {});
    return true;
  }
  const routing::SharedGroup& group = subscriptions_.GroupAt(wanted->first);
  const mqtt::MessagePtr job = session::WithLabels(*copy, {});
  publish::Publication publication{job, nullptr, nullptr, &group.name};
  deliverer_.Requeue(&publication, target);
  owners_.OnGiven(group.text(), target, groups::Backlog::State::kHolding);
  return true;
}

}  // namespace skein::shard::streams
