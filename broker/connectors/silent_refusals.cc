#include "broker/connectors/silent_refusals.h"

#include <algorithm>

namespace skein::connectors {

bool SilentRefusals::OnLostAlone(const Delivery& delivery, bool overtaken, TimeMs now) {
  if (suspects_.size() >= kMaxTopics) suspects_.clear();
  const std::string topic(delivery.message->topic());
  Suspect& suspect = suspects_[topic];
  ++losses_;
  if (!overtaken && losses_ >= kTries) set_aside_.insert(topic);
  if (!overtaken || ++suspect.losses < kTries) return false;
  if (suspect.faults++ == 0) suspect.first_fault_at = now;
  suspect.smallest_payload = std::min(suspect.smallest_payload, delivery.message->payload().size());
  suspect.blocked_until =
      now + std::clamp(now - suspect.first_fault_at, kShortestBlockMs, kLongestBlockMs);
  if (delivery.replayed) suspect.replays_blocked_until = now + kShortestBlockMs;
  return true;
}

void SilentRefusals::OnAnswered(std::string_view topic) {
  if (const auto found = suspects_.find(topic); found != suspects_.end()) suspects_.erase(found);
  ReleaseAll();
  losses_ = 0;
  room_ = 0;
}

size_t SilentRefusals::GrantRoom(size_t waiting) {
  if (losses_ < kTriesWithoutEvidence || set_aside_.size() > kMostTopicsOfDevice) return 0;
  room_ = std::min(2 * room_, waiting / 2) + 1;
  return room_;
}

// The broker may refuse the size and not the topic, so a smaller message gets its own try.
bool SilentRefusals::IsBlocked(const Delivery& delivery, TimeMs now) const {
  const auto found = suspects_.find(delivery.message->topic());
  if (found == suspects_.end() || found->second.faults < kFaultsToBlock) return false;
  const Suspect& suspect = found->second;
  return delivery.message->payload().size() >= suspect.smallest_payload &&
         now < (delivery.replayed ? suspect.replays_blocked_until : suspect.blocked_until);
}

}  // namespace skein::connectors
