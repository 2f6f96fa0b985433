#include "broker/protocol/insured_wills.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

namespace skein::shard {
namespace {

using session::PartitionId;

// No client id has U+0000 in it [MQTT-1.5.4-2]. The claim follows, then '@' and the edge unless
// that is the owner, then '/' and the client id.
constexpr std::string_view kInsured("\0will/", 6);
// An owner of an earlier version would publish the will of a client that is still connected.
constexpr uint32_t kOtherEdgesVersion = 2;

}  // namespace

// --- connections that exist ---

uint64_t InsuredWills::Insure(const ClientClaim& claim, NodeNumber edge) {
  const bool own = edge == state_.options.node;
  const bool wanted = (claim.will->retain() || state_.ports.logs != nullptr) &&
                      (own || state_.ClusterVersion() >= kOtherEdgesVersion);
  if (!wanted) return 0;
  const std::string name = std::string(kInsured) + std::to_string(claim.id) +
                           (own ? "" : "@" + std::to_string(edge)) + "/" + claim.client_id;
  return Add(claim.partition, {name, claim.will});
}

void InsuredWills::Insure(const session::Session& session) {
  if (session.recorded() || session.will == nullptr || !session.will->message->retain()) return;
  sessions_[session.token()] =
      Add(session.key.partition, {session.client_id(), session.will->message, session.will->trusted,
                                  std::string(session.user_name())});
}

uint64_t InsuredWills::Add(PartitionId partition, Record record) {
  const session::SessionKey key{partition, ++state_.last_session_number};
  if (HasRoom(partition)) {
    Write(key, record);
  } else {
    deferred_[key] = std::move(record);
  }
  return key.number;
}

void InsuredWills::Write(const session::SessionKey& key, const Record& record) {
  state_.Append(key, session::Connected{record.name, 0, 5,
                                        session::WillRecord{record.will, 0, record.trusted},
                                        record.user_name});
}

void InsuredWills::WriteDeferred() {
  for (auto next = deferred_.begin(); next != deferred_.end() && !state_.ports.store->full();) {
    if (HasRoom(next->first.partition)) {
      Write(next->first, next->second);
      next = deferred_.erase(next);
    } else {
      next = deferred_.lower_bound({next->first.partition + 1, 0});
    }
  }
}

bool InsuredWills::End(const session::Session& session) {
  const auto insured = sessions_.extract(session.token());
  return !insured.empty() && End({session.key.partition, insured.mapped()}) != 0;
}

session::Lsn InsuredWills::End(const session::SessionKey& key) {
  if (key.number == 0 || deferred_.erase(key) > 0) return 0;
  return state_.Append(key, session::Ended{});
}

void InsuredWills::MarkDue(const session::SessionKey& key, TimeMs since) {
  if (key.number != 0 && !deferred_.contains(key))
    state_.Append(key, session::Disconnected{since, 0, since});
}

// --- what was found ---

bool InsuredWills::Restore(const session::SessionImage& image) {
  const std::string& name = image.client_id;
  if (!name.starts_with(kInsured) || !image.will.has_value()) return false;
  Found found{name.substr(name.find('/', kInsured.size()) + 1), image.key, 0, image.will->message};
  const char* const end = name.data() + name.size();
  const char* const rest = std::from_chars(name.data() + kInsured.size(), end, found.claim).ptr;
  if (*rest == '@') std::from_chars(rest + 1, end, found.edge);
  found.found_at = state_.now;
  EstimateEnd(image, &found);
  found_[image.key.partition].emplace(found.client_id, found);
  return true;
}

// The will has to replace all that its connection has retained, and nothing that came later.
void InsuredWills::EstimateEnd(const session::SessionImage& image, Found* found) const {
  found->at_start = peer_down_at_ == 0;
  if (image.disconnected_at != kNever) {
    found->ended_by = image.disconnected_at;
  } else if (!found->at_start) {
    found->ended_by = peer_down_at_;
  } else {
    // Other nodes may have served the client long before this one was started.
    const TimeMs connected_at = found->will->received_at();
    const TimeMs written_at = state_.ports.retained->WrittenAt(found->will->topic());
    found->ended_by = std::min(std::max(written_at, connected_at) + kUnsyncedMs, started_at_);
    found->has_status = written_at + kUnsyncedMs >= connected_at;
  }
}

void InsuredWills::Forget(PartitionId partition) {
  found_.erase(partition);
  deferred_.erase(deferred_.lower_bound({partition, 0}), deferred_.lower_bound({partition + 1, 0}));
}

std::vector<PartitionId> InsuredWills::PartitionsWithFound() const {
  std::vector<PartitionId> partitions;
  partitions.reserve(found_.size());
  for (const auto& [partition, part] : found_)
    partitions.push_back(partition);
  return partitions;
}

template <class Take>
std::vector<InsuredWills::Found> InsuredWills::TakeIf(PartitionId partition,
                                                      const std::string* client_id, Take take) {
  std::vector<Found> taken;
  const auto place = found_.find(partition);
  if (place == found_.end()) return taken;
  Part& part = place->second;
  auto [next, last] =
      client_id == nullptr ? std::pair(part.begin(), part.end()) : part.equal_range(*client_id);
  while (next != last) {
    const auto each = next++;
    if (take(&each->second)) taken.push_back(std::move(part.extract(each).mapped()));
  }
  if (part.empty()) found_.erase(place);
  return taken;
}

uint64_t InsuredWills::OnConnection(PartitionId partition, const std::string& client_id,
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
  // Two: an owner that was replaced has left one, too.
  for (size_t i = 1; i < same.size(); ++i)
    End(same[i].key);
  return same.empty() ? 0 : same.front().key.number;
}

uint64_t InsuredWills::On(const ClientClaim& claim) {
  return OnConnection(claim.partition, claim.client_id, claim.id, claim.connected_at, claim.served);
}

uint64_t InsuredWills::On(const ClientRelease& release) {
  // See Claims::TellUnheard().
  const bool unheard = release.late && !release.answer;
  return OnConnection(release.partition, release.client_id, release.id,
                      unheard ? std::optional(release.ended_at) : std::nullopt, true);
}

void InsuredWills::On(NodeNumber edge, const RollCall& call) {
  const auto edge_knows = [&](Found* found) {
    if (found->edge == edge) found->edge = kNoNode;
    return found->claim >= call.first && found->claim < call.next;
  };
  for (const Found& found : TakeIf(call.partition, nullptr, edge_knows))
    End(found.key);
}

std::vector<InsuredWills::Found> InsuredWills::TakeDue(PartitionId partition) {
  const ClusterMap& cluster = state_.cluster;
  if (!cluster.MayPromise(state_.now)) return {};
  return TakeIf(partition, nullptr, [&](const Found* found) {
    return found->edge == kNoNode || cluster.IsGone(found->edge) ||
           (state_.ports.placement == nullptr && state_.now - found->found_at >= kLinkGraceMs);
  });
}

std::vector<InsuredWills::Found> InsuredWills::TakeBeforeSuccessor(PartitionId partition,
                                                                   const std::string& client_id) {
  return TakeIf(partition, &client_id, [this](Found* found) {
    const bool may_leave = state_.cluster.MayPromise(state_.now);
    found->ended_by = std::min(found->ended_by, state_.now);
    found->succeeded |= !may_leave;
    return may_leave;
  });
}

std::vector<InsuredWills::Found> InsuredWills::ListUnretained(PartitionId partition) {
  std::vector<Found> listed;
  TakeIf(partition, nullptr, [&](Found* found) {
    if (found->edge == kNoNode && found->will->retain() && !std::exchange(found->retained, true))
      listed.push_back(*found);
    return false;
  });
  return listed;
}

// Without the client's return or status, a later message may be another client's will.
bool InsuredWills::IsSuperseded(const Found& found) const {
  if (!found.will->retain()) return false;
  if (found.succeeded && found.at_start) return true;
  return (found.succeeded || found.has_status) &&
         state_.ports.retained->WrittenAt(found.will->topic()) > found.ended_by;
}

}  // namespace skein::shard
