#include "broker/partition/log_receiver.h"

#include <algorithm>
#include <utility>

namespace skein::shard {

void LogReceiver::OnFrame(LocalCopy* copy, ShardAddress from, const CopiedFrame& copied,
                          std::shared_ptr<const void> payloads) {
  using replication::Verdict;
  const replication::Frame& frame = copied.frame;
  const replication::LogFrame stored{copy->id,     frame.sequence, frame.chain,
                                     frame.before, copied.bytes,   std::move(payloads)};
  if (!frame.bare && !state_.ports.logs->Fits(stored)) return;
  // An owner sends no frames amid a snapshot, unless it has given that up.
  if (copy->learning && copy->replica.Follow(frame.epoch, frame.life)) Discard(copy);
  const uint64_t end = copy->replica.end();
  const Verdict verdict = copy->replica.OnFrame(frame);
  if (verdict == Verdict::kStale) return;
  copy->follows = from;
  table_.Note(copy);
  if (verdict == Verdict::kGap || verdict == Verdict::kFork)
    return Answer(*copy, CopyAnswer::Kind::kLacks, from);
  if (verdict == Verdict::kStored) {
    if (frame.sequence <= end) Cut(copy, frame.sequence - 1);
    copy->frames.push_back(stored);
    state_.last_lsn = state_.ports.logs->Append(stored);
    stored_.push_back({state_.last_lsn, copy->id, frame.sequence});
  } else {
    stored_.push_back({copy->noted_at, copy->id, 0});
    AnswerSynced();
  }
  table_.Advance(copy);
}

void LogReceiver::OnSnapshot(LocalCopy* copy, ShardAddress from, const CopiedState& copied) {
  const replication::StatePart& part = copied.part;
  if (copy->replica.owner() || !copy->replica.Follow(copied.epoch, copied.life)) return;
  table_.Note(copy);
  if (!part.first && !(copy->learning && copy->follows == from)) return;
  // An earlier snapshot has done the work, and the answers since then may have been counted.
  if (part.next.empty() && copy->replica.answer().sequence > part.sequence) return;
  copy->follows = from;
  copy->learning = !part.next.empty();
  Cut(copy, 0);
  table_.Replace(copy, part);
  stored_.push_back({state_.last_lsn, copy->id, 0});
}

void LogReceiver::Discard(LocalCopy* copy) {
  copy->follows = ShardAddress();
  copy->learning = false;
  Cut(copy, 0);
  table_.Replace(copy, {copy->id, /*first=*/true});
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
    Answer(copy, copy.learning ? CopyAnswer::Kind::kNext : CopyAnswer::Kind::kHas, copy.follows);
  });
}

void LogReceiver::Answer(const LocalCopy& copy, CopyAnswer::Kind kind, ShardAddress to) {
  if (!to || !state_.cluster.IsUp(to)) return;
  state_.MailTo(to).emplace_back(CopyAnswer{copy.id, kind, state_.options.store,
                                            copy.replica.answer(), copy.replica.complete()});
}

}  // namespace skein::shard
