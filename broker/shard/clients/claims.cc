#include "broker/shard/clients/claims.h"

#include <utility>

namespace skein::shard::clients {

using session::PartitionId;

namespace {

ClientRelease UnheardOf(const ClientClaim& claim, EndReason why) {
  return {.partition = claim.partition,
          .id = claim.id,
          .client_id = claim.client_id,
          .ended_at = claim.connected_at,
          .late = true,
          .why = why,
          .user_name = claim.user_name};
}

// A next owner has not heard the claim.
ClientRelease RepeatOf(ClientRelease release, const ClientClaim& claim) {
  release.late = true;
  release.user_name = claim.user_name;
  release.will_login = claim.will_login;
  return release;
}

}  // namespace

Claims::Claims(Uses uses, publish::Sender* sender, publish::AckTracker* tracker, Wills* wills)
    : Uses(uses),
      sender_(*sender),
      tracker_(*tracker),
      wills_(*wills),
      first_(cluster_.clustered() ? env_.ports.random() >> 1 | 1 : 1),
      next_(first_),
      parts_(cluster_.partitions() / env_.options.count + 1) {}

// The owner's CONNACKs wait for the roll call, so a node that starts answers before it has routes.
bool Claims::ReachesOwner(PartitionId partition) const {
  return cluster_.IsServed(partition) ||
         (!cluster_.enlisted() && cluster_.IsSaidToBeServed(partition));
}

bool Claims::Tell(PartitionId partition, Mail mail) {
  if (!ReachesOwner(partition) || Of(partition).told != cluster_.partition(partition).servings)
    return false;
  mail_.Post(cluster_.OwnerShard(partition), std::move(mail));
  return true;
}

void Claims::TellUnheard(PartitionId partition) {
  unheard_ -= Of(partition).unheard.size();
  for (auto& [client_id, release] : std::exchange(Of(partition).unheard, {}))
    Tell(partition, std::move(release));
}

void Claims::Open(const Connection& connection, ClientClaim claim) {
  const PartitionId partition = claim.partition;
  ids_[connection] = claim.id = std::exchange(next_, next_ + 2);
  Tell(partition, claim);
  Of(partition).open[IdOf(connection)] = {std::move(claim),
                                          {connection.slot, connection.generation}};
}

void Claims::Serve(PartitionId partition, ClaimId id) {
  Held& held = Of(partition).open.at(id);
  held.claim.served = true;
  if (!held.granted && !Tell(partition, held.claim) && !cluster_.IsOwnerUp(partition))
    Announce(held.claim);
}

void Claims::OnPeerDown(NodeNumber peer) {
  for (PartitionId id = env_.options.id; id < cluster_.partitions(); id += env_.options.count) {
    if (cluster_.OwnerOf(id) != peer) continue;
    for (const auto& [claim_id, held] : Of(id).open) {
      if (held.claim.served && !held.granted) Announce(held.claim);
    }
  }
}

void Claims::Announce(const ClientClaim& claim) {
  const ClientRelease unheard = UnheardOf(claim, EndReason::kOther);
  DropOlderWills(unheard);
  for (const ShardAddress partner : cluster_.partners())
    mail_.Post(cluster_.ShardAt(partner.node(), claim.partition), unheard);
}

void Claims::DropWill(const session::Session& session) {
  wills_.persisted().End(session);
  const ClaimId id = session.connected() ? IdOf(connections_[session.connection]) : 0;
  if (id == 0) return;
  ClientClaim& claim = Of(session.key.partition).open.at(id).claim;
  claim.will = {};
  Tell(claim.partition, claim);
}

void Claims::OnMail(ShardAddress /*from*/, const ClientRelease& release) {
  if (release.unheard() && release.partition < cluster_.partitions() &&
      !cluster_.IsMine(release.partition))
    DropOlderWills(release);
}

void Claims::DropOlderWills(const ClientRelease& unheard) {
  const auto is_overtaken = [&unheard](const ClientClaim& older) {
    return older.client_id == unheard.client_id && older.user_name == unheard.user_name &&
           older.connected_at < unheard.ended_at;
  };
  std::map<ClaimId, Held>& open = Of(unheard.partition).open;
  const session::Session* const session = sessions_.Find(unheard.client_id);
  if (session != nullptr && session->connected()) {
    const auto held = open.find(IdOf(connections_[session->connection]));
    if (held != open.end() && is_overtaken(held->second.claim)) held->second.claim.will = {};
  }
  for (Ended& ended : ending_) {
    if (ended.release.partition == unheard.partition &&
        is_overtaken(open.at(ended.release.id).claim))
      ended.release.will = {};
  }
  for (auto& [id, ended] : Of(unheard.partition).unanswered) {
    if (!is_overtaken(ended.claim)) continue;
    unanswered_.Subtract(PayerOf(ended.claim), CostOf(ended.release));
    ended.release.will = {};
    unanswered_.Add(PayerOf(ended.claim), CostOf(ended.release));
  }
}

Connection* Claims::OnAnswer(ShardAddress from, const ClaimAnswer& answer) {
  if (answer.partition >= cluster_.partitions()) return nullptr;
  if (answer.kind == ClaimAnswer::Kind::kReleased) {
    OnReleased(answer);
    return nullptr;
  }
  const auto ended = Of(answer.partition).unanswered.find(answer.id);
  if (answer.kind == ClaimAnswer::Kind::kExpired && ended != Of(answer.partition).unanswered.end())
    OnDisconnectTooLate(ended->second);
  // What an earlier owner has granted the next one may give to somebody else.
  if (answer.kind == ClaimAnswer::Kind::kGranted && from != cluster_.OwnerShard(answer.partition))
    return nullptr;
  const auto found = Of(answer.partition).open.find(answer.id);
  if (found == Of(answer.partition).open.end()) return nullptr;
  auto& [claim, slot, granted] = found->second;
  granted |= answer.kind == ClaimAnswer::Kind::kGranted;
  if (answer.kind == ClaimAnswer::Kind::kExpired) claim.will = {};
  Connection* const connection = connections_.Find(slot.slot, slot.generation);
  if (connection == nullptr || !connection->heard()) return nullptr;
  if (answer.kind != ClaimAnswer::Kind::kOutdated || claim.served) return connection;
  // A client that still waits is the youngest, whatever the clocks of two nodes say.
  claim.connected_at = answer.newest;
  Tell(claim.partition, claim);
  return nullptr;
}

void Claims::AnswerRollCalls() {
  seen_version_ = cluster_.version();
  for (PartitionId id = env_.options.id; id < cluster_.partitions(); id += env_.options.count) {
    Part& part = Of(id);
    if (part.told == cluster_.partition(id).servings || !ReachesOwner(id)) continue;
    part.told = cluster_.partition(id).servings;
    for (const auto& [claim, ended] : part.unanswered)
      Tell(id, RepeatOf(ended.release, ended.claim));
    TellUnheard(id);
    for (const auto& [claim, held] : part.open)
      Tell(id, held.claim);
    Tell(id, RollCall{id, first_, next_});
  }
}

// --- the end of a connection ---

void Claims::End(PartitionId partition, ClaimId id, mqtt::MessagePtr will,
                 std::vector<PublicationId> publications, EndReason why) {
  const Held& held = Of(partition).open.at(id);
  const bool had_will = static_cast<bool>(held.claim.will);
  if (!had_will) will = {};
  Ended ended{
      {partition, id, held.claim.client_id, env_.now, std::move(will), had_will, false, why},
      held.connection,
      std::move(publications)};
  if (ended.publications.empty()) return Release(std::move(ended));
  ending_.push_back(std::move(ended));
}

// Neither the will nor the client's next connection may overtake what it has published.
void Claims::ReleaseEnded() {
  std::erase_if(ending_, [this](Ended& ended) {
    while (!ended.publications.empty() && tracker_.Find(ended.publications.back()) == nullptr)
      ended.publications.pop_back();
    if (!ended.publications.empty() && env_.now - ended.release.ended_at < kClaimPatienceMs)
      return false;
    Release(std::move(ended));
    return true;
  });
}

void Claims::Release(Ended ended) {
  const ClaimId id = ended.release.id;
  Part& part = Of(ended.release.partition);
  const auto open = part.open.extract(id);
  ClientClaim& claim = open.mapped().claim;
  if (!open.mapped().granted) ended.release.connected_at = claim.connected_at;
  if (!Tell(claim.partition, ended.release) && claim.served && !open.mapped().granted &&
      unheard_ < kMostUnheard) {
    const ClientRelease unheard = UnheardOf(claim, ended.release.why);
    unheard_ += part.unheard.try_emplace(claim.client_id, unheard).second ? 1 : 0;
  }
  if (!ended.release.answer) return;
  ended.claim = std::move(claim);
  unanswered_.Add(PayerOf(ended.claim), CostOf(ended.release));
  part.unanswered[id] = std::move(ended);
}

bool Claims::MayTakeWill(std::string_view holder) {
  constexpr uint64_t kBound = kMostUnansweredBytes;
  return unanswered_.total() < kBound || (unanswered_.total() < kBound + ReserveOf(kBound) &&
                                          unanswered_.Spares(KeyOfUser(holder), kBound));
}

bool Claims::idle() const {
  return ending_.empty() && absl::c_all_of(parts_, [this](const Part& part) {
           return part.unanswered.empty() ||
                  !cluster_.IsOwnerUp(part.unanswered.begin()->second.release.partition);
         });
}

void Claims::OnReleased(const ClaimAnswer& answer) {
  const auto ended = Of(answer.partition).unanswered.extract(answer.id);
  if (ended.empty()) return;
  unanswered_.Subtract(PayerOf(ended.mapped().claim), CostOf(ended.mapped().release));
  const SlotAndGeneration slot = ended.mapped().connection;
  if (Connection* const connection = connections_.Find(slot.slot, slot.generation)) {
    connection->linger_until = session::kNoLsn;
    connections_.MarkDirty(*connection);
  }
}

// A connection that ends without a word says that its DISCONNECT has discarded the will.
void Claims::OnDisconnectTooLate(const Ended& ended) {
  if (ended.release.will) return;
  if (env_.client_log.Admits(ClientLog::Kind::kClosed, {{}, {}, ended.release.client_id},
                             env_.now)) {
    env_.Log(LogLevel::kWarn, "will.not_withdrawn", {{"client_id", ended.release.client_id}});
  }
  Connection* const connection =
      connections_.Find(ended.connection.slot, ended.connection.generation);
  if (connection == nullptr || !connection->v5() || connection->linger_until != session::kMaxLsn)
    return;
  mqtt::Disconnect packet;
  packet.reason = mqtt::ReasonCode::kSessionTakenOver;
  std::string bytes;
  mqtt::EncodeDisconnect(packet, &bytes);
  sender_.SendBytes(*connection, bytes);
}

void Claims::ExpireUnanswered() {
  expire_at_ = env_.now + kClaimPatienceMs;
  if (!cluster_.MayPromise(env_.now)) return;  // some subscribers would miss the wills
  for (PartitionId id = env_.options.id; id < cluster_.partitions(); id += env_.options.count) {
    if (Of(id).unanswered.empty() || cluster_.IsServed(id)) continue;
    std::erase_if(Of(id).unanswered, [this](const auto& each) {
      const bool expired = env_.now - each.second.release.ended_at >= env_.limits.hold_ms;
      if (expired) GiveUp(each.second);
      return expired;
    });
  }
}

void Claims::GiveUp(const Ended& ended) {
  const ClientRelease& release = ended.release;
  unanswered_.Subtract(PayerOf(ended.claim), CostOf(release));
  if (release.will)
    wills_.PublishWithoutOwner({.message = release.will,
                                .dedup_id = release.id,
                                .since = release.ended_at,
                                .late = true,
                                .client_id = release.client_id});
}

void Claims::CheckEverything() const {
  uint64_t bytes = 0;
  size_t unheard = 0;
  for (const Part& part : parts_) {
    unheard += part.unheard.size();
    for (const auto& [id, ended] : part.unanswered) {
      bytes += CostOf(ended.release);
      SKEIN_CHECK(!part.open.contains(id)) << "a claim is open and released";
    }
    for (const auto& [id, held] : part.open) {
      const Connection* const connection =
          connections_.Find(held.connection.slot, held.connection.generation);
      const auto is_it = [claim = id](const Ended& each) { return each.release.id == claim; };
      SKEIN_CHECK((connection != nullptr && IdOf(*connection) == id) ||
                  absl::c_any_of(ending_, is_it))
          << "the claim of " << held.claim.client_id << " has outlived its connection";
    }
  }
  SKEIN_CHECK(bytes == unanswered_.total() && unheard == unheard_);
}

}  // namespace skein::shard::clients
