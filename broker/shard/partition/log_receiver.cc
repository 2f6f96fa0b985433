#include "broker/shard/partition/log_receiver.h"

#include <algorithm>
#include <utility>

namespace skein::shard::partition {

using Divergence = LocalCopy::Divergence;
using Learning = LocalCopy::Learning;

void LogReceiver::OnFrame(LocalCopy* copy, ShardAddress from, const CopiedFrame& copied,
                          std::shared_ptr<const void> payloads) {
  using replication::Verdict;
  const replication::Frame& frame = copied.frame;
  const replication::LogFrame stored{copy->id,     frame.sequence, frame.chain,
                                     frame.before, copied.bytes,   std::move(payloads)};
  if (!frame.bare && !env_.ports.logs->Fits(stored)) return;
  // An owner sends no frames amid a snapshot, unless it has given that up.
  if (copy->learning != Learning::kNo && copy->replica.Follow(frame.epoch, frame.life))
    AbandonSnapshot(copy);
  if (copy->divergence == Divergence::kDamaged) [[unlikely]] {
    if (!copy->replica.Follow(frame.epoch, frame.life)) return;
    table_.Note(copy);
    return AskForSnapshot(copy, from);
  }
  const uint64_t end = copy->replica.end();
  const uint64_t complete = copy->replica.complete();
  const Verdict verdict = copy->replica.OnFrame(frame);
  if (verdict == Verdict::kStale) return;
  copy->follows = from;
  if (verdict == Verdict::kFork) {
    copy->divergence = Divergence::kForked;
  } else if (verdict != Verdict::kGap && frame.sequence >= complete) {
    copy->divergence = Divergence::kNone;  // the chain hash covers all before
  } else if (frame.complete < complete && copy->divergence == Divergence::kNone) {
    copy->divergence = Divergence::kAhead;
  }
  table_.Note(copy);
  if (verdict == Verdict::kGap || verdict == Verdict::kFork) return AskForSnapshot(copy, from);
  if (verdict == Verdict::kStored) {
    if (frame.sequence <= end) Cut(copy, frame.sequence - 1);
    copy->frames.push_back(stored);
    journal_.Appended(env_.ports.logs->Append(stored));
    stored_.push_back({journal_.last(), copy->id, frame.sequence});
  } else {
    stored_.push_back({copy->noted_at, copy->id, 0});
    AnswerSynced();
  }
  table_.Advance(copy);
}

void LogReceiver::AskForSnapshot(LocalCopy* copy, ShardAddress owner) {
  if (copy->divergence == Divergence::kAhead) copy->divergence = Divergence::kNone;
  Answer(*copy, CopyAnswer::Kind::kLacks, owner);
}

void LogReceiver::OnSnapshot(LocalCopy* copy, ShardAddress from, const CopiedState& copied) {
  replication::StatePart part = copied.part;
  if (copy->replica.owner() || !copy->replica.Follow(copied.epoch, copied.life)) return;
  table_.Note(copy);
  if (!part.first && (copy->learning == Learning::kNo || copy->follows != from)) return;
  const bool last = part.next.empty();
  // An earlier snapshot has done the work, and the answers since then may have been counted.
  if (last && copy->replica.answer().sequence > part.sequence) return;
  part.staged = part.first ? !last && copy->replica.end() > 0 : copy->learning == Learning::kStaged;
  copy->follows = from;
  copy->learning = last ? Learning::kNo : part.staged ? Learning::kStaged : Learning::kInPlace;
  if (part.staged && !last) {
    journal_.Appended(env_.ports.logs->WriteState(part));
  } else {
    Replace(copy, std::move(part));
  }
  stored_.push_back({journal_.last(), copy->id, 0});
}

void LogReceiver::Replace(LocalCopy* copy, replication::StatePart part) {
  const Divergence divergence = std::exchange(copy->divergence, Divergence::kNone);
  part.set_aside = divergence == Divergence::kAhead || divergence == Divergence::kForked;
  if (part.set_aside) {
    env_.Log(LogLevel::kError, "copy.diverged",
             {{"partition", copy->id}, {"frames", copy->replica.complete()}});
  }
  copy->installing = part.staged;
  Cut(copy, 0);
  table_.Replace(copy, part);
}

void LogReceiver::Discard(LocalCopy* copy) {
  copy->follows = ShardAddress();
  copy->learning = Learning::kNo;
  if (copy->divergence == Divergence::kAhead) copy->divergence = Divergence::kNone;
  Replace(copy, {copy->id, /*first=*/true});
}

void LogReceiver::AbandonSnapshot(LocalCopy* copy) {
  if (copy->learning == Learning::kInPlace) return Discard(copy);
  if (std::exchange(copy->learning, Learning::kNo) == Learning::kNo) return;
  replication::StatePart nothing{copy->id, /*first=*/true, {}, /*next=*/"+"};
  nothing.staged = true;
  journal_.Appended(env_.ports.logs->WriteState(nothing));
}

// An earlier answer would have it taken in, and be handed a partition that it cannot load yet.
void LogReceiver::CheckInstalled(LocalCopy* copy) {
  if (!table_.IsNoted(*copy) || env_.ports.logs->IsInstalling(copy->id)) return;
  copy->installing = false;
  if (!copy->replica.owner() && copy->learning == Learning::kNo)
    Answer(*copy, CopyAnswer::Kind::kHas, copy->follows);
}

void LogReceiver::Cut(LocalCopy* copy, uint64_t last) {
  while (!copy->frames.empty() && copy->frames.back().sequence > last)
    copy->frames.pop_back();
  for (Stored& stored : stored_) {
    if (stored.partition == copy->id) stored.sequence = std::min(stored.sequence, last);
  }
}

// A note that is not on the disk yet has an entry of its own behind these.
void LogReceiver::AnswerSynced() {
  PartitionSet synced;
  for (; !stored_.empty() && stored_.front().lsn <= table_.synced(); stored_.pop_front()) {
    table_[stored_.front().partition].replica.OnSynced(stored_.front().sequence);
    synced.Add(stored_.front().partition);
  }
  synced.ForEach([this](session::PartitionId id) {
    LocalCopy& copy = table_[id];
    table_.Advance(&copy);
    if (copy.replica.owner() || !table_.IsNoted(copy)) return;
    if (copy.learning != Learning::kNo) return Answer(copy, CopyAnswer::Kind::kNext, copy.follows);
    if (!copy.installing) Answer(copy, CopyAnswer::Kind::kHas, copy.follows);
  });
}

void LogReceiver::Answer(const LocalCopy& copy, CopyAnswer::Kind kind, ShardAddress to) {
  if (!to || !cluster_.IsUp(to)) return;
  mail_.To(to).emplace_back(CopyAnswer{copy.id, kind, env_.options.store, copy.replica.answer(),
                                       copy.replica.complete()});
}

}  // namespace skein::shard::partition
