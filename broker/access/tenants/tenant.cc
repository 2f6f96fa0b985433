#include "broker/access/tenants/tenant.h"

#include <algorithm>

namespace skein::tenants {
namespace {

uint64_t RoomyLevel(uint64_t quota) {
  return quota - (quota / 8);
}

}  // namespace

void Tenant::Apply(const Spec* spec) {
  for (size_t i = 0; i < kQuotas.size(); ++i) {
    const uint64_t value = spec == nullptr ? 0 : spec->*kQuotas[i].value;
    if (quotas_[i].exchange(value) == value) continue;
    if (static_cast<Quota>(i) == Quota::kPublishRate) published.messages.Reset();
    if (static_cast<Quota>(i) == Quota::kPublishBytes) published.bytes.Reset();
  }
  if (spec == nullptr) {
    state_ = State::kUnknown;
  } else if (spec->deleting) {
    state_ = State::kDeleting;
  } else {
    state_ = spec->disabled ? State::kDisabled : State::kEnabled;
  }
}

void Tenant::NoteDeleted(TimeMs at) {
  deleted_at_ = at;
  const Figures counted = figures();
  const MutexLock lock(mutex_);
  for (size_t i = 0; i < kCounters; ++i)
    before_deletion_[i] += counted[i];
}

Tenant::Counters* Tenant::CountersOf(ShardId shard) {
  const MutexLock lock(mutex_);
  return &parts_[shard].counters;
}

Figures Tenant::figures() const {
  Figures sum = {};
  sum[kConnections] = connections;
  sum[kSessions] = sessions;
  const MutexLock lock(mutex_);
  for (const auto& [shard, part] : parts_) {
    sum[kQueuedBytes] += part.queued + part.in_streams;
    for (size_t i = 0; i < kCounters; ++i)
      sum[i] += part.counters[i].value();
  }
  for (size_t i = 0; i < kCounters; ++i)
    sum[i] -= before_deletion_[i];
  return sum;
}

Tenant::Queues Tenant::ReportQueues(ShardId shard, uint64_t bytes, uint64_t inherited) {
  const bool known = state() != State::kUnknown;
  const uint64_t given = quota(Quota::kQueuedBytes);
  const uint64_t most = given == 0 ? UINT64_MAX : given;
  const MutexLock lock(mutex_);
  Part& own = parts_[shard];
  own.queued = bytes;
  own.exempt = std::min(own.exempt + inherited, bytes);
  uint64_t counted = 0;
  uint64_t beyond_caps = 0;
  for (const auto& [id, part] : parts_) {
    counted += part.queued - part.exempt;
    beyond_caps += std::min(part.survey.beyond_caps, part.queued);
  }
  // A cut frees a little more than it must, so that the next one is not due at once.
  if (counted > most)
    return {counted - most + (most / 64), false, counted - most > beyond_caps + overdraft()};
  own.survey = {};
  const uint64_t level = RoomyLevel(most);
  if (known && counted < level) own.exempt -= std::min(own.exempt, level - counted);
  return {0, counted <= level};
}

uint64_t Tenant::ReportStreams(ShardId shard, uint64_t bytes) {
  const uint64_t most = quota(Quota::kQueuedBytes);
  const MutexLock lock(mutex_);
  parts_[shard].in_streams = bytes;
  uint64_t all = 0;
  for (const auto& [id, part] : parts_) {
    if (part.in_streams > bytes) return 0;  // that shard is first
    all += part.queued + part.in_streams;
  }
  return most == 0 || all <= most ? 0 : std::min(bytes, all - most);
}

uint64_t Tenant::stream_bytes() const {
  const MutexLock lock(mutex_);
  uint64_t bytes = 0;
  for (const auto& [id, part] : parts_)
    bytes += part.in_streams;
  return bytes;
}

bool Tenant::StaysRoomy(ShardId shard, uint64_t bytes) const {
  const uint64_t most = quota(Quota::kQueuedBytes);
  if (most == 0) return true;
  const MutexLock lock(mutex_);
  for (const auto& [id, part] : parts_) {
    if (id != shard) bytes += part.queued;
  }
  return bytes <= RoomyLevel(most);
}

Tenant::Survey Tenant::ReportSurvey(ShardId shard, Survey own) {
  const MutexLock lock(mutex_);
  parts_[shard].survey = own;
  Survey others{0, 0};
  for (const auto& [id, part] : parts_) {
    if (id == shard) continue;
    others.largest = std::max(others.largest, std::min(part.survey.largest, part.queued));
    others.beyond_caps += std::min(part.survey.beyond_caps, part.queued);
  }
  return others;
}

}  // namespace skein::tenants
