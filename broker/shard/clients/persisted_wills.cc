#include "broker/shard/clients/persisted_wills.h"

#include <algorithm>
#include <utility>

namespace skein::shard::clients {

using session::PartitionId;

// --- connections that exist ---

uint64_t PersistedWills::Persist(const ClientClaim& claim, NodeNumber edge) {
  if (!claim.will->retain() && env_.ports.logs == nullptr) return 0;
  return Add({EntryOf(claim, edge, journal_.NewKeyNumber())});
}

session::ClientEntry PersistedWills::EntryOf(const ClientClaim& claim, NodeNumber edge,
                                             uint64_t number) const {
  session::ClientEntry entry{
      EntryKind::kWill, {claim.partition, number}, claim.client_id, claim.id, claim.user_name};
  entry.will = claim.will;
  entry.login = claim.will_login;
  if (edge != env_.options.node) entry.edge = edge;
  return entry;
}

void PersistedWills::Persist(const session::Session& session) {
  if (session.recorded() || session.will == nullptr || !session.will->message->retain()) return;
  of_sessions_[session.token()] =
      Add({{.kind = EntryKind::kWill,
            .key = {session.key.partition, journal_.NewKeyNumber()},
            .client_id = session.client_id(),
            .user_name = std::string(session.user_name()),
            .will = session.will->message,
            .login = session.will->login},
           session.will->trusted,
           session.principal == nullptr ? 0 : session.principal->account.id});
}

uint64_t PersistedWills::Add(Record record) {
  const session::SessionKey key = record.entry.key;
  if (HasRoom(key.partition)) {
    Write(record);
  } else {
    deferred_[key.partition][key.number] = std::move(record);
  }
  return key.number;
}

void PersistedWills::Write(const Record& record) {
  const session::ClientEntry& entry = record.entry;
  if (entry.claim != 0) {
    entries_.Put(entry);
    return;
  }
  const session::WillRecord will{entry.will, 0, record.trusted, entry.login};
  journal_.Append(entry.key,
                  session::Connected{entry.client_id, 0, 5, will, entry.user_name, record.account});
}

void PersistedWills::WriteDeferred() {
  deferred_.ForEach([this](PartitionId partition, const auto& records) {
    if (!HasRoom(partition)) return;
    for (const auto& [number, record] : records)
      Write(record);
    deferred_.Erase(partition);
  });
}

bool PersistedWills::End(const session::Session& session) {
  const auto persisted = of_sessions_.extract(session.token());
  if (persisted.empty()) return false;
  const session::SessionKey key{session.key.partition, persisted.mapped()};
  return !EraseDeferred(key) && journal_.Append(key, session::Ended{}) != session::kNoLsn;
}

session::Lsn PersistedWills::End(const session::SessionKey& key) {
  if (key.number == 0 || EraseDeferred(key)) return session::kNoLsn;
  return entries_.Erase(EntryKind::kWill, key);
}

void PersistedWills::MarkDue(const ClientClaim& claim, NodeNumber edge, uint64_t number,
                             TimeMs since) {
  session::ClientEntry entry = EntryOf(claim, edge, number);
  entry.due = since;
  const auto* const deferred = deferred_.Find(claim.partition);
  if (number != 0 && (deferred == nullptr || !deferred->contains(number))) entries_.Put(entry);
}

// --- wills found in the store ---

void PersistedWills::Restore(const session::ClientEntry& entry) {
  Found found{entry.client_id, entry.key, entry.claim, entry.will};
  found.edge = static_cast<NodeNumber>(entry.edge.value_or(kNoNode));
  found.found_at = env_.now;
  found.user_name = entry.user_name;
  found.login = entry.login;
  EstimateEnd(entry.due, &found);
  found_[entry.key.partition].emplace(found.client_id, found);
}

// The will has to replace all that its connection has retained, and nothing that came later.
void PersistedWills::EstimateEnd(TimeMs due, Found* found) const {
  found->at_start = peer_down_at_ == 0;
  if (due != kNever) {
    found->ended_by = due;
  } else if (!found->at_start) {
    found->ended_by = peer_down_at_;
  } else {
    // Other nodes may have served the client long before this one was started.
    const TimeMs connected_at = found->will->received_at();
    const TimeMs written_at = env_.ports.retained->WrittenAt(found->will->topic());
    found->ended_by = std::min(std::max(written_at, connected_at) + kUnsyncedMs, started_at_);
    found->has_status = written_at + kUnsyncedMs >= connected_at;
  }
}

template <class Take>
std::vector<PersistedWills::Found> PersistedWills::TakeIf(PartitionId partition,
                                                          const std::string* client_id, Take take) {
  std::vector<Found> taken;
  if (!found_.ids().Has(partition)) return taken;
  Part& part = found_[partition];
  auto [next, last] =
      client_id == nullptr ? std::pair(part.begin(), part.end()) : part.equal_range(*client_id);
  while (next != last) {
    const auto each = next++;
    if (take(&each->second)) taken.push_back(std::move(part.extract(each).mapped()));
  }
  if (part.empty()) found_.Erase(partition);
  return taken;
}

uint64_t PersistedWills::OnConnection(PartitionId partition, const std::string& client_id,
                                      ClaimId claim, std::optional<TimeMs> connected_at,
                                      bool served) {
  const std::vector<Found> same = TakeIf(partition, &client_id, [&](Found* found) {
    if (found->claim == claim) return true;
    if (connected_at && *connected_at >= found->will->received_at()) {
      found->ended_by = std::min(found->ended_by, *connected_at - 1);
      found->succeeded |= served;
    }
    return false;
  });
  // A replaced owner may have left a second record of the same connection.
  for (size_t i = 1; i < same.size(); ++i)
    End(same[i].key);
  return same.empty() ? 0 : same.front().key.number;
}

uint64_t PersistedWills::On(const ClientClaim& claim) {
  return OnConnection(claim.partition, claim.client_id, claim.id, claim.connected_at, claim.served);
}

uint64_t PersistedWills::On(const ClientRelease& release) {
  return OnConnection(release.partition, release.client_id, release.id,
                      release.unheard() ? std::optional(release.ended_at) : std::nullopt, true);
}

void PersistedWills::On(NodeNumber edge, const RollCall& call) {
  const auto edge_knows = [&](Found* found) {
    if (found->edge == edge) found->edge = kNoNode;
    return found->claim >= call.first && found->claim < call.next;
  };
  for (const Found& found : TakeIf(call.partition, nullptr, edge_knows))
    End(found.key);
}

std::vector<PersistedWills::Found> PersistedWills::TakeDue(PartitionId partition) {
  if (!cluster_.MayPromise(env_.now)) return {};
  return TakeIf(partition, nullptr, [&](const Found* found) {
    return found->edge == kNoNode || cluster_.IsGone(found->edge) ||
           (env_.ports.placement == nullptr && env_.now - found->found_at >= kLinkGraceMs);
  });
}

std::vector<PersistedWills::Found> PersistedWills::TakeBeforeSuccessor(
    PartitionId partition, const std::string& client_id) {
  return TakeIf(partition, &client_id, [this](Found* found) {
    const bool may_leave = cluster_.MayPromise(env_.now);
    found->ended_by = std::min(found->ended_by, env_.now);
    found->succeeded |= !may_leave;
    return may_leave;
  });
}

std::vector<PersistedWills::Found> PersistedWills::ListUnretained(PartitionId partition) {
  std::vector<Found> listed;
  TakeIf(partition, nullptr, [&](Found* found) {
    if (found->edge == kNoNode && found->will->retain() && !found->succeeded &&
        found->retained_at == 0) {
      found->retained_at = found->ended_by;
      listed.push_back(*found);
    }
    return false;
  });
  return listed;
}

// Unless the client has reconnected or retained a status, a later message may be another's will.
bool PersistedWills::IsSuperseded(const Found& found) const {
  if (!found.will->retain()) return false;
  if (found.succeeded && found.at_start) return true;
  return (found.succeeded || found.has_status) &&
         env_.ports.retained->WrittenAt(found.will->topic()) > found.ended_by;
}

}  // namespace skein::shard::clients
