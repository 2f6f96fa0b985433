#include "broker/shard/groups/job_copies.h"

#include <string>

namespace skein::shard::groups {

using session::PartitionId;
using session::Session;

session::SessionKey JobCopies::CreateQueue(PartitionId partition, const Session& member) {
  // The number names its QoS 2 messages, and a single node would use it again after a restart.
  journal_.SkipEarlierKeyNumbers();
  const uint64_t number =
      journal_.IsBorrowed(partition) ? borrower_.NewKeyNumber(partition) : journal_.NewKeyNumber();
  const session::SessionKey key{partition, number};
  journal_.Append(key,
                  session::Connected{
                      member.client_id(), 0, member.version, {}, std::string(member.user_name())});
  journal_.Append(key, session::Disconnected{env_.now, 0, kNever});
  return key;
}

bool JobCopies::IsWritable(PartitionId partition) const {
  return (cluster_.IsServedHere(partition) || journal_.IsBorrowed(partition)) &&
         !cluster_.starved().Has(partition);
}

bool JobCopies::TakesMembers(PartitionId partition) const {
  const Home* const home = homes_.Find(partition);
  return IsWritable(partition) && (home == nullptr || home->avoided_until <= env_.now);
}

std::optional<PartitionId> JobCopies::PickHome(const Session& member) const {
  for (uint32_t step = 0; step < env_.options.partitions; ++step) {
    const PartitionId partition = (member.key.partition + step) % env_.options.partitions;
    if (TakesMembers(partition)) return partition;
  }
  return std::nullopt;
}

bool JobCopies::CanKeep(const Session& member) const {
  if (HomeOf(member)) return true;
  if (KeyOf(member).number == 0) borrower_.Ask();
  return false;
}

std::optional<PartitionId> JobCopies::HomeOf(const Session& member) const {
  const session::SessionKey key = KeyOf(member);
  if (key.number == 0) return PickHome(member);
  return IsWritable(key.partition) ? std::optional(key.partition) : std::nullopt;
}

void JobCopies::Open(Session* member, PartitionId partition) {
  member->notes().job_copies = CreateQueue(partition, *member);
  homes_[partition].members[member->token()] = {member->slot(), member->token()};
}

void JobCopies::Keep(Session* member, session::Delivery* delivery, Gate* gate) {
  if (KeyOf(*member).number == 0) Open(member, PickHome(*member).value());
  delivery->sequence = member->NextSequence();
  session::RecordBody record = EnqueuedOf(*delivery, 0);
  std::get<session::Enqueued>(record).of_queue = journal_.NeedsQueueMark(delivery->share);
  const session::Lsn lsn = journal_.Append(KeyOf(*member), record);
  if (gate != nullptr) gate->lsn = lsn;
}

void JobCopies::OnSent(Session* member, session::Outbound::InFlight* job, bool awaits_receipt) {
  session::Delivery& delivery = job->delivery;
  if (awaits_receipt && KeyOf(*member).number != 0) {
    journal_.Append(KeyOf(*member), session::Sent{delivery.sequence, job->id});
  } else {
    journal_.RecordFinished(*member, {std::exchange(delivery.sequence, 0), {}, delivery.cost});
  }
}

void JobCopies::Discard(Session* member) {
  if (KeyOf(*member).number == 0) return;
  const session::SessionKey key = std::exchange(member->notes().job_copies, {});
  journal_.Append(key, session::Ended{});
  homes_[key.partition].members.erase(member->token());
}

// The next owner would give the copies to other members, while this member still has the jobs.
bool JobCopies::DelaysHandover(PartitionId partition) {
  Home& home = homes_[partition];
  home.avoided_until = env_.now + kAvoidMs;
  for (const auto& [token, member] : std::map(home.members))
    Move(sessions_.Find(member), &home);
  return !home.members.empty() || !home.moved.empty();
}

void JobCopies::Move(Session* member, Home* from) {
  const std::optional<PartitionId> to = PickHome(*member);
  if (!to && borrower_.Ask()) return;
  if (!to) return send_away_(*member, /*gently=*/true);
  from->members.erase(member->token());
  from->moved.push_back(KeyOf(*member));
  Open(member, *to);
  member->outbound().ForEach([&](const session::Delivery& delivery, PacketId id) {
    const PacketId sent_as = delivery.qos == Qos::kExactlyOnce ? id : 0;
    if (delivery.sequence != 0) journal_.Append(KeyOf(*member), EnqueuedOf(delivery, sent_as));
    return true;
  });
  moved_at_ = journal_.last();
}

// Not in the commit of the move: two partitions do not reach their replicas in one step.
void JobCopies::EndMoved() {
  moved_at_ = session::kMaxLsn;
  homes_.ForEach([this](PartitionId, Home& home) {
    for (const session::SessionKey& key : std::exchange(home.moved, {}))
      journal_.Append(key, session::Ended{});
  });
}

void JobCopies::OnPartitionLeft(PartitionId partition) {
  for (const auto& [token, ref] : std::exchange(homes_[partition].members, {})) {
    Session& member = *sessions_.Find(ref);
    member.notes().job_copies = {};
    send_away_(member, /*gently=*/false);
  }
}

}  // namespace skein::shard::groups
