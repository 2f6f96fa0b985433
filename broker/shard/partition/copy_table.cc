#include "broker/shard/partition/copy_table.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "broker/base/check.h"
#include "broker/shard/replication/payloads.h"

namespace skein::shard::partition {

using session::PartitionId;

Follower* LocalCopy::FindFollower(NodeNumber node) {
  const auto found = std::find_if(followers.begin(), followers.end(),
                                  [node](const Follower& each) { return each.node == node; });
  return found == followers.end() ? nullptr : &*found;
}

void CopyTable::Open() {
  for (PartitionId id = env_.options.id; id < env_.options.partitions; id += env_.options.count) {
    const replication::FoundLog found = env_.ports.logs->Find(id);
    LocalCopy& copy =
        copies_.emplace_back(LocalCopy{id, {self(), found.kept, found.end}, found.kept});
    copy.frames.assign(found.tail.begin(), found.tail.end());
    copy.applied = found.end.complete;
    env_.ports.logs->SetComplete(id, copy.applied);
    cluster_.Enter(id, Partition::kRemote);
  }
}

PartitionSet CopyTable::OnSynced(session::Lsn lsn) {
  synced_ = lsn;
  PartitionSet noted;
  unnoted_.ForEach([&](PartitionId id) {
    if (IsNoted((*this)[id])) noted.Add(id);
  });
  noted.ForEach([this](PartitionId id) { unnoted_.Remove(id); });
  return noted;
}

void CopyTable::Note(LocalCopy* copy) {
  replication::Kept now = copy->replica.kept();
  if (now == copy->note) return;
  copy->note = std::move(now);
  copy->noted_at = journal_.Appended(env_.ports.logs->Keep(copy->id, copy->note));
  unnoted_.Add(copy->id);
}

void CopyTable::Advance(LocalCopy* copy) {
  if (!IsNoted(*copy)) return;
  if (copy->replica.applicable() > copy->applied) {
    copy->applied = copy->replica.applicable();
    env_.ports.logs->SetComplete(copy->id, copy->applied);
  }
  if (copy->tail.kept) [[unlikely]] {
    CountTail(copy);
  } else {
    ForgetApplied(copy);
  }
  if (copy->IsWhole() && !std::exchange(copy->was_whole, true)) whole_.Add(copy->id);
}

inline void CopyTable::ForgetApplied(LocalCopy* copy) {
  while (!copy->pinned && !copy->frames.empty() && copy->frames.front().sequence <= copy->applied)
    copy->frames.pop_front();
}

// Every copy in sync keeps it: any of them may be the owner when the other node is back.
void CopyTable::KeepTailIfMissed(LocalCopy* copy) {
  const replication::Row& row = copy->placed.row;
  const auto is_in_sync = [&row](NodeNumber node) {
    return absl::c_any_of(row.in_sync, [node](const auto& each) { return each.node == node; });
  };
  if (!row.Has(self()) || absl::c_all_of(copy->placed.wanted, is_in_sync)) {
    EndTail(copy);
  } else if (!copy->tail.given_up) {
    copy->tail.kept = true;
  }
}

void CopyTable::CountTail(LocalCopy* copy) {
  constexpr uint64_t kFrameOverhead = 160;
  constexpr uint64_t kDiskPerMemory = 8;  // large payloads stay on the disk, not in memory
  const uint64_t begin = copy->FramesBegin();
  LocalCopy::Tail& tail = copy->tail;
  for (tail.end = std::max(tail.end, begin); tail.end < copy->applied; ++tail.end) {
    const replication::LogFrame& frame = copy->frames[tail.end - begin];
    const uint64_t bytes = kFrameOverhead + frame.bytes->capacity() +
                           replication::BytesOfBundle(frame.payloads) / kDiskPerMemory;
    tail.bytes += bytes;
    tail_bytes_ += bytes;
  }
  TrimTails();
}

void CopyTable::TrimTails() {
  const bool tight = quota_.pressure != Pressure::kNone || journal_.disk_full();
  const uint64_t most = tight ? 0 : env_.PartOf(env_.limits.max_catch_up_bytes);
  while (tail_bytes_ > most) {
    LocalCopy& largest = *absl::c_max_element(copies_, [](const LocalCopy& a, const LocalCopy& b) {
      return a.tail.bytes < b.tail.bytes;
    });
    env_.Log(LogLevel::kInfo, "copy.tail_dropped",
             {{"partition", largest.id}, {"bytes", largest.tail.bytes}});
    EndTail(&largest);
    largest.tail.given_up = true;
  }
}

void CopyTable::EndTail(LocalCopy* copy) {
  tail_bytes_ -= std::exchange(copy->tail, {}).bytes;
  ForgetApplied(copy);
}

// The store hears what is complete only when the part is on the disk: until then it would take
// that to mean the frames that the part replaces.
void CopyTable::Replace(LocalCopy* copy, const replication::StatePart& part) {
  copy->frames.clear();
  EndTail(copy);
  copy->replica.Reset(part.sequence, part.chain);
  copy->applied = 0;
  env_.ports.logs->SetComplete(copy->id, 0);
  copy->noted_at = journal_.Appended(env_.ports.logs->WriteState(part));
  unnoted_.Add(copy->id);
}

void CopyTable::CheckInvariants() const {
  uint64_t tail_bytes = 0;
  for (const LocalCopy& copy : copies_) {
    const replication::Replica& replica = copy.replica;
    const bool writable = journal_.MayWrite(copy.id);
    SKEIN_CHECK(copy.applied <= replica.applicable()) << copy.id;
    SKEIN_CHECK(copy.FramesBegin() <= replica.complete()) << copy.id;
    SKEIN_CHECK(copy.FramesBegin() + copy.frames.size() == replica.end()) << copy.id;
    SKEIN_CHECK(!writable || (replica.owner() && copy.was_whole)) << copy.id;
    SKEIN_CHECK(writable || !cluster_.IsServedHere(copy.id)) << copy.id;
    SKEIN_CHECK(!replica.owner() || copy.learning == LocalCopy::Learning::kNo) << copy.id;
    SKEIN_CHECK(!replica.owner() || copy.divergence == LocalCopy::Divergence::kNone) << copy.id;
    tail_bytes += copy.tail.bytes;
  }
  SKEIN_CHECK(tail_bytes == tail_bytes_);
}

}  // namespace skein::shard::partition
