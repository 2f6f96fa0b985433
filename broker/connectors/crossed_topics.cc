#include "broker/connectors/crossed_topics.h"

#include <algorithm>
#include <utility>

namespace skein::connectors {

void CrossedTopics::OnConnected() {
  collecting_ = true;
  for (auto& [topic, sent] : sent_)
    sent.fetched = false;
}

void CrossedTopics::OnFetching() {
  for (auto& [topic, sent] : sent_)
    sent.fetched = true;
}

bool CrossedTopics::NeedsFetch() const {
  return fetches_own_ && std::any_of(sent_.begin(), sent_.end(), [](const auto& each) {
           return each.second.followed && !each.second.fetched;
         });
}

std::vector<mqtt::MessagePtr> CrossedTopics::TakeReplaced(bool fetched_all) {
  std::vector<mqtt::MessagePtr> replaced;
  for (auto& [topic, sent] : sent_) {
    const bool unseen_in_fetch = !fetches_own_ || sent.message->payload().empty();
    const bool confirmed = sent.fetched && fetched_all && unseen_in_fetch;
    if (incoming_.contains(topic) && (confirmed || !sent.followed))
      replaced.push_back(std::move(sent.message));
  }
  *this = CrossedTopics(fetches_own_);
  return replaced;
}

void CrossedTopics::OnIncoming(uint64_t topic) {
  if (incoming_.size() < kMaxTopics) incoming_.insert(topic);
  const auto found = sent_.find(topic);
  if (found == sent_.end()) return;
  if (found->second.fetched) return Forget(topic);
  found->second.followed = true;
}

void CrossedTopics::OnSent(uint64_t topic, const mqtt::MessagePtr& local) {
  Forget(topic);
  if (sent_bytes_ >= kMaxSentBytes) return;
  sent_[topic] = {local};
  sent_bytes_ += local->cost();
}

void CrossedTopics::Forget(uint64_t topic) {
  if (const auto old = sent_.extract(topic)) sent_bytes_ -= old.mapped().message->cost();
}

}  // namespace skein::connectors
