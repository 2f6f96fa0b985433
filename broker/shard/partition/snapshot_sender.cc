#include "broker/shard/partition/snapshot_sender.h"

#include <algorithm>
#include <utility>

#include "broker/shard/replication/payloads.h"

namespace skein::shard::partition {

Follower* SnapshotSender::Target() {
  Follower* const follower = table_[snapshot_->partition].FindFollower(snapshot_->to);
  return follower != nullptr && follower->gets_snapshot ? follower : nullptr;
}

void SnapshotSender::Check() {
  if (!busy()) return BeginNext();
  Follower* const follower = Target();
  if (follower == nullptr) return End();
  if (journal_.disk_full() && !snapshot_->disk_was_full)
    return GiveUp(follower, "the owner's disk has no room for what is written meanwhile");
  if (env_.now < snapshot_->give_up_at) return;
  if (snapshot_->phase >= Phase::kFrames)
    return GiveUp(follower, "messages come faster than the link or the copy's disk takes them");
  if (snapshot_->reading) return;  // a slow local disk is not the follower's fault
  for (LocalCopy& copy : table_.all()) {
    if (Follower* const same = copy.FindFollower(follower->node))
      same->snapshot_at = env_.now + LogSender::kAnswerMs;
  }
  GiveUp(follower, "the node does not answer; its disk may hang");
}

// A copy that the partition's row names is never overwritten: it is dropped from the row first.
void SnapshotSender::BeginNext() {
  for (size_t left = table_.all().size(); left > 0; --left) {
    LocalCopy& copy = table_.all()[turn_++ % table_.all().size()];
    for (Follower& follower : copy.followers) {
      if (!follower.needs_snapshot || copy.replica.Counts(follower.node) ||
          env_.now < follower.snapshot_at)
        continue;
      follower.gets_snapshot = true;
      snapshot_ = Snapshot{copy.id, follower.node, env_.now, kNever, journal_.disk_full()};
      env_.ports.logs->KeepFrames(copy.id, true);
      if (replication::Payloads* const payloads = env_.ports.logs->payloads())
        snapshot_->payloads = payloads->HoldAll(copy.id);
      return ReadPart(journal_.durable());
    }
  }
}

// Keeps frames written during a read in memory, so that the last read connects to them.
void SnapshotSender::Pin() {
  snapshot_->reading = table_[snapshot_->partition].pinned = true;
}

void SnapshotSender::ReadPart(session::Lsn after) {
  Pin();
  env_.ports.logs->ReadState(
      {snapshot_->partition, after, snapshot_->next, snapshot_->size.bytes()});
}

void SnapshotSender::ReadFrames() {
  if (snapshot_->reading || snapshot_->phase != Phase::kFrames ||
      snapshot_->batches.size() >= kBatches)
    return;
  Pin();
  env_.ports.logs->ReadFrames({snapshot_->partition, snapshot_->sequence, snapshot_->chain,
                               table_[snapshot_->partition].FramesBegin(),
                               snapshot_->size.bytes()});
}

void SnapshotSender::BeginBatch(uint64_t last, uint64_t bytes) {
  snapshot_->batches.push_back({last, std::min(bytes, snapshot_->size.bytes()), env_.now});
}

void SnapshotSender::EndBatches(uint64_t last) {
  std::deque<Batch>& batches = snapshot_->batches;
  for (; !batches.empty() && batches.front().last <= last; batches.pop_front())
    snapshot_->size.OnAnswer(batches.front().bytes, env_.now - batches.front().sent_at);
}

void SnapshotSender::OnAnswer(NodeNumber from, const CopyAnswer& answer) {
  Follower* const follower = Target();
  Snapshot& snapshot = *snapshot_;
  if (follower == nullptr || from != snapshot.to || answer.partition != snapshot.partition) return;
  if (snapshot.phase == Phase::kParts) {
    if (answer.kind != CopyAnswer::Kind::kNext || snapshot.reading) return;
    EndBatches(0);
    return ReadPart(session::kNoLsn);
  }
  if (answer.kind == CopyAnswer::Kind::kLacks)
    return GiveUp(follower, "the node could not store what it was sent");
  if (answer.kind != CopyAnswer::Kind::kHas) return;
  const uint64_t has = answer.answer.sequence;
  if (snapshot.phase == Phase::kInstalling && has < snapshot.sequence) return;
  EndBatches(has);
  if (snapshot.batches.empty()) snapshot.phase = Phase::kFrames;
  const uint64_t end = table_[snapshot.partition].replica.end();
  if (const uint64_t lag = end - std::min(has, end); lag < snapshot.least_lag) {
    snapshot.least_lag = lag;
    snapshot.give_up_at = env_.now + LogSender::kAnswerMs;
  }
  ReadFrames();
}

void SnapshotSender::OnStore() {
  LocalCopy& copy = table_[snapshot_->partition];
  Follower* const follower = Target();
  if (!snapshot_->reading || (follower != nullptr && !table_.IsNoted(copy))) return;
  std::vector<replication::StatePart> parts;
  std::vector<replication::StoredFrames> frames;
  env_.ports.logs->TakeState(&parts);
  env_.ports.logs->TakeFrames(&frames);
  if (parts.empty() && frames.empty()) return;
  snapshot_->reading = copy.pinned = false;
  if (follower == nullptr) return End();
  if (parts.empty()) return SendFrames(&copy, follower, frames.front());
  SendPart(&copy, follower, std::move(parts.front()));
}

void SnapshotSender::SendPart(LocalCopy* copy, Follower* follower, replication::StatePart part) {
  Snapshot& snapshot = *snapshot_;
  replication::Frame bare = copy->replica.DescribeComplete();
  snapshot.sequence = bare.sequence = bare.complete = part.sequence;
  snapshot.chain = bare.chain = part.chain;
  snapshot.next = part.next;
  snapshot.give_up_at = env_.now + LogSender::kAnswerMs;
  const bool only_part = part.first;
  if (!part.next.empty()) BeginBatch(0, part.bytes.size());
  env_.stats.copied_snapshot_bytes.Add(part.bytes.size());
  sender_.MailTo(copy->id, follower->node)
      .emplace_back(CopiedState{bare.epoch, bare.life, std::move(part)});
  if (!snapshot.next.empty()) return;
  if (only_part && copy->FramesBegin() <= snapshot.sequence) return Finish(copy, follower);
  sender_.Begin(*copy, follower, bare);
  snapshot.phase = Phase::kInstalling;
  snapshot.give_up_at += env_.now - snapshot.began;  // the follower writes all the state once more
}

void SnapshotSender::SendFrames(LocalCopy* copy, Follower* follower,
                                const replication::StoredFrames& stored) {
  std::vector<Mail>& box = sender_.MailTo(copy->id, follower->node);
  uint64_t bytes = 0;
  for (const replication::LogFrame& frame : stored) {
    box.emplace_back(CopiedFrame{
        copy->id, copy->replica.Describe(frame.sequence, frame.chain, frame.before), frame.bytes});
    bytes += frame.bytes->size();
    snapshot_->sequence = frame.sequence;
    snapshot_->chain = frame.chain;
  }
  env_.stats.copied_frame_bytes.Add(bytes);
  if (copy->FramesBegin() <= snapshot_->sequence) {
    if (IsNear()) return Finish(copy, follower);
    snapshot_->phase = Phase::kDraining;
    snapshot_->sent_all_at = env_.now;
  } else if (stored.empty()) {
    return GiveUp(follower, "the owner's disk lacks a frame of the log");
  }
  if (!stored.empty()) BeginBatch(snapshot_->sequence, bytes);
  table_.Advance(copy);  // releases the pinned frames
  ReadFrames();
}

// Once LogSender takes over, acknowledgements wait for the follower, for kCopySilenceMs at most. So
// the frames in flight have to be one batch, or have been written in less than that time.
bool SnapshotSender::IsNear() const {
  return snapshot_->batches.empty() ||
         (snapshot_->sent_all_at && env_.now - *snapshot_->sent_all_at < kCopySilenceMs);
}

void SnapshotSender::Finish(LocalCopy* copy, Follower* follower) {
  follower->needs_snapshot = follower->gets_snapshot = false;
  follower->lent.push_back({copy->replica.end(), env_.now, std::move(snapshot_->payloads)});
  sender_.BeginAt(*copy, follower, snapshot_->sequence);
  sender_.Feed(copy);
  End();
}

void SnapshotSender::GiveUp(Follower* follower, const std::string& why) {
  env_.Log(LogLevel::kWarn, "copy.given_up",
           {{"partition", snapshot_->partition}, {"node", follower->node}, {"why", why}});
  env_.ports.placement->ReportCopyGivenUp(snapshot_->partition, follower->node, why);
  follower->gets_snapshot = false;
  follower->snapshot_at = std::max(follower->snapshot_at, env_.now + kPauseMs);
  End();
}

void SnapshotSender::End() {
  LocalCopy& copy = table_[snapshot_->partition];
  copy.pinned = false;
  table_.Advance(&copy);
  if (snapshot_->reading) return;
  env_.ports.logs->KeepFrames(copy.id, false);
  snapshot_.reset();
  BeginNext();
}

}  // namespace skein::shard::partition
