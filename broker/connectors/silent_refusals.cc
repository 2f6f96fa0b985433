#include "broker/connectors/silent_refusals.h"

#include <algorithm>

namespace skein::connectors {

bool SilentRefusals::OnLostAlone(const Delivery& delivery, const Loss& loss) {
  if (suspects_.size() >= kMaxTopics) suspects_.clear();
  const std::string topic(delivery.message->topic());
  Suspect& suspect = suspects_[topic];
  const bool follows_answer = ++streak_.losses == 1;
  const bool at_fault = (loss.overtaken && ++suspect.losses >= kTries) ||
                        (follows_answer && suspect.KeepsFailing(*delivery.message));
  if (at_fault) Block(delivery, loss, &suspect);
  if (!loss.overtaken && streak_.losses >= kTries) streak_.set_aside[topic] = streak_.losses;
  return at_fault;
}

// All blocked topics share one try in kShortestBlockMs. A try that times out costs far more.
void SilentRefusals::Block(const Delivery& delivery, const Loss& loss, Suspect* suspect) {
  if (suspect->faults++ == 0) suspect->first_fault_at = loss.at;
  suspect->smallest_payload =
      std::min(suspect->smallest_payload, delivery.message->payload().size());
  const int64_t blocked = std::ranges::count_if(suspects_, [&](const auto& each) {
    return &each.second == suspect || loss.at < each.second.blocked_until;
  });
  const TimeMs block_ms =
      loss.timed_out ? loss.at - suspect->first_fault_at : blocked * kShortestBlockMs;
  suspect->blocked_until = loss.at + std::clamp(block_ms, kShortestBlockMs, kLongestBlockMs);
  if (delivery.replayed) suspect->replays_blocked_until = loss.at + kShortestBlockMs;
}

void SilentRefusals::OnAnswered(const mqtt::Message& message) {
  if (streak_.losses > 0) streak_ = {};
  const auto found = suspects_.find(message.topic());
  if (found == suspects_.end()) return;
  Suspect& suspect = found->second;
  suspect.losses = 0;
  if (suspect.faults == 0 || message.payload().size() >= suspect.smallest_payload)
    suspects_.erase(found);
}

void SilentRefusals::Retry(TimeMs now) {
  const auto turn = [](const auto& each) { return each.second; };
  streak_.set_aside.erase(std::ranges::min_element(streak_.set_aside, {}, turn));
  ++streak_.retries;
  streak_.pause.Fail(now);
}

size_t SilentRefusals::GrantRoom(size_t waiting) {
  if (streak_.retries < kRetriesWithoutEvidence || streak_.set_aside.size() > kMostTopicsOfDevice)
    return 0;
  streak_.pause.Reset();
  streak_.room = std::min(2 * streak_.room, waiting / 2) + 1;
  return streak_.room;
}

bool SilentRefusals::IsBlocked(const Delivery& delivery, TimeMs now) const {
  const auto found = suspects_.find(delivery.message->topic());
  if (found == suspects_.end() || !found->second.KeepsFailing(*delivery.message)) return false;
  const Suspect& suspect = found->second;
  return now < (delivery.replayed ? suspect.replays_blocked_until : suspect.blocked_until);
}

}  // namespace skein::connectors
