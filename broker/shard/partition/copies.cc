#include "broker/shard/partition/copies.h"

#include "absl/algorithm/container.h"

namespace skein::shard::partition {

using replication::CommitQueue;
using session::PartitionId;

void Copies::OnStart() {
  if (!used()) return;
  table_.Open();
  for (LocalCopy& copy : table_.all()) {
    OnRow({copy.id, env_.options.rows[copy.id], env_.options.table[copy.id].epoch});
    if (env_.options.damaged && !copy.placed.row.Has(table_.self()))
      copy.divergence = LocalCopy::Divergence::kDamaged;
  }
}

LocalCopy* Copies::Find(PartitionId partition) {
  const bool ours = used() && partition < env_.options.partitions && cluster_.IsOurPart(partition);
  return ours && !deposed_ ? &table_[partition] : nullptr;
}

// --- rows and links ---

void Copies::OnRow(const PlacedRow& placed) {
  LocalCopy* const copy = Find(placed.partition);
  if (copy == nullptr || placed.row.epoch < copy->placed.row.epoch) return;
  replication::Replica& replica = copy->replica;
  const bool stays = replica.StaysOwner(placed.row, placed.since);
  if (replica.owner() && !stays && !StepDown(copy, placed.row.owner)) return;
  // An operator may have given it to a node that has half of a snapshot.
  const bool may_have_half =
      replica.end() == 0 && replica.epoch() > 0 && !copy->placed.row.Has(table_.self());
  const bool asked = copy->proposal.asked;
  if (placed.row.epoch > copy->placed.row.epoch) copy->proposal = {};
  copy->placed = placed;
  replica.OnRow(placed.row, placed.since);
  const bool begins = replica.owner() && !stays;
  if (begins && asked) env_.stats.failovers.Add();
  if (begins && may_have_half) receiver_.Discard(copy);
  if (begins) {
    receiver_.AbandonSnapshot(copy);
    copy->divergence = LocalCopy::Divergence::kNone;
  }
  table_.KeepTailIfMissed(copy);
  table_.Note(copy);
  sender_.SetFollowers(copy);
  sender_.Feed(copy);
  table_.Advance(copy);
  CheckWithin(0);
}

bool Copies::IsSpare(const LocalCopy& copy) const {
  const PlacedRow& placed = copy.placed;
  const auto has_it = [&](NodeNumber node) {
    return cluster_.IsUp(node) && absl::c_any_of(placed.row.in_sync, [node](const auto& each) {
             return each.node == node;
           });
  };
  return (copy.replica.end() > 0 || copy.learning != LocalCopy::Learning::kNo) &&
         copy.replica.MayDiscard(placed.row) && !placed.wanted.empty() &&
         absl::c_all_of(placed.wanted, has_it);
}

// Records that are written or may still come would never be complete.
bool Copies::StepDown(LocalCopy* copy, NodeNumber by) {
  const bool stopped =
      copy->proposal.given_to != kNoNode || !copy->was_whole || table_.whole().Has(copy->id);
  if (!stopped) {
    deposed_ = true;
    env_.Log(LogLevel::kError, "cluster.deposed",
             {{"partition", copy->id}, {"owner", by}, {"sessions", sessions_.Of(copy->id).size()}});
    if (env_.ports.deposed) env_.ports.deposed();
    return false;
  }
  copy->was_whole = false;
  copy->told = 0;
  copy->followers.clear();
  commits_.Forget(copy->id);
  table_.whole().Remove(copy->id);
  heirs_.Remove(copy->id);
  return true;
}

void Copies::OnLink(NodeNumber peer) {
  sender_.OnLink(peer);
  exchange_.OnLink(peer);
  for (LocalCopy& copy : table_.all()) {
    if (copy.follows && copy.follows.node() == peer) copy.follows = ShardAddress();
  }
  CheckWithin(0);
}

void Copies::CheckAll() {
  look_at_ = env_.now + 20 * kLookMs;
  if (deposed_) return;
  heirs_.Clear();
  table_.TrimTails();
  for (LocalCopy& copy : table_.all()) {
    if (copy.installing) receiver_.CheckInstalled(&copy);
    if (copy.installing) CheckWithin(kLookMs);
    if (copy.tail.kept) sender_.Feed(&copy);  // its window may have room again
    if (copy.replica.owner()) sender_.TellComplete(&copy);
    sender_.ReclaimLent(&copy);
    if (proposer_.Check(&copy)) CheckWithin(kLookMs);
    if (proposer_.HeirOf(copy) != kNoNode) heirs_.Add(copy.id);
    if (IsSpare(copy)) receiver_.Discard(&copy);
  }
  snapshots_.Check();
}

// --- mail ---

void Copies::OnMail(ShardAddress from, CopiedFrame copied) {
  const PartitionId partition = copied.partition;
  Receive({from, partition, std::move(copied)});
}

void Copies::OnMail(ShardAddress from, CopiedState copied) {
  const PartitionId partition = copied.part.partition;
  Receive({from, partition, std::move(copied)});
}

void Copies::Receive(PayloadExchange::Copied copied) {
  if (Find(copied.partition) != nullptr && exchange_.Admit(&copied)) Store(std::move(copied));
}

void Copies::Store(PayloadExchange::Copied copied) {
  LocalCopy* const copy = Find(copied.partition);
  if (copy == nullptr) return;
  std::shared_ptr<const void> payloads = replication::Bundle(std::move(copied.payloads));
  if (const auto* frame = std::get_if<CopiedFrame>(&copied.mail)) {
    const bool succeeded = copy->replica.owner() && frame->frame.epoch > copy->replica.epoch();
    if (!succeeded || StepDown(copy, copied.from.node()))
      receiver_.OnFrame(copy, copied.from, *frame, std::move(payloads));
  } else if (auto* state = std::get_if<CopiedState>(&copied.mail)) {
    state->part.payloads = std::move(payloads);
    receiver_.OnSnapshot(copy, copied.from, *state);
    CheckWithin(kLookMs);
  } else {  // frames or a part were thrown away: their payloads did not come
    receiver_.AskForSnapshot(copy, copied.from);
  }
}

void Copies::OnMail(ShardAddress from, const CopyAnswer& answer) {
  LocalCopy* const copy = Find(answer.partition);
  if (copy == nullptr || !copy->replica.owner()) return;
  // A copy in sync has applied more than this log has: this disk was put back to an older state.
  if (answer.complete > copy->replica.end() && answer.answer.epoch <= copy->replica.epoch() &&
      copy->placed.row.Has({from.node(), answer.store})) {
    env_.ports.placement->ReportReverted();
    if (proposer_.Give(copy, from.node())) copy->proposal.given_to = kNoNode;  // it is deposed then
    return;
  }
  sender_.OnAnswer(copy, from.node(), answer);
  if (snapshots_.busy()) [[unlikely]]
    snapshots_.OnAnswer(from.node(), answer);
  CheckWithin(kLookMs);
}

// --- the store ---

session::Lsn Copies::Release() {
  if (deposed_) return journal_.durable();
  // What is synced by now has been there to take before.
  const session::Lsn synced = journal_.store().durable();
  env_.ports.logs->TakeWritten(&written_);
  for (const replication::Written& written : written_)
    AddCommit(written);
  written_.clear();
  if (synced > table_.synced()) OnSynced(synced);
  if (snapshots_.busy()) [[unlikely]]
    snapshots_.OnStore();
  if (!exchange_.idle()) [[unlikely]] {
    for (PayloadExchange::Copied& copied : exchange_.Run(synced))
      Store(std::move(copied));
    if (exchange_.holding()) CheckWithin(kLookMs);  // another shard's request may be in vain
  }
  const session::Lsn durable = commits_.Release([this](const CommitQueue::FrameId& frame) {
    return table_[frame.partition].applied >= frame.sequence;
  });
  if (durable <= journal_.durable()) return journal_.durable();
  env_.ports.logs->SetDurable(durable);
  return durable;
}

void Copies::AddCommit(const replication::Written& written) {
  std::vector<CommitQueue::FrameId> frames;
  frames.reserve(written.frames.size());
  for (const replication::LogFrame& frame : written.frames) {
    sender_.Append(&table_[frame.partition], frame);
    frames.push_back({frame.partition, frame.sequence});
  }
  commits_.Add(written.before, written.last, std::move(frames));
  CheckWithin(kLookMs);  // a copy may not answer
}

void Copies::OnSynced(session::Lsn lsn) {
  const PartitionSet noted = table_.OnSynced(lsn);
  receiver_.AnswerSynced();
  noted.ForEach([this](PartitionId id) {
    proposer_.AskIfNoted(&table_[id]);
    sender_.Feed(&table_[id]);
    table_.Advance(&table_[id]);
  });
  commits_.OnSynced(lsn, [this](const CommitQueue::FrameId& frame) {
    table_[frame.partition].replica.OnSynced(frame.sequence);
    table_.Advance(&table_[frame.partition]);
  });
}

}  // namespace skein::shard::partition
