#include "broker/shard/clients/held_wills.h"

#include <algorithm>
#include <utility>

#include "broker/shard/clients/claims.h"

namespace skein::shard::clients {

using session::PartitionId;

// In a fixed list, no other node could publish the wills of a node that stops.
bool HeldWills::Applies(PartitionId partition, EndReason why) const {
  const bool stays = env_.ports.placement != nullptr || !connections_.draining;
  return env_.options.hold_wills_ms > 0 && why == EndReason::kDraining && stays &&
         journal_.MayWrite(partition);
}

void HeldWills::Hold(session::Session* session) {
  if (session->will == nullptr) return;
  const TimeMs delay_ms = TimeMs{1'000} * session->will->delay_seconds;
  if (session->durable() && delay_ms >= env_.options.hold_wills_ms) return;
  WillLoginPtr login = session->will->login;
  if (mqtt::MessagePtr will = wills_.TakeAllowed(session)) {
    Hold(session->key.partition, session->client_id(), session->user_name(), std::move(will),
         std::move(login));
  }
}

void HeldWills::Hold(PartitionId partition, const std::string& client_id,
                     std::string_view user_name, mqtt::MessagePtr will, WillLoginPtr login,
                     ClaimId claim) {
  Wills::Due due = wills_.MakeDue(partition, client_id, std::move(will));
  due.held_until = env_.now + env_.options.hold_wills_ms;
  due.user_name = user_name;
  due.login = std::move(login);
  if (claim != 0) due.dedup_id = due.claim = claim;
  wills_.Keep(&due);
  Add(std::move(due));
}

void HeldWills::Add(Wills::Due due) {
  poll_at_ = std::min(poll_at_, env_.now + kPollMs);
  Wills::Due& place = held_[due.key.partition][{due.client_id, due.user_name}];
  wills_.persisted().End(place.key);  // an edge may release its claim twice
  place = std::move(due);
}

void HeldWills::Drop(PartitionId partition, const std::string& client_id,
                     const std::string& user_name) {
  auto* const wills = held_.Find(partition);
  if (wills == nullptr) return;
  // A new owner may not know the user of a connection that has just ended.
  for (const std::string& user : {user_name, std::string()}) {
    if (const auto will = wills->extract({client_id, user}))
      wills_.persisted().End(will.mapped().key);
  }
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
  for (auto& [client, due] : *wills)
    due.held_until = std::clamp(due.held_until, earliest, earliest + env_.options.hold_wills_ms);
}

void HeldWills::PublishDue() {
  held_.ForEach([this](PartitionId partition, Part& wills) {
    // The client's return may be in the mail that has not been read yet.
    if (!cluster_.IsServedHere(partition) || env_.HasJustStalled()) return;
    std::erase_if(wills, [this](const auto& each) {
      // A next owner without the record would publish the session's will under another id.
      if (env_.now < each.second.held_until || each.second.kept_at > journal_.durable())
        return false;
      Wills::Due due = each.second;
      due.late = true;
      if (wills_.IsAllowed(due.client_id, due.user_name, *due.message, due.login)) {
        wills_.Publish(std::move(due));
      } else {
        wills_.persisted().End(due.key);
      }
      return true;
    });
    if (wills.empty()) held_.Erase(partition);
  });
  poll_at_ = held_.empty() ? kNever : env_.now + kPollMs;
}

}  // namespace skein::shard::clients
