#include "broker/shard/publish/publish_intake.h"

#include <algorithm>
#include <utility>

#include "broker/access/auth/topic_rules.h"
#include "broker/mqtt/utf8.h"
#include "broker/routing/topic.h"
#include "broker/shard/publish/origins.h"
#include "broker/shard/publish/payload_checks.h"

namespace skein::shard::publish {
namespace {

uint64_t CostOf(const mqtt::Publish& publish) {
  constexpr size_t kHead = 128;  // what Message::cost() adds, about
  return publish.topic.size() + publish.payload.size() + kHead;
}

bool IsByQueue(const Dispatcher::RoomVerdict& room) {
  return room.refused ? room.refused->reason == DropReason::kQueueRefuses : room.nearly_full;
}

}  // namespace

[[gnu::noinline]] bool PublishIntake::FitsInsideTenant(mqtt::Publish publish,
                                                       const Connection& connection) const {
  if (connection.prefix_bytes != 0) return false;
  publish.topic = env_.tenants.WithoutPrefix(publish.topic);
  publish.topic_levels = static_cast<uint16_t>(std::ranges::count(publish.topic, '/') + 1);
  publish.properties.response_topic = env_.tenants.WithoutPrefix(publish.properties.response_topic);
  return !ExceededLimit(publish, env_.limits, connection.internal);
}

size_t PublishIntake::PrefixAmongTenants(const mqtt::Publish& publish,
                                         const Connection& connector) const {
  const size_t bytes = publish.topic.size() - env_.tenants.WithoutPrefix(publish.topic).size();
  return bytes > connector.fixed_topic_bytes ? bytes : 0;
}

// A queue that all tenants share would also refuse the same topic of a tenant that does not exist.
bool PublishIntake::IsOneTenantsTrouble(const mqtt::Publish& publish, const Connection& connector,
                                        const Dispatcher::RoomVerdict& room) {
  const size_t prefix_bytes = IsByQueue(room) ? PrefixAmongTenants(publish, connector) : 0;
  if (prefix_bytes == 0) return false;
  const std::string strangers =
      env_.tenants.PrefixOf("~").append(publish.topic.substr(prefix_bytes));
  const Dispatcher::RoomVerdict others = dispatcher_.JudgeRoom(strangers, publish.qos, 0);
  return !others.refused && (room.refused || !others.nearly_full);
}

// A connector publishes through its second session.
void PublishIntake::SpareOwnQueue(const mqtt::Publish& publish, const session::Session& publisher,
                                  Dispatcher::RoomVerdict* room) {
  if (!IsByQueue(*room) || quota_.budgets.far_over_quota()) return;
  const session::Session* const own = sessions_.Find(session::PartitionKey(publisher.client_id()));
  if (own == nullptr || (own->fullness == routing::Fullness::kNone && own->portions() == nullptr))
    return;
  const bool reads_it = std::ranges::any_of(own->subscriptions, [&](const auto& each) {
    const std::string_view filter = subscriptions_.text(each.first);
    return routing::TopicMatchesFilter(publish.topic, routing::ParseFilter(filter).topic_filter);
  });
  if (reads_it) *room = dispatcher_.JudgeRoom(publish.topic, publish.qos, CostOf(publish), own);
}

void PublishIntake::HoldBackTenant(const mqtt::Publish& publish,
                                   const session::Session& connector) {
  const session::Session* const queue =
      sessions_.Find(session::PartitionKey(connector.client_id()));
  const size_t bytes = publish.topic.size() - env_.tenants.WithoutPrefix(publish.topic).size();
  if (queue != nullptr && queue->Bounds(env_.limits).refuses)
    quota_.HoldBack(*queue, publish.topic.substr(0, bytes));
}

PublishIntake::Findings PublishIntake::Check(const mqtt::Publish& publish,
                                             const mqtt::Origin& publisher, bool scheduled) {
  Findings found;
  found.malformed = publish.properties.payload_format_indicator == 1 &&
                    !mqtt::IsUtf8Payload(publish.payload) &&
                    !auth::IsDeadLetterTopic(publish.topic);
  if (found.malformed) return found;
  if (env_.checks.any()) {
    const mqtt::Origin origin{session::PartitionKey(publisher.client_id), publisher.user_name};
    found.checks = JudgeByChecks(env_, {InitOf(publish), origin});
    if (found.checks.refused) return found;
  }
  found.costly =
      publish.topic_levels > shallow_levels_ && dispatcher_.ExceedsMatchSteps(publish.topic);
  if (found.costly || !quota_.tight) return found;
  found.room = dispatcher_.JudgeRoom(publish.topic, scheduled ? Qos::kAtMostOnce : publish.qos,
                                     CostOf(publish));
  return found;
}

mqtt::MessagePtr PublishIntake::Make(mqtt::Message::Init* init, const mqtt::Origin& publisher) {
  if (std::exchange(env_.timing.next, false))
    init->fraction = mqtt::Message::FractionOf(env_.now_micros);
  if (!env_.options.stamps.empty())
    env_.definitions.Of(init->topic).stamps.Apply(publisher, init, &stamped_, &env_.stats);
  // A connector's retained message counts for the topic's tenant, so no rule evades the quota.
  const std::string tenant = init->retain && session::IsConnectorId(publisher.client_id)
                                 ? env_.tenants.HolderOfTopic(init->topic)
                                 : "";
  const std::string_view user = tenant.empty() ? publisher.user_name : tenant;
  return mqtt::Message::Make(*init,
                             OriginFor(env_, init->topic, init->retain, publisher.client_id, user));
}

}  // namespace skein::shard::publish
