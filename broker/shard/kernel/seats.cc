#include "broker/shard/kernel/seats.h"

#include "broker/access/auth/topic_rules.h"
#include "broker/access/tenants/registry.h"
#include "broker/shard/kernel/mount.h"

namespace skein::tenants {

using mqtt::ReasonCode;

namespace {
constexpr std::atomic<bool> kNeverUsed{false};
}  // namespace

Seats::Seats(Registry* registry, ShardId shard, Logger* log, const TimeMs* now)
    : registry_(registry),
      used_(registry == nullptr ? kNeverUsed : registry->used()),
      shard_(shard),
      log_(log),
      now_(*now) {}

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

const std::string& Seats::root() const {
  if (!root_) {
    root_ = PrefixOf("x");
    root_->resize(root_->size() - std::string_view("x/").size());
  }
  return *root_;
}

uint32_t Seats::FindByTopic(std::string_view topic) const {
  if (empty()) return 0;
  if (topic.starts_with('$')) {
    const std::shared_ptr<const Tenant> tenant = registry_->About(topic);
    const auto found = tenant == nullptr ? numbers_.end() : numbers_.find(tenant->name());
    return found == numbers_.end() ? 0 : found->second;
  }
  if (!topic.starts_with(root())) return 0;
  topic.remove_prefix(root().size());
  // A name may have levels.
  for (size_t end = topic.find('/'); end <= kMaxNameBytes; end = topic.find('/', end + 1)) {
    if (const auto found = numbers_.find(topic.substr(0, end)); found != numbers_.end())
      return found->second;
  }
  return 0;
}

uint32_t Seats::OfTopic(std::string_view topic) {
  if (!used() || !(topic.starts_with(root()) || topic.starts_with('$'))) return 0;
  if (const uint32_t number = FindByTopic(topic); number != 0) return number;
  const std::shared_ptr<const Tenant> tenant = registry_->About(topic);
  return tenant == nullptr || tenant->state() == State::kUnknown ? 0 : Take(tenant->name());
}

std::string_view Seats::WithoutPrefix(std::string_view topic) const {
  const auto tenant = used() ? registry_->OfTopic(topic) : nullptr;
  if (tenant != nullptr && tenant->state() != State::kUnknown)
    topic.remove_prefix(tenant->prefix().size());
  return topic;
}

bool Seats::MayMatchTenant(std::string_view filter) const {
  if (registry_ == nullptr) return false;
  if (auth::IsEventTopic(filter)) return true;
  const std::string_view fixed = filter.substr(0, filter.find_first_of("+#"));
  return fixed.starts_with(root()) || (fixed.size() < filter.size() && root().starts_with(fixed));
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

bool Seats::KnowsAll() const {
  return used() && registry_->IsCurrent();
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
                                               const auth::Grant& grant) const {
  if (grant.tenant.empty() && !used()) return std::nullopt;
  if (!grant.tenant.empty()) {
    if (registry_ == nullptr)
      return mqtt::Error{ReasonCode::kServerUnavailable, "this node has no tenants"};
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

bool Seats::WasDeleted(std::string_view topic, TimeMs since) const {
  return registry_ != nullptr && registry_->WasDeleted(topic, since);
}

bool Seats::HasRoomFor(const session::Session& session, uint64_t cost) const {
  if (session.tenant == 0 || !session.budgeted()) return true;
  const session::QueueBudget& budget = session.budget();
  return seats_[session.tenant - 1].tenant->StaysRoomy(
      shard_, budget.counted() + budget.in_portions + cost);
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
