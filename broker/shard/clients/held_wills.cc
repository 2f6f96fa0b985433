#include "broker/shard/clients/held_wills.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/session/assigned_ids.h"
#include "broker/shard/clients/claims.h"
#include "broker/shard/topology/partition_of.h"

namespace skein::shard::clients {

using session::PartitionId;

// In a fixed list, no other node could publish the wills of a node that stops.
bool HeldWills::Applies(PartitionId partition, std::string_view client_id, EndReason why) const {
  const bool stays = env_.ports.placement != nullptr || !connections_.draining;
  return env_.options.hold_wills_ms > 0 && why == EndReason::kDraining && stays &&
         journal_.MayWrite(partition) && !session::IsAssignedId(client_id);
}

void HeldWills::HoldIfPlanned(session::Session* session, EndReason why) {
  const PartitionId partition = session->key.partition;
  if (session->will == nullptr || !Applies(partition, session->client_id(), why)) return;
  const TimeMs delay_ms = TimeMs{1'000} * session->will->delay_seconds;
  const bool holds =
      session->durable() ? delay_ms < env_.options.hold_wills_ms : session->will->message->retain();
  if (!holds) return;
  WillLoginPtr login = session->will->login;
  if (mqtt::MessagePtr will = wills_.TakeAllowed(session)) {
    Hold(wills_.MakeDue(partition, session->client_id(), std::move(will)), session->user_name(),
         std::move(login));
  }
}

void HeldWills::Hold(const ClientRelease& release, std::string_view user_name, WillLoginPtr login) {
  Wills::Due due = wills_.MakeDue(release.partition, release.client_id, release.will);
  due.since = std::min(due.since, release.ended_at);  // the device may be back already
  due.dedup_id = due.claim = release.id;
  Hold(std::move(due), user_name, std::move(login));
}

void HeldWills::Hold(Wills::Due due, std::string_view user_name, WillLoginPtr login) {
  due.held_until = env_.now + env_.options.hold_wills_ms;
  due.user_name = user_name;
  due.login = std::move(login);
  wills_.Keep(&due);
  Add(std::move(due));
}

void HeldWills::Add(Wills::Due due) {
  poll_at_ = std::min(poll_at_, env_.now + kPollMs);
  Held& place = held_[due.key.partition][{due.client_id, due.user_name}];
  wills_.persisted().End(place.due.key);  // an edge may release its claim twice
  place = {std::move(due)};
}

void HeldWills::Drop(PartitionId partition, const std::string& client_id,
                     const std::string& user_name) {
  auto* const wills = held_.Find(partition);
  if (wills == nullptr) return;
  // A new owner may not know the user of a connection that has just ended.
  for (const std::string& user : {user_name, std::string()}) {
    if (const auto will = wills->extract({client_id, user}))
      wills_.persisted().End(will.mapped().due.key);
  }
}

const Wills::Due* HeldWills::Find(const std::string& client_id, TimeMs given_at) const {
  const PartitionId partition = PartitionOf(client_id, env_.options.partitions);
  const Part* const wills = held_.Find(partition);
  if (wills == nullptr || !cluster_.IsServedHere(partition)) return nullptr;
  for (auto each = wills->lower_bound({client_id, {}});
       each != wills->end() && each->first.first == client_id; ++each) {
    if (each->second.due.message->received_at() == given_at) return &each->second.due;
  }
  return nullptr;
}

void HeldWills::Revoke(const std::string& client_id, TimeMs given_at) {
  const Wills::Due* const due = Find(client_id, given_at);
  if (due == nullptr) return;
  wills_.persisted().End(due->key);
  held_.Find(due->key.partition)->erase({client_id, due->user_name});
}

void HeldWills::OnMail(ShardAddress from, const WillCheck& check) {
  if (const Wills::Due* const due = Find(check.will.client_id, check.will.given_at)) {
    if (!check.revoked) return;
    access_.RefuseWill({due->client_id, due->user_name}, *due->message,
                       Termination::Of(EndCause::kLoginRevoked).text);
    Revoke(check.will.client_id, check.will.given_at);
  }
  wills_.logins().OnCheck(from, check);
}

void HeldWills::Recheck(const Wills::Due& due) {
  auth::Principal client{due.client_id, due.user_name};
  env_.tenants.Confine(&client);
  wills_.logins().OnHoldEnding({{0, due.client_id, due.message->received_at(), kRecheckMs / 1'000},
                                std::string(client.own_user_name()),
                                due.login});
}

void HeldWills::RestoreEntry(const session::ClientEntry& entry) {
  if (entry.kind == EntryKind::kWill && entry.up_to != 0) Add(Wills::DueOf(entry));
}

// The roll call needs a moment to show who has returned. The last owner's clock may have been
// ahead.
void HeldWills::OnPartitionLoaded(PartitionId partition) {
  Part* const wills = held_.Find(partition);
  if (wills == nullptr) return;
  const TimeMs earliest = env_.now + kClaimPatienceMs;
  const TimeMs latest = earliest + env_.options.hold_wills_ms;
  for (auto& [client, held] : *wills)
    held.due.held_until = std::clamp(held.due.held_until, earliest, latest);
}

bool HeldWills::EndIfDue(Held* held) {
  Wills::Due& due = held->due;
  if (env_.now + kRecheckMs >= due.held_until && !std::exchange(held->rechecked, true))
    Recheck(due);
  // A next owner without the record would publish the session's will under another id.
  if (env_.now < due.held_until || due.kept_at > journal_.durable()) return false;
  due.late = true;
  if (wills_.IsAllowed(due.client_id, due.user_name, *due.message, due.login)) {
    wills_.Publish(std::move(due));
  } else {
    wills_.persisted().End(due.key);
  }
  return true;
}

void HeldWills::PublishDue() {
  held_.ForEach([this](PartitionId partition, Part& wills) {
    // The client's return may be in the mail that has not been read yet.
    if (!cluster_.IsServedHere(partition) || env_.HasJustStalled()) return;
    for (auto each = wills.begin(); each != wills.end();)
      each = EndIfDue(&each->second) ? wills.erase(each) : std::next(each);
    if (wills.empty()) held_.Erase(partition);
  });
  poll_at_ = held_.empty() ? kNever : env_.now + kPollMs;
}

}  // namespace skein::shard::clients
