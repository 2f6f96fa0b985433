#include "broker/session/queue_payloads.h"

namespace skein::session {

void QueuePayloads::SetBudget(QueueBudget* budget) {
  for (const QueuedPayload& payload : payloads_) {
    if (budget != nullptr) budget->AddPayload(payload);
    if (budget_ != nullptr) budget_->RemovePayload(payload);
  }
  budget_ = budget;
}

void QueuePayloads::Add(const QueuedPayload& payload) {
  if (!payloads_.insert(payload).second) return;
  bytes_ += payload.size;
  if (budget_ != nullptr) budget_->AddPayload(payload);
}

void QueuePayloads::AddAll(const QueuePayloads& other) {
  for (const QueuedPayload& payload : other.payloads_)
    Add(payload);
}

void QueuePayloads::Remove(uint64_t sequence) {
  const auto found = payloads_.find({sequence});
  if (found == payloads_.end()) return;
  bytes_ -= found->size;
  if (budget_ != nullptr) budget_->RemovePayload(*found);
  payloads_.erase(found);
}

uint64_t QueuePayloads::SizeOf(uint64_t sequence) const {
  const auto found = payloads_.find({sequence});
  return found == payloads_.end() ? 0 : found->size;
}

uint64_t QueuePayloads::WeightOf(uint64_t held) const {
  if (budget_ == nullptr) return held;
  uint64_t weight = held - std::min(held, bytes_);
  for (const QueuedPayload& payload : payloads_)
    weight += budget_->PartOf(payload);
  return weight;
}

}  // namespace skein::session
