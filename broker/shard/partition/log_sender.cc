#include "broker/shard/partition/log_sender.h"

#include <algorithm>

#include "broker/base/check.h"

namespace skein::shard::partition {

using replication::LogFrame;
using session::PartitionId;

namespace {

// It lacks frames of the tail, and no acknowledgement waits for it.
bool IsCatchingUp(const LocalCopy& copy, const Follower& follower) {
  return copy.tail.kept && follower.sent < copy.replica.complete() &&
         !copy.replica.Counts(follower.node);
}

}  // namespace

std::vector<Mail>& LogSender::MailTo(PartitionId partition, NodeNumber node) {
  return mail_.To({node, static_cast<ShardId>(partition % cluster_.ShardsOf(node))});
}

void LogSender::SetFollowers(LocalCopy* copy) {
  std::vector<NodeNumber> nodes = copy->placed.wanted;
  for (const replication::Copy& each : copy->placed.row.in_sync)
    nodes.push_back(each.node);
  // Commits wait for a copy that is being added, also if a new deal no longer wants it.
  for (const Follower& each : copy->followers) {
    if (copy->replica.Counts(each.node)) nodes.push_back(each.node);
  }
  if (!copy->replica.owner()) nodes.clear();
  std::erase_if(copy->followers, [&](const Follower& each) {
    return std::find(nodes.begin(), nodes.end(), each.node) == nodes.end();
  });
  for (const NodeNumber node : nodes) {
    if (node == env_.options.node) continue;
    Follower* const known = copy->FindFollower(node);
    if (known == nullptr) {
      copy->followers.push_back({node});
    } else {
      known->begun_at = kNever;  // in a new epoch it answers only for what it is sent again
    }
  }
}

void LogSender::OnLink(NodeNumber peer) {
  for (LocalCopy& copy : table_.all()) {
    copy.replica.ForgetLearner(peer);
    if (Follower* const follower = copy.FindFollower(peer)) *follower = {peer};
    Feed(&copy);
  }
}

void LogSender::Append(LocalCopy* copy, const LogFrame& frame) {
  SKEIN_CHECK(copy->replica.Append(frame.chain).sequence == frame.sequence);
  copy->frames.push_back(frame);
  Feed(copy);
}

void LogSender::Feed(LocalCopy* copy) {
  if (!table_.IsNoted(*copy)) return;
  for (Follower& follower : copy->followers) {
    if (follower.needs_snapshot || !cluster_.IsUp(follower.node)) continue;
    if (!follower.begun()) {
      const bool may_lack_tail = copy->tail.kept && !copy->replica.Counts(follower.node);
      BeginAt(*copy, &follower, may_lack_tail ? 0 : copy->replica.complete());
      follower.probing = follower.sent < copy->replica.complete();
    }
    if (follower.sent < copy->replica.end() && !follower.probing) SendFrames(copy, &follower);
  }
}

void LogSender::Begin(const LocalCopy& copy, Follower* follower, const replication::Frame& bare) {
  MailTo(copy.id, follower->node).emplace_back(CopiedFrame{copy.id, bare, nullptr});
  follower->begun_at = env_.now;
  follower->sent = bare.sequence;
  follower->probing = false;
  follower->batch_bytes = 0;
}

void LogSender::BeginAt(const LocalCopy& copy, Follower* follower, uint64_t sequence) {
  replication::Frame bare = copy.replica.DescribeComplete();
  sequence = std::max(sequence, copy.FramesBegin());
  if (sequence < bare.sequence) {
    bare.sequence = sequence;
    bare.chain = copy.frames[sequence - copy.FramesBegin()].before;
  }
  Begin(copy, follower, bare);
}

void LogSender::SendFrames(LocalCopy* copy, Follower* follower) {
  const replication::Replica& replica = copy->replica;
  if (IsCatchingUp(*copy, *follower) && copy->FramesBegin() <= follower->sent) [[unlikely]]
    return SendBatch(*copy, follower);
  // Frames would pile up in the memory of a learner whose disk hangs.
  if (!replica.Counts(follower->node) && replica.HeardOf(follower->node) == 0 &&
      env_.now - follower->begun_at > kCopySilenceMs)
    return;
  if (copy->frames.empty() || copy->frames.front().sequence > follower->sent + 1)
    return NeedSnapshot(copy, follower);
  std::vector<Mail>& box = MailTo(copy->id, follower->node);
  while (follower->sent < replica.end())
    SendNext(*copy, follower, &box);
  copy->told = replica.complete();
}

void LogSender::SendBatch(const LocalCopy& copy, Follower* follower) {
  if (follower->batch_bytes > 0) return;
  uint64_t under_way = 0;
  for (LocalCopy& each : table_.all()) {
    const Follower* const same = each.FindFollower(follower->node);
    if (same != nullptr && !same->needs_snapshot) under_way += same->batch_bytes;
  }
  if (under_way >= kWindowBytes) return;
  std::vector<Mail>& box = MailTo(copy.id, follower->node);
  while (follower->sent < copy.replica.end() && follower->batch_bytes < kBatchBytes)
    follower->batch_bytes += SendNext(copy, follower, &box);
  follower->batch_end = follower->sent;
  follower->begun_at = env_.now;
}

inline uint64_t LogSender::SendNext(const LocalCopy& copy, Follower* follower,
                                    std::vector<Mail>* box) {
  const LogFrame& frame = copy.frames[++follower->sent - copy.frames.front().sequence];
  box->emplace_back(CopiedFrame{
      copy.id, copy.replica.Describe(frame.sequence, frame.chain, frame.before), frame.bytes});
  env_.stats.copied_frame_bytes.Add(frame.bytes->size());
  if (frame.payloads != nullptr)
    follower->lent.push_back({frame.sequence, env_.now, frame.payloads});
  return frame.bytes->size();
}

void LogSender::TellComplete(LocalCopy* copy) {
  if (copy->told >= copy->replica.complete() || !table_.IsNoted(*copy)) return;
  copy->told = copy->replica.complete();
  for (const Follower& follower : copy->followers) {
    if (follower.begun() && !follower.needs_snapshot && follower.sent >= copy->told)
      MailTo(copy->id, follower.node)
          .emplace_back(CopiedFrame{copy->id, copy->replica.DescribeComplete(), nullptr});
  }
}

void LogSender::ReclaimLent(LocalCopy* copy) const {
  for (Follower& follower : copy->followers) {
    std::erase_if(follower.lent,
                  [this](const Follower::Lent& lent) { return env_.now - lent.since > kAnswerMs; });
  }
}

void LogSender::OnAnswer(LocalCopy* copy, NodeNumber from, const CopyAnswer& answer) {
  Follower* const follower = copy->FindFollower(from);
  if (follower == nullptr) return;
  if (answer.kind == CopyAnswer::Kind::kHas) OnHas(copy, follower, answer);
  if (answer.kind == CopyAnswer::Kind::kLacks) NeedSnapshot(copy, follower);
}

void LogSender::OnHas(LocalCopy* copy, Follower* follower, const CopyAnswer& answer) {
  if (follower->needs_snapshot) return;
  // It has applied what `cluster recover` has given up.
  if (answer.complete > copy->replica.end()) return NeedSnapshot(copy, follower);
  if (follower->probing) [[unlikely]] {
    if (!follower->begun() || !table_.IsNoted(*copy)) {
      follower->begun_at = kNever;  // the epoch has changed: it is asked again
      return;
    }
    BeginAt(*copy, follower, answer.complete);
    return Feed(copy);
  }
  std::erase_if(follower->lent, [&answer](const Follower::Lent& lent) {
    return lent.sequence <= answer.answer.sequence;
  });
  // A learner that is heard is taken in, and acknowledgements wait for it from then on.
  if (!IsCatchingUp(*copy, *follower))
    copy->replica.OnAnswer({follower->node, answer.store}, answer.answer);
  if (follower->batch_bytes > 0 && answer.answer.sequence >= follower->batch_end) [[unlikely]] {
    follower->batch_bytes = 0;
    Feed(copy);
    for (LocalCopy& each : table_.all())
      Feed(&each);
  }
  if (follower->sent < copy->replica.end()) Feed(copy);
  table_.Advance(copy);
}

void LogSender::NeedSnapshot(LocalCopy* copy, Follower* follower) {
  follower->needs_snapshot = true;
  copy->replica.ForgetLearner(follower->node);
}

}  // namespace skein::shard::partition
