#include "broker/shard/kernel/seats.h"

#include "broker/access/tenants/registry.h"
#include "broker/base/cluster_version.h"
#include "broker/shard/kernel/mount.h"

namespace skein::tenants {

using mqtt::ReasonCode;

uint32_t Seats::Take(std::string_view tenant) {
  if (const auto found = numbers_.find(tenant); found != numbers_.end()) return found->second;
  if (free_.empty()) {
    seats_.emplace_back();
    free_.push_back(last());
  }
  const uint32_t number = free_.back();
  free_.pop_back();
  Seat& seat = (*this)[number];
  seat.tenant = registry_->Get(tenant);
  seat.counters = seat.tenant->CountersOf(shard_);
  numbers_.emplace(tenant, number);
  return number;
}

void Seats::Release(uint32_t number) {
  numbers_.erase((*this)[number].tenant->name());
  (*this)[number] = {};
  free_.push_back(number);
}

Seat* Seats::OfClient(std::string_view client_id) {
  const std::string_view tenant = TenantOfId(client_id);
  return tenant.empty() || registry_ == nullptr ? nullptr : &(*this)[Take(tenant)];
}

void Seats::Bind(session::Session* session, std::string_view tenant) {
  const uint32_t number = tenant.empty() ? 0 : Take(tenant);
  const uint32_t before = std::exchange(session->tenant, number);
  if (number == before) return;
  if (before != 0) {
    --(*this)[before].sessions;
    --(*this)[before].tenant->sessions;
  }
  if (number != 0) {
    ++(*this)[number].sessions;
    ++(*this)[number].tenant->sessions;
  }
}

std::string Seats::PrefixOf(std::string_view tenant) const {
  return registry_->PrefixOf(tenant);
}

bool Seats::used() const {
  return registry_ != nullptr && registry_->used();
}

std::string Seats::IdLike(std::string_view user_name) const {
  const bool of_tenant = used() && registry_->Find(TenantOfUser(user_name)).has_value();
  return std::string(of_tenant ? kIdPrefix : "").append(user_name);
}

void Seats::Confine(auth::Principal* client) const {
  const std::string_view tenant = TenantOfId(client->client_id);
  if (tenant.empty() || registry_ == nullptr) return;
  client->prefix_bytes = static_cast<uint8_t>(PrefixOf(tenant).size());
}

bool Seats::Contains(const auth::Principal& client, std::string_view topic) const {
  if (client.prefix_bytes == 0) return true;
  const auto seated = numbers_.find(client.tenant());
  if (seated == numbers_.end()) return IsInside(PrefixOf(client.tenant()), topic);
  return IsInside(seats_[seated->second - 1].tenant->prefix(), topic);
}

std::optional<mqtt::Error> Seats::JudgeConnect(const mqtt::Connect& connect,
                                               const auth::Grant& grant,
                                               uint32_t cluster_version) const {
  if (grant.tenant.empty() && !used()) return std::nullopt;
  if (!grant.tenant.empty()) {
    if (registry_ == nullptr || cluster_version < kTenantsVersion) {
      return mqtt::Error{ReasonCode::kServerUnavailable,
                         "tenants wait for `skeinmqctl cluster finalize`"};
    }
    if (std::max(grant.client_id.size(), grant.user_name.size()) > UINT16_MAX) {
      return mqtt::Error{ReasonCode::kClientIdentifierNotValid,
                         "with the tenant, client id or user name is longer than 65,535 bytes"};
    }
    const std::optional<mqtt::Will>& will = connect.will;
    if (will && !Fits(PrefixOf(grant.tenant).size(), will->topic, will->properties)) {
      return mqtt::Error{ReasonCode::kTopicNameInvalid,
                         "with the tenant's prefix, the will's topic is longer than 65,535 bytes"};
    }
  }
  return registry_->Judge(grant.tenant, grant.client_id, grant.user_name, kNever);
}

std::optional<mqtt::Error> Seats::JudgeRoom(const auth::Grant& grant,
                                            const session::Session* known) {
  if (known != nullptr && known->connected()) return std::nullopt;
  Seat& seat = (*this)[Take(grant.tenant)];
  const auto reaches = [&](uint64_t count, Quota quota) {
    const uint64_t most = seat.tenant->quota(quota);
    if (most == 0 || count < most) return false;
    NoteHit(&seat, quota, grant.client_id);
    return true;
  };
  if (reaches(seat.tenant->connections, Quota::kConnections))
    return mqtt::Error{ReasonCode::kQuotaExceeded, "the tenant's max_connections is reached"};
  if (known == nullptr && reaches(seat.tenant->sessions, Quota::kSessions))
    return mqtt::Error{ReasonCode::kQuotaExceeded, "the tenant's max_sessions is reached"};
  return std::nullopt;
}

const char* Seats::WhyVoid(const auth::Principal& client, TimeMs since) const {
  if (registry_ == nullptr) return nullptr;
  const auto error = registry_->Judge(client.tenant(), client.client_id, client.user_name, since);
  return error && error->code != ReasonCode::kServerUnavailable ? error->rule : nullptr;
}

bool Seats::IsVoid(const mqtt::Message& message) const {
  return registry_ != nullptr && registry_->WasDeleted(message.topic(), message.received_at());
}

TimeMs Seats::CountPublish(const session::Session& session, size_t packet_bytes,
                           size_t payload_bytes) {
  Seat& seat = (*this)[session.tenant];
  seat.counters->CountPublish(payload_bytes);
  const auto take = [&](SharedRate& rate, uint64_t amount, Quota quota) -> TimeMs {
    const uint64_t per_second = seat.tenant->quota(quota);
    if (per_second == 0) return 0;
    rate.Take(amount, per_second, now_);
    if (rate.ready_at() > now_) NoteHit(&seat, quota, session.client_id());
    return rate.ready_at();
  };
  return std::max(take(seat.tenant->published_messages, 1, Quota::kPublishRate),
                  take(seat.tenant->published_bytes, packet_bytes, Quota::kPublishBytes));
}

bool Seats::HasRoomFor(const session::Session& session, uint64_t cost) const {
  if (session.tenant == 0 || !session.budgeted()) return true;
  return seats_[session.tenant - 1].tenant->StaysRoomy(shard_, session.budget().counted() + cost);
}

std::string Seats::HolderOfTopic(std::string_view topic) const {
  const auto tenant = registry_ == nullptr ? nullptr : registry_->OfTopic(topic);
  return tenant == nullptr || tenant->state() == State::kUnknown ? "" : IdPrefixOf(tenant->name());
}

void Seats::NoteHit(Seat* seat, Quota quota, std::string_view client_id) {
  const auto index = static_cast<size_t>(quota);
  seat->Count(kQuotaHits);
  if (now_ < seat->next_warning[index]) return;
  seat->next_warning[index] = now_ + kWarnEveryMs;
  log_->Log(LogLevel::kWarn, "tenant.quota_reached",
            {{"tenant", seat->tenant->name()},
             {"quota", kQuotas[index].name},
             {"value", seat->tenant->quota(quota)},
             {"client_id", client_id}});
}

}  // namespace skein::tenants
