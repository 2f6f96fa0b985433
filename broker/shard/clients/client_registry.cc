#include "broker/shard/clients/client_registry.h"

#include <algorithm>
#include <utility>

namespace skein::shard::clients {

using session::PartitionId;

void ClientRegistry::OnRecovered() {
  begun_ = true;
  for (auto& [from, request] : std::exchange(early_, {}))
    OnMail(from, std::move(request));
}

// What comes for a partition that is not served here comes again with the next roll call.
void ClientRegistry::OnMail(ShardAddress from, Request request) {
  if (!begun_) return early_.push_back({from, std::move(request)});
  std::visit(
      [&](const auto& each) {
        if (each.partition < cluster_.partitions() && cluster_.IsServedHere(each.partition))
          Handle(from, each);
      },
      request);
}

void ClientRegistry::Answer(PartitionId partition, const Entry& entry, ClaimAnswer::Kind kind,
                            session::Lsn lsn) {
  const ClaimAnswer answer{partition, entry.id, kind};
  if (lsn <= journal_.durable()) return mail_.Post(entry.edge, answer);
  answers_.push_back({lsn, entry.edge, answer});
  waits_ = true;
}

// --- who has an id ---

void ClientRegistry::Handle(ShardAddress from, const ClientClaim& claim) {
  const PartitionId partition = claim.partition;
  const uint64_t persisted = persisted_.On(claim);
  Place place = FindClaim(parts_[partition].entries, claim.client_id, claim.id);
  if (place == parts_[partition].entries.end()) {
    place =
        parts_[partition].entries.emplace(claim.client_id, Entry{from, claim.id, claim.user_name});
    if (env_.options.presence) place->second.origin = std::make_unique<ClientOrigin>(claim.origin);
    place->second.persisted = persisted;
    if (claim.served) KeepWill(claim, &place->second);
  }
  Entry& entry = place->second;
  entry.edge = from;
  entry.doubtful = false;
  entry.any_session = claim.any_session;
  if (entry.ended()) return Answer(partition, entry, ClaimAnswer::Kind::kExpired);
  if (!claim.will) DropWill(partition, &entry);  // see Claims::DropWill()
  if (entry.state == State::kEvicted) return Answer(partition, entry, ClaimAnswer::Kind::kTaken);
  if (entry.state == State::kRejected) {
    const ClaimAnswer verdict = Judge(claim);
    if (verdict.kind != ClaimAnswer::Kind::kGranted) {
      entry.ended_at = verdict.newest;
      return mail_.Post(from, verdict);
    }
    if (claim.served) Overtake(partition, claim.client_id, claim.id);
    EvictHolder(partition, claim.client_id, claim.connected_at);
    entry.connected_at = claim.connected_at;
    KeepWill(claim, &entry);
    session::Session* const older = lifecycle_.FindOwned(claim.client_id);
    if (older != nullptr && claim.served) older->will.reset();
    entry.lsn = lifecycle_.EndOwned(claim.client_id);
  }
  if (claim.served && entry.state == State::kWaiting)
    Overtake(partition, claim.client_id, claim.id);
  entry.ended_at = kNever;
  entry.state = claim.served ? State::kGranted : State::kWaiting;
  if (claim.served) ReportOnline(partition, claim.client_id, entry);
  AnnounceWill(partition, claim.client_id);
  GrantIfAlone(partition, claim.client_id);
}

void ClientRegistry::ReportOnline(PartitionId partition, const std::string& client_id,
                                  const Entry& entry) {
  held_wills_.Drop(partition, client_id, entry.user_name);
  if (entry.origin != nullptr)
    presence_.Connected({partition, client_id, entry.id}, entry.user_name, *entry.origin, false);
}

// An edge that reported no presence has not said where its clients came from.
void ClientRegistry::OnRedefined(const Definitions& before) {
  if (before.presence || !env_.options.presence) return;
  parts_.ForEach([this](PartitionId partition, Part& part) {
    for (auto& [client_id, entry] : part.entries) {
      if (entry.origin == nullptr) entry.origin = std::make_unique<ClientOrigin>();
      if (entry.state == State::kGranted && !entry.released)
        presence_.Adopt({partition, client_id, entry.id}, entry.user_name, *entry.origin);
    }
    if (AllCalled(partition)) presence_.Settle(partition);
  });
}

void ClientRegistry::KeepWill(const ClientClaim& claim, Entry* entry) {
  if (!claim.will || entry->will) return;
  entry->will = claim.will;
  entry->will_login = claim.will_login;
  if (entry->persisted == 0) entry->persisted = wills_.Persist(claim, entry->edge.node());
}

ClaimAnswer ClientRegistry::Judge(const ClientClaim& claim) {
  ClaimAnswer verdict{claim.partition, claim.id, ClaimAnswer::Kind::kGranted};
  std::string_view user_name;
  if (const Place holder = FindHolder(parts_[claim.partition].entries, claim.client_id);
      holder != parts_[claim.partition].entries.end()) {
    const Entry& entry = holder->second;
    // Another user got the id while there was no owner to refuse it.
    if (claim.served && claim.connected_at < entry.connected_at &&
        !MayTakeOver(entry.user_name, entry.any_session, claim.user_name))
      return verdict;
    user_name = entry.user_name;
    verdict.newest = entry.connected_at;
  } else if (const session::Session* const session = lifecycle_.FindOwned(claim.client_id)) {
    if (session->expires_at > env_.ExpiryNow() && !lifecycle_.IsOfRemovedUser(*session))
      user_name = session->user_name();
    verdict.newest = session->connected_at;
  }
  if (!MayTakeOver(claim.user_name, claim.any_session, user_name)) {
    verdict.kind = ClaimAnswer::Kind::kForbidden;
  } else if (claim.connected_at < verdict.newest ||
             (claim.served && claim.connected_at == verdict.newest)) {
    verdict.kind = ClaimAnswer::Kind::kOutdated;
  }
  return verdict;
}

bool ClientRegistry::Evict(PartitionId partition, const std::string& client_id,
                           const auth::Grant& grant) {
  if (!parts_.ids().Has(partition)) return true;
  const Place holder = FindHolder(parts_[partition].entries, client_id);
  if (holder != parts_[partition].entries.end() &&
      !MayTakeOver(grant.user_name, grant.any_session, holder->second.user_name))
    return false;
  EvictHolder(partition, client_id, env_.now);
  return true;
}

void ClientRegistry::EvictHolder(PartitionId partition, const std::string& client_id, TimeMs at) {
  const Place holder = FindHolder(parts_[partition].entries, client_id);
  if (holder == parts_[partition].entries.end()) return;
  Entry& entry = holder->second;
  entry.state = State::kEvicted;
  entry.ended_at = at;
  presence_.Disconnected({partition, client_id, entry.id}, EndReason::kTakeover);
  if (!cluster_.IsUp(entry.edge)) return End(partition, holder, /*late=*/false);
  Answer(partition, entry, ClaimAnswer::Kind::kTaken);
}

bool ClientRegistry::IsFree(PartitionId partition, const std::string& client_id) {
  if (!AllCalled(partition)) return false;
  EndFoundOf(partition, client_id);
  const auto [first, last] = parts_[partition].entries.equal_range(client_id);
  return std::all_of(first, last,
                     [](const auto& each) { return each.second.state == State::kExpired; });
}

void ClientRegistry::GrantIfAlone(PartitionId partition, const std::string& client_id) {
  Entry* waiting = nullptr;
  for (auto [each, last] = parts_[partition].entries.equal_range(client_id); each != last; ++each) {
    if (each->second.state == State::kExpired) continue;
    if (each->second.state != State::kWaiting) return;
    waiting = &each->second;
  }
  if (waiting == nullptr || !AllCalled(partition) || permits_.IsRecalled(client_id)) return;
  if (EndFoundOf(partition, client_id)) return;  // it is granted when these are out
  waiting->state = State::kGranted;
  ReportOnline(partition, client_id, *waiting);
  Answer(partition, *waiting, ClaimAnswer::Kind::kGranted, waiting->lsn);
}

void ClientRegistry::GrantAll(PartitionId partition) {
  if (!AllCalled(partition)) return;
  for (const auto& [client_id, entry] : parts_[partition].entries) {
    if (entry.state == State::kWaiting) GrantIfAlone(partition, client_id);
  }
  EndFound(partition);
  presence_.Settle(partition);
}

// --- the end of a connection ---

void ClientRegistry::Handle(ShardAddress from, const ClientRelease& release) {
  const PartitionId partition = release.partition;
  Entries& entries = parts_[partition].entries;
  presence_.Disconnected({partition, release.client_id, release.id}, release.why);
  Place place = FindClaim(entries, release.client_id, release.id);
  if (place == entries.end()) {
    place = entries.emplace(release.client_id, Entry{from, release.id, release.user_name});
    place->second.will_login = release.will_login;
    place->second.unclaimed_since = release.connected_at;
  }
  Entry& entry = place->second;
  if (const uint64_t persisted = persisted_.On(release); persisted != 0)
    entry.persisted = persisted;
  entry.edge = from;
  entry.released = true;
  entry.doubtful = false;
  if (entry.ended() && release.answer && !release.will)
    Answer(partition, entry, ClaimAnswer::Kind::kExpired);
  if (entry.state == State::kEnding) return;
  const bool repeated = release.late && absl::c_linear_search(answered_, release.id);
  const bool due = entry.state != State::kExpired && release.will && !repeated;
  if (due && held_wills_.Applies(release)) {
    entry.state = State::kEnding;
    if (!IsOvertaken(partition, place))
      held_wills_.Hold(release, entry.user_name, entry.will_login);
  } else if (due) {
    entry.will = release.will;
    entry.will_allowed = true;
    entry.ended_at = std::min(entry.ended_at, release.ended_at);
    return End(partition, place, release.late || entry.state == State::kRejected);
  }
  session::Lsn lsn = EndPersisted(partition, &entry);
  // A hand-over that failed has ended the will's record before, and the copies may not know it yet.
  if (lsn == session::kNoLsn && env_.ports.logs != nullptr) lsn = journal_.last();
  if (release.answer) Answer(partition, entry, ClaimAnswer::Kind::kReleased, lsn);
  entries.erase(place);
  GrantIfAlone(partition, release.client_id);
}

session::Lsn ClientRegistry::EndPersisted(PartitionId partition, Entry* entry) {
  return persisted_.End({partition, std::exchange(entry->persisted, 0)});
}

void ClientRegistry::End(PartitionId partition, Place place, bool late) {
  Entry& entry = place->second;
  entry.state = State::kEnding;
  if (entry.will && !entry.will_allowed &&
      !wills_.IsAllowed(place->first, entry.user_name, *entry.will, entry.will_login))
    DropWill(partition, &entry);
  if (!entry.will) return SendWill(partition, place, late);
  entry.will = WillForChecks(env_, entry.will, {place->first, entry.user_name});
  if (entry.will->retain()) {
    ClientClaim claim{partition, entry.id, place->first, entry.user_name, 0, entry.will};
    claim.will_login = entry.will_login;
    persisted_.MarkDue(claim, entry.edge.node(), entry.persisted, entry.ended_at);
  }
  // An edge may have lost its patience meanwhile, and its claim may be unread or yet to come.
  const bool delayed = entry.will_allowed &&
                       (env_.now - entry.ended_at >= kClaimPatienceMs / 2 || env_.HasJustStalled());
  if (!delayed && (!late || AllCalled(partition))) return SendWill(partition, place, late);
  late_.Add({partition, place->first, entry.id, env_.now + (delayed ? LateWills::kWaitMs : 0)});
  waits_ = true;
}

void ClientRegistry::SendLateWills() {
  for (const auto& will : late_.TakeDue(env_.now, [this](auto id) { return AllCalled(id); })) {
    Entries& entries = parts_[will.partition].entries;
    const Place place = FindClaim(entries, will.client_id, will.id);
    if (place != entries.end()) SendWill(will.partition, place, /*late=*/true);
  }
}

void ClientRegistry::SendWill(PartitionId partition, Place place, bool late) {
  Entry& entry = place->second;
  const auto done = [this, published = Published{partition, place->first, entry.id}] {
    published_.push_back(published);
    waits_ = true;
  };
  if (entry.will && IsOvertaken(partition, place)) DropWill(partition, &entry);
  if (!entry.will) return done();
  entry.will_sent = true;
  AnnounceWill(partition, place->first);
  wills_.Publish({.key = {partition, std::exchange(entry.persisted, 0)},
                  .message = std::exchange(entry.will, {}),
                  .dedup_id = entry.id,
                  .since = entry.ended_at,
                  .late = late || env_.now - entry.ended_at >= kClaimPatienceMs,
                  .done = done,
                  .client_id = place->first});
}

void ClientRegistry::Overtake(PartitionId partition, const std::string& client_id, ClaimId served) {
  MarkOvertaken(parts_[partition].entries, client_id, served);
  wills_.DropOvertaken(partition, client_id);
}

bool ClientRegistry::IsOvertaken(PartitionId partition, Place place) {
  const session::Session* const durable = lifecycle_.FindOwned(place->first);
  const TimeMs since = place->second.unclaimed_since;
  return place->second.overtaken ||
         IsGrantedSince(parts_[partition].entries, place->first, since) ||
         (durable != nullptr && durable->connected() && durable->connected_at >= since);
}

void ClientRegistry::AnnounceWill(PartitionId partition, const std::string& client_id) {
  if (const Entry* const waiting = FindBehindWill(parts_[partition].entries, client_id))
    Answer(partition, *waiting, ClaimAnswer::Kind::kWillUnderWay);
}

void ClientRegistry::EndFound(PartitionId partition) {
  for (const PersistedWills::Found& found : persisted_.TakeDue(partition))
    EndFound(found);
  for (const PersistedWills::Found& found : persisted_.ListUnretained(partition)) {
    const auto will = WillForChecks(env_, found.will, {found.client_id, found.user_name});
    if (wills_.IsAllowed(found.client_id, found.user_name, *found.will, found.login))
      wills_.RetainLate({{}, will, 0, found.retained_at});
  }
  waits_ |= persisted_.any_found();
}

bool ClientRegistry::EndFoundOf(PartitionId partition, const std::string& client_id) {
  if (!persisted_.any_found() || !AllCalled(partition)) return false;
  const auto all = persisted_.TakeBeforeSuccessor(partition, client_id);
  for (const PersistedWills::Found& found : all)
    EndFound(found);
  return !all.empty();
}

// As an entry, so that the client's next connection waits for the will, and an edge that was only
// thought to be gone hears of it.
void ClientRegistry::EndFound(const PersistedWills::Found& found) {
  const PartitionId partition = found.key.partition;
  const bool ended = found.edge == kNoNode;
  const Place place = parts_[partition].entries.emplace(
      found.client_id, Entry{ended ? cluster_.self() : ShardAddress(found.edge, 0), found.claim});
  Entry& entry = place->second;
  entry.released = ended;
  entry.doubtful = !ended;
  if (!ended) lost_.try_emplace(found.edge, Lost{env_.now, env_.options.partitions});
  entry.ended_at = found.ended_by;
  entry.persisted = found.key.number;
  entry.overtaken = found.succeeded;
  entry.user_name = found.user_name;
  entry.will_login = found.login;
  const auto will = WillForChecks(env_, found.will, {found.client_id, found.user_name});
  if (!wills_.IsAllowed(found.client_id, found.user_name, *found.will, found.login) ||
      persisted_.IsSuperseded(found)) {
    EndPersisted(partition, &entry);
  } else {
    entry.will = will;
  }
  if (!entry.will || entry.overtaken) wills_.Withhold({{}, will, 0, found.retained_at});
  End(partition, place, /*late=*/true);
}

void ClientRegistry::LookAtFound() {
  const bool may_promise = cluster_.MayPromise(env_.now);
  if (std::exchange(might_promise_, may_promise) == may_promise && env_.now < look_at_) return;
  look_at_ = env_.now + kLookMs;
  persisted_.partitions_with_found().ForEach([this](PartitionId partition) {
    if (cluster_.IsServedHere(partition) && AllCalled(partition)) EndFound(partition);
  });
}

void ClientRegistry::OnPublished(const Published& published) {
  if (!parts_.ids().Has(published.partition)) return;  // the partition has left
  const Place place =
      FindClaim(parts_[published.partition].entries, published.client_id, published.id);
  if (place == parts_[published.partition].entries.end()) return;
  Entry& entry = place->second;
  entry.state = State::kExpired;
  // An edge that does not hear it releases the claim again.
  if (entry.released && !entry.doubtful) {
    Answer(published.partition, entry, ClaimAnswer::Kind::kReleased);
    parts_[published.partition].entries.erase(place);
    answered_.push_back(published.id);
    if (answered_.size() > kMostAnswered) answered_.pop_front();
  }
  GrantIfAlone(published.partition, published.client_id);
}

// --- nodes and partitions that come and go ---

void ClientRegistry::Handle(ShardAddress from, const RollCall& call) {
  Part& part = parts_[call.partition];
  part.called.insert(from.node());
  persisted_.On(from.node(), call);
  for (Place next = part.entries.begin(); next != part.entries.end();) {
    const Place place = next++;
    Entry& entry = place->second;
    if (!entry.doubtful || entry.edge.node() != from.node()) continue;
    entry.doubtful = false;
    entry.released = true;
    presence_.Lost({call.partition, place->first, entry.id});
    const bool edge_knows = entry.id >= call.first && entry.id < call.next;
    if (!edge_knows) NoteNodeLost(place->first, entry);
    if (entry.state == State::kEnding) continue;
    if (edge_knows || entry.state == State::kExpired) {
      EndPersisted(call.partition, &entry);
      part.entries.erase(place);
    } else {
      End(call.partition, place, /*late=*/true);
    }
  }
  GrantAll(call.partition);
}

void ClientRegistry::NoteNodeLost(const std::string& client_id, const Entry& entry) {
  if (entry.state != State::kGranted) return;
  const session::LastSeen seen = entry.LostWithNode(env_.now);
  diagnostics_.departed.Add({client_id, entry.user_name, session::PackedLastSeen(seen)});
}

void ClientRegistry::OnPeerDown(NodeNumber peer) {
  std::erase_if(early_, [peer](const auto& each) { return each.first.node() == peer; });
  persisted_.OnPeerDown();
  waits_ = true;
  lost_[peer] = {env_.now, env_.options.id};
  parts_.ForEach([&](PartitionId id, Part& part) {
    part.called.erase(peer);
    for (Place next = part.entries.begin(); next != part.entries.end();) {
      const Place place = next++;
      Entry& entry = place->second;
      if (entry.edge.node() != peer) continue;
      // The edge may have served the client. An ended entry would ignore the will in its release.
      if (entry.state == State::kRejected && !entry.will) {
        EndPersisted(id, &entry);
        part.entries.erase(place);
        continue;
      }
      entry.doubtful = true;
      entry.ended_at = std::min(entry.ended_at, env_.now);
      if (!entry.holds() && !entry.ended()) End(id, place, /*late=*/true);
    }
    GrantAll(id);
  });
}

bool ClientRegistry::busy() const {
  return !published_.empty() || std::any_of(lost_.begin(), lost_.end(), [this](const auto& lost) {
    return lost.second.next < cluster_.partitions() &&
           (cluster_.IsGone(lost.first) || env_.now - lost.second.since < kLinkGraceMs);
  });
}

void ClientRegistry::OnPartitionLeaving(PartitionId partition) {
  for (auto& [client_id, entry] : parts_[partition].entries)
    EndPersisted(partition, &entry);
  parts_.Erase(partition);
  late_.Erase(partition);
  presence_.Doubt(partition);
}

bool ClientRegistry::ExpireNext(NodeNumber node, Lost* lost) {
  const bool gone = cluster_.IsGone(node) ||
                    (env_.ports.placement == nullptr && env_.now - lost->since >= kLinkGraceMs);
  if (!gone || lost->next >= cluster_.partitions()) return false;
  const PartitionId id = std::exchange(lost->next, lost->next + env_.options.count);
  if (!parts_.ids().Has(id)) return true;
  Entries& entries = parts_[id].entries;
  for (Place next = entries.begin(); next != entries.end();) {
    const Place place = next++;
    if (place->second.edge.node() != node || place->second.ended()) continue;
    presence_.Lost({id, place->first, place->second.id});
    NoteNodeLost(place->first, place->second);
    if (place->second.will) {
      End(id, place, /*late=*/false);
    } else {
      entries.erase(place);  // if the client is still there, it may stay
    }
  }
  return true;
}

bool ClientRegistry::RunWaiting() {
  if (persisted_.any_found()) LookAtFound();
  SendLateWills();
  bool changed = !published_.empty();
  for (const Published& published : std::exchange(published_, {}))
    OnPublished(published);
  for (; !answers_.empty() && answers_.front().lsn <= journal_.durable(); answers_.pop_front())
    mail_.Post(answers_.front().to, answers_.front().answer);
  std::erase_if(lost_, [this](const auto& lost) {
    if (cluster_.IsUp(lost.first)) return true;  // its roll calls will tell
    if (env_.now - lost.second.since < kRememberMs) return false;
    parts_.ForEach([&](PartitionId id, Part& part) {
      std::erase_if(part.entries, [&](const auto& each) {
        if (each.second.edge.node() != lost.first) return false;
        presence_.Lost({id, each.first, each.second.id});
        persisted_.End({id, each.second.persisted});
        return true;
      });
    });
    return true;
  });
  for (auto& [node, lost] : lost_)
    changed |= ExpireNext(node, &lost);
  waits_ = !published_.empty() || !answers_.empty() || !lost_.empty() || persisted_.any_found() ||
           late_.next_at() != kNever;
  return changed;
}

void ClientRegistry::CheckEverything() const {
  parts_.ForEach([](PartitionId, const Part& part) {
    const std::string* held = nullptr;
    for (const auto& [client_id, entry] : part.entries) {
      if (!entry.holds()) continue;
      SKEIN_CHECK(held == nullptr || *held != client_id) << "two connections hold " << client_id;
      held = &client_id;
    }
  });
}

}  // namespace skein::shard::clients
