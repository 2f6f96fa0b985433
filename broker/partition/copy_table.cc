#include "broker/partition/copy_table.h"

#include <algorithm>

namespace skein::shard {

using session::PartitionId;

Follower* LocalCopy::FindFollower(NodeNumber node) {
  const auto found = std::find_if(followers.begin(), followers.end(),
                                  [node](const Follower& each) { return each.node == node; });
  return found == followers.end() ? nullptr : &*found;
}

void CopyTable::Open() {
  for (PartitionId id = state_.options.id; id < state_.options.partitions;
       id += state_.options.count) {
    const replication::FoundLog found = state_.ports.logs->Find(id);
    LocalCopy& copy =
        copies_.emplace_back(LocalCopy{id, {self(), found.kept, found.end}, found.kept});
    copy.frames.assign(found.tail.begin(), found.tail.end());
    copy.applied = found.end.complete;
    state_.ports.logs->SetComplete(id, copy.applied);
    state_.cluster.partition(id).writable = false;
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
  copy->noted_at = state_.last_lsn = state_.ports.logs->Keep(copy->id, copy->note);
  unnoted_.Add(copy->id);
}

void CopyTable::Advance(LocalCopy* copy) {
  if (!IsNoted(*copy)) return;
  if (copy->replica.applicable() > copy->applied) {
    copy->applied = copy->replica.applicable();
    state_.ports.logs->SetComplete(copy->id, copy->applied);
  }
  while (!copy->pinned && !copy->frames.empty() && copy->frames.front().sequence <= copy->applied)
    copy->frames.pop_front();
  if (copy->IsWhole() && !std::exchange(copy->was_whole, true)) whole_.Add(copy->id);
}

// The store hears what is complete only when the part is on the disk: until then it would take
// that to mean the frames that the part replaces.
void CopyTable::Replace(LocalCopy* copy, const replication::StatePart& part) {
  copy->frames.clear();
  copy->replica.Reset(part.sequence, part.chain);
  copy->applied = 0;
  state_.ports.logs->SetComplete(copy->id, 0);
  copy->noted_at = state_.last_lsn = state_.ports.logs->WriteState(part);
  unnoted_.Add(copy->id);
}

}  // namespace skein::shard
