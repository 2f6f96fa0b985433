#include "broker/shard/queues/qos0_upgrade.h"

#include "broker/routing/topic.h"

namespace skein::shard::publish {

// The queue does not store the subscription's QoS. A subscription that has ended counts as one of
// QoS 1, so that UNSUBSCRIBE does not release the whole backlog.
bool LeavesUpgraded(std::span<const DeclaredQueue> queues,
                    const routing::SubscriptionTable& subscriptions,
                    const session::Session& session, const session::Delivery& delivery) {
  if (!UpgradesQos0(queues, session, delivery.share.text())) return false;
  const auto acknowledges = [&subscriptions](const auto& subscription) {
    return subscriptions.options(subscription.second).qos != Qos::kAtMostOnce;
  };
  if (delivery.share) {
    const auto member = session.subscriptions.find(subscriptions.Find(delivery.share.text()));
    return member == session.subscriptions.end() || acknowledges(*member);
  }
  bool wants_qos0 = false;
  for (const auto& each : session.subscriptions) {
    if (!subscriptions.IsPlain(each.first) ||
        !routing::TopicMatchesFilter(delivery.message->topic(), subscriptions.text(each.first)))
      continue;
    if (acknowledges(each)) return true;
    wants_qos0 = true;
  }
  return !wants_qos0;
}

}  // namespace skein::shard::publish
