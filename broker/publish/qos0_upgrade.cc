#include "broker/publish/qos0_upgrade.h"

#include "broker/routing/topic.h"

namespace skein::shard::publish {

// The queue does not store the subscription's QoS. A member that has left its group counts as a
// worker.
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
  return std::ranges::any_of(session.subscriptions, [&](const auto& each) {
    return acknowledges(each) && subscriptions.IsPlain(each.first) &&
           routing::TopicMatchesFilter(delivery.message->topic(), subscriptions.text(each.first));
  });
}

}  // namespace skein::shard::publish
