#include "broker/shard/kernel/incident_log.h"

#include <algorithm>
#include <charconv>
#include <tuple>

#include "absl/container/flat_hash_set.h"
#include "absl/hash/hash.h"
#include "broker/base/absl_view.h"
#include "broker/base/take_turns.h"

namespace skein::shard {
namespace {

// Each grouping below subdivides the one before it.
size_t GroupByKind(const IncidentLog::Entry& entry) {
  return static_cast<size_t>(entry.incident->kind);
}

size_t Subgroup(size_t group, std::string_view name) {
  return absl::Hash<std::tuple<size_t, std::string_view>>()({group, name});
}

size_t GroupByHost(const IncidentLog::Entry& entry) {
  const std::string_view address = entry.incident->event.address;
  return Subgroup(GroupByKind(entry), address.substr(0, address.rfind(':')));
}

// Ignores the quoted part of a reason, which the client chooses. Invented ids do not repeat.
size_t GroupByCause(const IncidentLog::Entry& entry) {
  const std::string_view reason = entry.incident->event.reason;
  const size_t repeated = entry.incident->count > 1 ? 1 : 0;
  return Subgroup(GroupByHost(entry) + repeated, reason.substr(0, reason.find('\'')));
}

size_t GroupByUser(const IncidentLog::Entry& entry) {
  return Subgroup(GroupByCause(entry), entry.incident->event.user_name);
}

// Returns null if the subject gets an incident of its own.
Incident* IncidentFor(ProblemKind kind, std::string_view subject, std::span<Incident> incidents) {
  Incident* oldest = nullptr;
  size_t subjects = 0;
  for (Incident& incident : incidents) {
    if (incident.kind != kind) continue;
    if (incident.subject == subject) return &incident;
    ++subjects;
    if (oldest == nullptr || incident.event.time < oldest->event.time) oldest = &incident;
  }
  return subjects < IncidentLog::kSubjects ? nullptr : oldest;
}

}  // namespace

std::string AliasOf(uint32_t client_hash) {
  return '\0' + std::to_string(client_hash);
}

uint32_t HashInAlias(std::string_view client_id) {
  uint32_t hash = 0;
  if (client_id.starts_with('\0')) std::from_chars(client_id.begin() + 1, client_id.end(), hash);
  return hash;
}

Incident& IncidentLog::Count(TimeMs now, ProblemKind kind, std::string_view client_id,
                             std::string_view subject, uint64_t times) {
  if (size_ >= kMaxIncidents) MakeRoom(now);
  subject = subject.substr(0, EventLog::kTextBytes);
  std::vector<Incident>& incidents = by_client_[AsAbsl(client_id.substr(0, kClientIdBytes))];
  Incident* incident = IncidentFor(kind, subject, incidents);
  if (incident == nullptr) {
    incident = &incidents.emplace_back(Incident{.kind = kind, .since = now});
    ++size_;
  } else if (now - incident->at > Incident::kLifeMs) {
    *incident = {.kind = kind, .since = now};
  }
  incident->count += times;
  incident->at = now;
  if (incident->NeedsEvent()) incident->subject = subject;
  return *incident;
}

void IncidentLog::Erase(ProblemKind kind, std::string_view client_id, std::string_view subject) {
  const auto found = by_client_.find(AsAbsl(client_id.substr(0, kClientIdBytes)));
  if (found == by_client_.end()) return;
  size_ -= std::erase_if(found->second, [&](const Incident& incident) {
    return incident.kind == kind && incident.subject == subject.substr(0, EventLog::kTextBytes);
  });
  if (found->second.empty()) by_client_.erase(found);
}

void IncidentLog::EraseIf(absl::FunctionRef<bool(std::string_view, const Incident&)> matches) {
  for (auto& client : by_client_) {
    size_ -= std::erase_if(
        client.second, [&](const Incident& incident) { return matches(client.first, incident); });
  }
  absl::erase_if(by_client_, [](const auto& client) { return client.second.empty(); });
}

std::span<const Incident> IncidentLog::Of(std::string_view client_id) const {
  const auto found = by_client_.find(AsAbsl(client_id.substr(0, kClientIdBytes)));
  if (found == by_client_.end()) return {};
  return found->second;
}

std::vector<IncidentLog::Entry> IncidentLog::All() const {
  std::vector<Entry> entries;
  entries.reserve(size_);
  for (const auto& [client_id, incidents] : by_client_) {
    for (const Incident& incident : incidents)
      entries.push_back({&client_id, &incident});
  }
  return entries;
}

std::vector<IncidentLog::Entry> IncidentLog::InFairOrder() const {
  std::vector<Entry> entries = All();
  std::sort(entries.begin(), entries.end(), [](const Entry& a, const Entry& b) {
    return a.incident->event.number > b.incident->event.number;
  });
  for (const auto group_of : {GroupByUser, GroupByCause, GroupByHost, GroupByKind})
    TakeTurns(&entries, group_of);
  return entries;
}

void IncidentLog::MakeRoom(TimeMs now) {
  absl::flat_hash_set<const Incident*> kept;
  kept.reserve(kMaxIncidents);
  for (const auto& [client_id, incident] : InFairOrder()) {
    // A subscription is denied once, and is missing for as long as the connection lasts.
    if (now - incident->at <= Incident::kLifeMs || incident->kind == ProblemKind::kSubscribeDenied)
      kept.insert(incident);
    if (kept.size() == kMaxIncidents / 4 * 3) break;
  }
  size_ = kept.size();
  for (auto& [client_id, incidents] : by_client_) {
    std::erase_if(incidents, [&](const Incident& incident) { return !kept.contains(&incident); });
    incidents.shrink_to_fit();
  }
  absl::erase_if(by_client_, [](const auto& client) { return client.second.empty(); });
}

}  // namespace skein::shard
