#include "broker/session/session.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "broker/auth/principal.h"

namespace skein::session {

Session::Session(std::string client_id, SessionSlot slot, uint64_t token)
    : client_id_(std::move(client_id)),
      timer_(kTimerKind, slot),
      token_(token),
      slot_(slot),
      client_hash_(static_cast<uint32_t>(XXH3_64bits(client_id_.data(), client_id_.size())) | 1) {}

Outbound& Session::outbound() {
  if (outbound_ == nullptr) outbound_ = std::make_unique<Outbound>(budget_.get());
  return *outbound_;
}

Inbound& Session::inbound() {
  if (inbound_ == nullptr) inbound_ = std::make_unique<Inbound>();
  return *inbound_;
}

std::string_view Session::user_name() const {
  return principal == nullptr ? std::string_view() : std::string_view(principal->user_name);
}

Room Session::RoomFor(uint64_t cost, const Limits& limits) const {
  uint64_t messages = stored.messages;
  uint64_t bytes = stored.bytes + cost;
  if (outbound_ != nullptr) {
    messages += outbound_->queued();
    bytes += outbound_->bytes();
  }
  if (of_connector())
    return bytes > limits.max_connector_queued_bytes ? Room::kFullConnector : Room::kFree;
  if (messages >= limits.max_queued_messages) return Room::kFull;
  if (bytes > limits.max_queued_bytes) return Room::kFullBytes;
  for (const QueueBudget* each = budget_.get(); each != nullptr; each = each->whole) {
    if (each->used + cost > each->maximum)
      return each->whole != nullptr ? Room::kFullUser : Room::kFullTotal;
  }
  return Room::kFree;
}

void Session::SetBudget(std::shared_ptr<QueueBudget> budget) {
  if (budget == budget_) return;
  if (budget_ != nullptr) budget_->Subtract(stored.bytes);
  budget->Add(stored.bytes);
  if (outbound_ != nullptr) outbound_->SetBudget(budget.get());
  budget_ = std::move(budget);
}

TimeMs Session::NextDeadline() const {
  return std::min(expires_at, will_due);
}

TimeMs ExpiryDeadline(TimeMs now, uint32_t expiry_seconds) {
  return expiry_seconds == kExpiryNever ? kNever : now + TimeMs{1000} * expiry_seconds;
}

TimeMs WillDeadline(TimeMs now, uint32_t delay_seconds, uint32_t expiry_seconds) {
  return std::min(now + TimeMs{1000} * delay_seconds, ExpiryDeadline(now, expiry_seconds));
}

}  // namespace skein::session
