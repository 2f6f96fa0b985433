#include "broker/session/queue_budget.h"

#include "broker/base/check.h"
#include "broker/base/large_payload.h"

namespace skein::session {

QueuedPayload PayloadOf(uint64_t sequence, const mqtt::Message& message) {
  const PayloadId& id = message.large_payload()->id();
  return {sequence, id.prefix(), id.size};
}

QueuedPayload UnstoredPayloadOf(uint64_t sequence, const mqtt::Message& message) {
  const LargePayload& payload = *message.large_payload();
  return {sequence, reinterpret_cast<uintptr_t>(&payload),
          static_cast<uint32_t>(payload.bytes().size())};
}

bool PayloadCounts::Add(const QueuedPayload& payload) {
  Held& held = holders_[payload.key];
  if (++held.holders > 1) return false;
  held.size = payload.size;
  bytes_ += payload.size;
  return true;
}

bool PayloadCounts::Remove(const QueuedPayload& payload) {
  const auto found = holders_.find(payload.key);
  SKEIN_CHECK(found != holders_.end());
  if (--found->second.holders > 0) return false;
  holders_.erase(found);
  // Two payloads with one key may differ in size.
  bytes_ = holders_.empty() ? 0 : bytes_ - std::min<uint64_t>(bytes_, payload.size);
  return true;
}

uint32_t PayloadCounts::holders(uint64_t key) const {
  const auto found = holders_.find(key);
  return found == holders_.end() ? 0 : found->second.holders;
}

std::vector<QueuedPayload> PayloadCounts::List() const {
  std::vector<QueuedPayload> list;
  for (const auto& [key, held] : holders_)
    list.push_back({.key = key, .size = held.size});
  return list;
}

void QueueBudget::Join(std::shared_ptr<NodeAccount> shared) {
  account = std::move(shared);
  Report();
  for (const QueuedPayload& payload : payloads.List())
    account->payloads->Add(payload);
}

void QueueBudget::AddPayload(const QueuedPayload& payload) {
  for (QueueBudget* each = this; each != nullptr; each = each->whole) {
    each->in_payloads += payload.size;
    each->Report();
    if (!each->payloads.Add(payload)) continue;
    if (each->node != nullptr) each->node->Add(payload);
    if (each->account != nullptr) each->account->payloads->Add(payload);
  }
}

void QueueBudget::RemovePayload(const QueuedPayload& payload) {
  for (QueueBudget* each = this; each != nullptr; each = each->whole) {
    each->in_payloads -= payload.size;
    each->Report();
    if (!each->payloads.Remove(payload)) continue;
    if (each->node != nullptr) each->node->Remove(payload);
    if (each->account != nullptr) each->account->payloads->Remove(payload);
  }
}

uint64_t QueueBudget::PartOf(const QueuedPayload& payload) const {
  const QueueBudget& shard = whole == nullptr ? *this : *whole;
  const uint64_t shards = shard.node == nullptr ? 1 : shard.node->holders(payload.key);
  return payload.size / std::max<uint64_t>(shards * shard.payloads.holders(payload.key), 1);
}

}  // namespace skein::session
