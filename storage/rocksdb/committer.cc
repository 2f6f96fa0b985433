#include "storage/rocksdb/committer.h"

#include <pthread.h>

#include <variant>

#include <rocksdb/db.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/snapshot.h>

#include "storage/log/frame.h"
#include "storage/rocksdb/backup.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/disk_space.h"
#include "storage/rocksdb/entries.h"
#include "storage/rocksdb/kept_note.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/partition_copy.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/retained_store.h"
#include "storage/rocksdb/shard_link.h"
#include "storage/rocksdb/shared_logs.h"
#include "storage/rocksdb/state_reader.h"
#include "storage/rocksdb/store_stats.h"

namespace skein::storage {
namespace {

constexpr size_t kSweepSteps = 256;   // after each write of state, and at a time when idle
constexpr int kQuietSeconds = 10;     // without a commit
constexpr uint64_t kFreeSeconds = 5;  // between looks for payloads that nothing holds
// A batch keeps its memory when it is cleared.
constexpr size_t kKeptLogBatch = size_t{8} << 20;
// What follows from several commits is written together, the more the cheaper, unless a page waits
// for it. In bytes of the log.
constexpr size_t kMaxStateBatch = size_t{2} << 20;
// A fast writer fills much of the disk in a second, so free space is also checked after these.
constexpr size_t kDiskCheckBytes = size_t{64} << 10;
constexpr std::chrono::milliseconds kStateLinger(50);  // for another commit
// Records of a shard that count as durable before they are written (Durability::kMemory);
// publishers of more wait for their acknowledgements.
constexpr uint64_t kMaxAhead = 65'536;

uint64_t MicrosSince(std::chrono::steady_clock::time_point before) {
  const auto took = std::chrono::steady_clock::now() - before;
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(took).count());
}

}  // namespace

Committer::Committer(const Parts& parts, Durability durability)
    : parts_(parts),
      durability_(durability),
      staging_(static_cast<ShardId>(parts.links->size())),
      builder_(parts.database->partitions()),
      handed_out_(parts.links->size()),
      staged_(parts.database),
      scrubber_(parts.database, parts.checkpointer),
      applied_(parts.links->size()) {}

Committer::~Committer() {
  Stop();
}

void Committer::Start() {
  parts_.checkpointer->BeginDeletingPayloads();
  for (session::PartitionId each = 0; each < parts_.database->partitions(); ++each) {
    written_.push_back(parts_.shared->end(each));
    builder_.SetNext(each, written_.back().sequence + 1);
  }
  thread_ = std::thread([this] { Run(); });
}

void Committer::Stop() {
  if (!thread_.joinable()) return;
  stop_.store(true);
  signal_.Raise();
  thread_.join();
}

void Committer::HandedOver(ShardId shard, session::Lsn last) {
  // Nothing is promised but that a clean stop keeps it; yet what waits in memory has a bound.
  if (durability_ == Durability::kMemory && last - staging_.taken(shard) < kMaxAhead &&
      !parts_.backups->asked())
    (*parts_.links)[shard]->set_durable(last);
  signal_.Raise();
}

void Committer::Run() {
  pthread_setname_np(pthread_self(), "committer");
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);  // else it counts each comparison of keys
  bool more = false;                                    // housekeeping
  while (true) {
    const bool stopping = stop_.load();  // what was handed over before is taken below
    NoteBusy();
    if (staged_.installing()) [[unlikely]] {
      InstallSome();
      more = true;
    }
    if (CommitOnce()) {
      if (!StateIsDue()) continue;
    } else if (stopping) {
      break;
    } else if (!more && !(state_waits_ && StateIsDue())) {
      parts_.stats->committing_since.Set(0);
      const bool raised = signal_.Wait(state_waits_ ? kStateLinger : std::chrono::seconds(1));
      if (raised && state_waits_) continue;
      NoteBusy();
    }
    WriteState();
    more = Housekeep();
    if (parts_.backups->asked()) PauseForBackup();
  }
  WriteState();
  parts_.checkpointer->RunAndWait();
  backup_ = {};
}

void Committer::PauseForBackup() {
  CommitOnce();  // with Durability::kMemory, these records were acknowledged already
  parts_.backups->Serve([this] { FlushUnlogged(); });
  parts_.stats->committing_since.Set(0);  // the wait for other nodes says nothing of this disk
  backup_ = parts_.backups->AwaitResume();
}

void Committer::FlushUnlogged() {
  if (durability_ != Durability::kMemory) return;
  WriteState();
  parts_.checkpointer->RunAndWait();
}

void Committer::NoteBusy() {
  parts_.stats->committing_since.Set(
      std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now().time_since_epoch())
          .count());
}

bool Committer::CommitOnce() {
  if (!staging_.Take(&taken_)) return false;
  const Clock::time_point before = Clock::now();
  Build();
  BuildBatch();
  HandOut();
  if (log_batch_.Count() > 0) WriteLog();
  if (!replaced_.empty()) LoadReplaced();
  PublishDurable();
  parts_.stats->commit.Observe(MicrosSince(before));
  if (records_ > 0) parts_.stats->batch_records.Observe(records_);
  ApplyFrames();
  Release();
  return true;
}

// Frames and retained changes out of the records.
void Committer::Build() {
  records_ = 0;
  for (const StagedBatch& batch : taken_) {
    for (const StagedRecord& staged : batch.records) {
      if (std::holds_alternative<Cancelled>(staged.body)) continue;
      ++records_;
      if (const auto* change = std::get_if<RetainedChange>(&staged.body)) {
        parts_.retained->Collect(change->message->topic(), &log_batch_);
      } else if (const auto* other = std::get_if<std::unique_ptr<LogChange>>(&staged.body)) {
        std::visit([this](const auto& each) { Take(each); }, **other);
      } else if (staged.key.partition == session::kNodeEntries) [[unlikely]] {
        const v1::Record& record = *std::get<EncodedRecord>(staged.body);
        ApplyEntryRecord(parts_.database, kNoPartition, record, &log_batch_);
        scrubber_.OnNodeRecord(record, &log_batch_);
      } else {
        builder_.Add(staged, StorePayloadOf(staged));
      }
    }
  }
}

replication::PayloadHold Committer::StorePayloadOf(const StagedRecord& staged) {
  const auto* const enqueued = std::get_if<StagedEnqueued>(&staged.body);
  if (enqueued == nullptr || !enqueued->message->has_large_payload()) return nullptr;
  return StorePayload(enqueued->message->large_payload());
}

replication::PayloadHold Committer::StorePayload(const LargePayloadPtr& payload) {
  PayloadStore& payloads = *parts_.states->payloads();
  replication::PayloadHold hold = payloads.Hold(payload->id());
  const uint64_t bytes = payloads.Put(hold, payload, &log_batch_);
  payload_awaited_ |= bytes > 0 && hold->asked_at != 0;
  parts_.checkpointer->Stored(bytes);
  StoreStats::Add(&parts_.stats->bytes_written, bytes);
  return hold;
}

void Committer::Take(const LargePayloadPtr& payload) {
  StorePayload(payload);
}

void Committer::Take(const KeptNote& note) {
  WriteKept(parts_.database, note.partition, note.kept, &log_batch_);
}

// Of another node's log.
void Committer::Take(const replication::LogFrame& frame) {
  PartitionStates::Position& at = written_[frame.partition];
  rocksdb::ColumnFamilyHandle* const family = parts_.database->family(Family::kLog);
  if (frame.sequence <= at.sequence) {
    parts_.shared->Cut(frame.partition, frame.sequence);
    log_batch_.DeleteRange(family, AsSlice(LogKey(frame.partition, frame.sequence)),
                           AsSlice(LogKey(frame.partition, at.sequence + 1)));
  }
  at = {frame.sequence, frame.chain};
  builder_.SetNext(frame.partition, frame.sequence + 1);
  log_batch_.Put(family, AsSlice(LogKey(frame.partition, frame.sequence)), AsSlice(*frame.bytes));
  parts_.shared->Add(frame);
}

void Committer::Take(const replication::StatePart& part) {
  if (part.set_aside) SetAside(part.partition);
  if (part.replaces()) {
    WriteStateBatch();  // or it would come behind what replaces it
    parts_.states->Forget(part.partition);
    parts_.shared->Cut(part.partition, 0);
    parts_.shared->SetInstalling(part.partition, part.staged);
    parts_.checkpointer->Reset(part.partition, 0);
    learned_.erase(part.partition);
  }
  if (part.staged) {
    staged_.Add(part, &log_batch_);
    if (!part.replaces()) return;
  } else {
    if (part.first) staged_.Drop(part.partition, &log_batch_);
    WriteStatePart(parts_.database, part, &log_batch_);
    if (part.payloads != nullptr) learned_[part.partition].push_back(part.payloads);
    if (part.next.empty()) replaced_.push_back(part.partition);
  }
  written_[part.partition] = {part.sequence, part.chain};
  builder_.SetNext(part.partition, part.sequence + 1);
}

// One folder serves all partitions that have not changed since it was made.
void Committer::SetAside(session::PartitionId partition) {
  if (!set_aside_.empty() && set_aside_[partition] == written_[partition]) return;
  const absl::StatusOr<std::string> path = parts_.backups->SetAside([this] { NoteBusy(); });
  if (!path.ok()) parts_.database->Fail("setting a newer copy aside", path.status().ToString());
  set_aside_ = written_;
  if (parts_.logger != nullptr)
    parts_.logger->Log(LogLevel::kError, "store.set_aside", {{"saved_to", *path}});
}

void Committer::InstallSome() {
  const std::optional<StagedSnapshots::Installed> installed = staged_.InstallSome(&log_batch_);
  records_ = 0;
  WriteLog();
  if (!installed) return;
  replaced_.push_back(installed->partition);
  LoadReplaced();
  parts_.shared->SetInstalling(installed->partition, false);
}

void Committer::LoadReplaced() {
  for (const session::PartitionId partition : replaced_) {
    const absl::Status status = parts_.states->Reload(partition);
    if (!status.ok()) parts_.database->Fail("reading a copy", status.ToString());
    parts_.checkpointer->Reset(partition, parts_.states->applied(partition).sequence);
    learned_.erase(partition);
  }
  replaced_.clear();
}

void Committer::BuildBatch() {
  uint64_t bytes = 0;
  for (const FrameBuilder::Entry& entry : builder_.frames()) {
    const session::PartitionId partition = entry.partition;
    PartitionStates::Position& at = written_[partition];
    const uint64_t before = at.chain;
    const uint64_t complete = parts_.shared->complete(partition);
    at = {entry.sequence, EncodeFrame(*entry.frame, at.chain, complete, &value_)};
    log_batch_.Put(parts_.database->family(Family::kLog),
                   AsSlice(LogKey(partition, entry.sequence)), value_);
    bytes += value_.size();
    if (complete == kAllComplete) {
      frames_.push_back({at, value_.size()});
      continue;
    }
    frames_.push_back({at, 0});
    std::vector<replication::LogFrame>& out = handed_out_[partition % handed_out_.size()].frames;
    out.push_back({partition, at.sequence, at.chain, before,
                   std::make_shared<const std::string>(std::move(value_)),
                   replication::Bundle(entry.payloads)});
    parts_.shared->Add(out.back());
  }
  StoreStats::Add(&parts_.stats->bytes_written, bytes);
}

void Committer::HandOut() {
  for (size_t shard = 0; shard < handed_out_.size(); ++shard) {
    if (handed_out_[shard].frames.empty()) continue;
    handed_out_[shard].before = taken_[shard].first - 1;
    handed_out_[shard].last = taken_[shard].next() - 1;
    (*parts_.links)[shard]->written.Put(std::exchange(handed_out_[shard], {}));
    (*parts_.links)[shard]->Wake();
  }
}

void Committer::WriteLog() {
  rocksdb::WriteOptions options;
  options.sync = durability_ == Durability::kFsync;
  options.disableWAL = durability_ == Durability::kMemory;
  const Clock::time_point before = Clock::now();
  const rocksdb::Status status = parts_.database->WriteLog(options, &log_batch_);
  if (!status.ok()) parts_.database->Fail("writing the log", status.ToString());
  NoteBusy();
  if (options.sync) {
    StoreStats::Add(&parts_.stats->fsyncs, 1);
    parts_.stats->fsync.Observe(MicrosSince(before));
  }
  const size_t checks = logged_bytes_ / kDiskCheckBytes;
  logged_bytes_ += log_batch_.GetDataSize();
  if (checks != logged_bytes_ / kDiskCheckBytes) parts_.database->disk()->Check();
  if (log_batch_.GetDataSize() > kKeptLogBatch) log_batch_ = rocksdb::WriteBatch();
  log_batch_.Clear();
  parts_.retained->Written();
  StoreStats::Add(&parts_.stats->commits, 1);
  StoreStats::Add(&parts_.stats->records_written, records_);
}

void Committer::PublishDurable() {
  for (size_t shard = 0; shard < taken_.size(); ++shard) {
    ShardLink& link = *(*parts_.links)[shard];
    if (!taken_[shard].records.empty()) link.set_durable(taken_[shard].next() - 1);
    if (!taken_[shard].records.empty() || payload_awaited_) link.Wake();
  }
  payload_awaited_ = false;
}

void Committer::ApplyFrames() {
  for (size_t i = 0; i < frames_.size(); ++i) {
    const FrameBuilder::Entry& entry = builder_.frames()[i];
    const WrittenFrame& written = frames_[i];
    if (written.bytes == 0) continue;
    parts_.states->Apply(entry.partition, written.at, *entry.frame, &state_batch_);
    parts_.checkpointer->Applied(entry.partition, written.at.sequence, written.bytes);
  }
  for (size_t shard = 0; shard < taken_.size(); ++shard) {
    if (!taken_[shard].records.empty() && !(*parts_.links)[shard]->shared())
      applied_[shard] = taken_[shard].next() - 1;
  }
  state_waits_ = true;  // also if nothing follows: who asks for a page waits for applied_
}

// What shards have said to be complete since.
void Committer::ApplyComplete() {
  // First: what they had said before that is applied below.
  for (size_t shard = 0; shard < applied_.size(); ++shard) {
    if ((*parts_.links)[shard]->shared()) applied_[shard] = (*parts_.links)[shard]->complete();
  }
  parts_.shared->Apply(parts_.states, parts_.checkpointer, &state_batch_);
}

void Committer::Release() {
  builder_.Reset();
  frames_.clear();
  for (StagedBatch& batch : taken_)
    batch.records.clear();
}

bool Committer::StateIsDue() const {
  return logged_bytes_ >= kMaxStateBatch || parts_.reader->waiting() || parts_.backups->asked() ||
         Clock::now() >= next_second_;
}

// Writes what follows from the frames that were applied, and tells the reader.
void Committer::WriteState() {
  // Whoever asks from now on may mean what is not applied yet.
  const bool wants_snapshot = parts_.reader->NoteWanted();
  ApplyComplete();
  WriteStateBatch();
  if (std::exchange(logged_bytes_, 0) > 0) parts_.database->disk()->Check();
  state_waits_ = false;
  for (size_t shard = 0; shard < applied_.size(); ++shard)
    (*parts_.links)[shard]->set_applied(applied_[shard]);
  TellReader(wants_snapshot);
}

void Committer::WriteStateBatch() {
  const rocksdb::Status status = parts_.states->Condense(state_batch_, &sorted_batch_);
  if (!status.ok()) parts_.database->Fail("sorting a batch", status.ToString());
  state_batch_.Clear();
  parts_.checkpointer->Write(&sorted_batch_);
}

// Sessions are read from the database alone, so the rows in memory are written for who asks.
void Committer::TellReader(bool wants_snapshot) {
  StateReader::Snapshot snapshot;
  if (wants_snapshot) {
    parts_.checkpointer->WriteRows();
    snapshot = std::make_shared<rocksdb::ManagedSnapshot>(parts_.database->db());
  }
  parts_.reader->Applied(snapshot);
}

// True: there is more to do.
bool Committer::Housekeep() {
  if (const Clock::time_point now = Clock::now(); now >= next_second_) {
    next_second_ = now + std::chrono::seconds(1);
    EverySecond();
  }
  sweeping_ = parts_.states->Sweep(kSweepSteps, &state_batch_);
  parts_.checkpointer->Write(&state_batch_);
  if (parts_.checkpointer->due()) parts_.checkpointer->Run();
  return sweeping_;
}

void Committer::EverySecond() {
  parts_.retained->CollectExpired(RocksRetainedStore::kExpiredASecond, &log_batch_);
  scrubber_.Tick(sweeping_, &log_batch_);
  records_ = 0;
  if (log_batch_.Count() > 0) WriteLog();
  // A node that has become quiet makes its checkpoint: garbage goes, and a start replays nothing.
  const uint64_t commits = parts_.stats->commits.load(std::memory_order_relaxed);
  quiet_seconds_ = commits == commits_seen_ ? quiet_seconds_ + 1 : 0;
  commits_seen_ = commits;
  const bool due = quiet_seconds_ > 0 && quiet_seconds_ % kQuietSeconds == 0;
  if (due && parts_.checkpointer->dirty()) parts_.checkpointer->Run();
  FreePayloads();
  parts_.database->disk()->Check();
  if (!parts_.database->disk()->full()) return;
  // Only a checkpoint gives back what left the queues, and only a compaction what left the files.
  if (parts_.checkpointer->dirty()) {
    parts_.checkpointer->Run();
  } else {
    parts_.database->Compact();
  }
}

void Committer::FreePayloads() {
  parts_.database->payload_cache()->Age();
  if (++seconds_ % kFreeSeconds != 0) return;
  PayloadStore& payloads = *parts_.states->payloads();
  if (payloads.AnyUnheld()) parts_.checkpointer->Run();
  if (!parts_.database->compacting() && payloads.TakeCompactionDue())
    parts_.database->CompactPayloads();
}

}  // namespace skein::storage
