#include "broker/session/session.h"

#include <utility>

#include "broker/access/auth/principal.h"
#include "broker/base/hash.h"
#include "broker/base/large_payload.h"
#include "broker/session/assigned_ids.h"
#include "broker/session/client_hash.h"
#include "broker/session/queue_payloads.h"
#include "broker/session/queue_policy.h"

namespace skein::session {

Session::Session(std::string client_id, SessionSlot slot, uint64_t token)
    : client_id_(std::move(client_id)),
      timer_(kTimerKind, slot),
      token_(token),
      slot_(slot),
      client_hash_(HashOf(client_id_)) {}

uint32_t Session::HashOf(std::string_view client_id) {
  const auto hash = static_cast<uint32_t>(StableHash(client_id));
  return IsHttpId(client_id) ? HashOfHttpCaller(hash) : HashOfMqttClient(hash);
}

Session::~Session() = default;

Outbound& Session::outbound() {
  if (outbound_ == nullptr) outbound_ = std::make_unique<Outbound>(budget_.get(), next_packet_id_);
  return *outbound_;
}

void Session::SetNextPacketId(PacketId id) {
  next_packet_id_ = id;
  if (outbound_ != nullptr) outbound_->SetNextId(id);
}

Inbound& Session::inbound() {
  if (inbound_ == nullptr) inbound_ = std::make_unique<Inbound>();
  return *inbound_;
}

std::string_view Session::user_name() const {
  return principal == nullptr ? std::string_view() : std::string_view(principal->user_name);
}

QueueNotes& Session::notes() {
  if (notes_ == nullptr) notes_ = std::make_unique<QueueNotes>();
  return *notes_;
}

QueueBounds Session::Bounds(const Limits& limits) const {
  QueueBounds bounds{limits.max_queued_messages, MaxQueuedBytes(limits), Room::kFullBytes,
                     limits.queue_drop == QueueDrop::kOldest};
  if (of_stream) return {Limits::kAnyMessages, Limits::kAnyBytes};
  const WhenFull when_full = rule == nullptr ? WhenFull::kDefault : rule->when_full;
  bounds.refuses =
      recorded() ? AlwaysRefuses(client_id_, rule, limits) : when_full == WhenFull::kRefuse;
  if (of_connector()) {
    const bool capped = notes_ != nullptr && notes_->cap < limits.max_connector_queued_bytes;
    bounds.messages = Limits::kAnyMessages;
    bounds.bytes = capped ? notes_->cap : limits.max_connector_queued_bytes;
    bounds.bytes_bound = capped ? Room::kConnectorGivesWay : Room::kFullConnector;
    return bounds;
  }
  if (rule != nullptr && rule->max_queued_messages != 0)
    bounds.messages = rule->max_queued_messages;
  if (rule != nullptr && rule->queue_drop != QueueDrop::kDefault)
    bounds.drops_oldest = rule->queue_drop == QueueDrop::kOldest;
  if (!recorded() && bounds.bytes == Limits::kAnyBytes) {
    bounds.bytes = limits.max_session_memory;
    if (when_full == WhenFull::kDefault) bounds.bytes_bound = Room::kFullMemory;
  }
  if (notes_ != nullptr && notes_->inherited_messages > 0 && !bounds.refuses) {
    if (bounds.messages != Limits::kAnyMessages) bounds.messages += notes_->inherited_messages;
    if (bounds.bytes != Limits::kAnyBytes) bounds.bytes += notes_->inherited_bytes;
  }
  if (notes_ != nullptr && notes_->cap < bounds.bytes) {
    bounds.bytes = notes_->cap;
    bounds.bytes_bound = Room::kGivesWay;
    bounds.refuses = RefusesAtQuota(limits);
  }
  if (notes_ != nullptr && notes_->tenant_cap < bounds.bytes) {
    bounds.bytes = notes_->tenant_cap;
    bounds.bytes_bound = Room::kFullTenant;
  }
  return bounds;
}

bool Session::RefusesAtQuota(const Limits& limits) const {
  return session::RefusesAtQuota(client_id_, rule, limits);
}

// The node has no room only when its queues do not give way fast enough, so then all refuse.
bool Session::Refuses(Room bound, const Limits& limits) const {
  return bound == Room::kFullTotal || (bound != Room::kFree && Bounds(limits).refuses);
}

Room Session::RoomFor(uint64_t cost, const Limits& limits, const mqtt::Message* message) const {
  const QueueBounds bounds = Bounds(limits);
  if (unsent_messages() >= bounds.messages + (bounds.refuses ? kUnderWayMessages : 0))
    return Room::kFull;
  const uint64_t held = bounds.keeps_newest() && unsent_messages() == 0 ? 0 : held_bytes();
  if (bounds.refuses ? held >= bounds.bytes + kUnderWayBytes : held + cost > bounds.bytes)
    return bounds.bytes_bound;
  for (const QueueBudget* each = budget_.get(); each != nullptr; each = each->whole) {
    const uint64_t needed = each->charged() + cost;
    const bool heavy = bounds.refuses && each == budget_->whole && budget_->heavy();
    const uint64_t limit = heavy ? each->heavy_maximum() : each->limit();
    if (needed <= limit || of_stream) continue;
    if (message != nullptr && message->has_large_payload() &&
        needed - message->large_payload()->bytes().size() <= limit && each->Counts(*message))
      continue;
    if (each->whole == nullptr) return Room::kFullTotal;
    if (!bounds.refuses) return Room::kFullUser;
  }
  return Room::kFree;
}

// Clients that acknowledge go on at a full quota, so what is sent may take more than what waits.
Room Session::RoomToSend(const mqtt::Message& message, const Limits& limits) const {
  for (const QueueBudget* each = budget_.get(); each != nullptr; each = each->whole) {
    const bool of_user = each->whole != nullptr;
    const uint64_t charged = each->charged();
    const uint64_t beyond = charged - std::min(charged, each->limit());
    const bool heavy =
        !of_user && budget_->heavy() && charged > each->heavy_maximum() && Bounds(limits).refuses;
    if (!heavy && beyond <= (of_user ? each->limit() / 4 : kUnderWayBytes)) continue;
    if (message.has_large_payload() && each->Counts(message)) continue;
    if (!of_user) return Room::kFullTotal;
    if (!Bounds(limits).refuses) return Room::kFullUser;
  }
  return Room::kFree;
}

void Session::SetBudget(std::shared_ptr<QueueBudget> budget) {
  if (budget == budget_) return;
  if (budget_ != nullptr) budget_->Subtract(stored.bytes);
  budget->Add(stored.bytes);
  if (outbound_ != nullptr) outbound_->SetBudget(budget.get());
  if (payloads_ != nullptr) payloads_->SetBudget(budget.get());
  budget_ = std::move(budget);
}

void Session::AddPayload(const QueuedPayload& payload) {
  if (payloads_ == nullptr) payloads_ = std::make_unique<QueuePayloads>(budget_.get());
  payloads_->Add(payload);
}

bool Session::RemovePayload(uint64_t sequence) {
  if (payloads_ == nullptr || payloads_->SizeOf(sequence) == 0) return false;
  payloads_->Remove(sequence);
  if (payloads_->bytes() == 0) payloads_.reset();
  return true;
}

uint64_t Session::weight() const {
  return payloads_ == nullptr ? held_bytes() : payloads_->WeightOf(held_bytes());
}

uint64_t Session::OldestStoredCost() const {
  if (payloads_ == nullptr) return stored.bytes / stored.messages;
  const uint64_t held = held_bytes();
  const uint64_t messages =
      waiting_messages() + (outbound_ == nullptr ? 0 : outbound_->in_flight());
  const uint64_t rest = (held - std::min(held, payloads_->bytes())) / messages;
  return std::min(stored.bytes, payloads_->SizeOf(stored.oldest) + rest);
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
