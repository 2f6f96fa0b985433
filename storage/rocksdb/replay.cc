#include "storage/rocksdb/replay.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <fstream>
#include <memory>

#include <google/protobuf/arena.h>
#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "absl/strings/str_cat.h"
#include "broker/base/status.h"
#include "skein/storage/v1/record.pb.h"
#include "storage/log/frame.h"
#include "storage/rocksdb/checkpointer.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/fatal.h"
#include "storage/rocksdb/kept_note.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/partition_states.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/shared_logs.h"

namespace skein::storage {
namespace {

absl::Status Damaged(session::PartitionId partition, uint64_t sequence, absl::string_view why) {
  return absl::DataLossError(absl::StrCat("the log of partition ", partition,
                                          " is damaged at frame ", sequence, ": ", why,
                                          DamageAdvice("dropped-log-*.bin")));
}

rocksdb::ReadOptions UpTo(const rocksdb::Slice* bound) {
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = bound;
  options.readahead_size = size_t{1} << 20;
  return options;
}

void PutNumber(uint64_t value, size_t width, std::ofstream* out) {
  for (size_t i = 0; i < width; ++i)
    out->put(static_cast<char>(value >> (8 * i) & 0xFF));
}

// Of a file or a folder.
bool Sync(const std::filesystem::path& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  const bool synced = fsync(fd) == 0;
  close(fd);
  return synced;
}

class Replay {
 public:
  Replay(Database* database, PartitionStates* states, Checkpointer* checkpointer,
         SharedLogs* shared, const ReplayOptions& options)
      : database_(database),
        states_(states),
        checkpointer_(checkpointer),
        shared_(shared),
        options_(options) {}

  absl::Status Partition(session::PartitionId partition) {
    // No damage of the log: dropping frames would not mend it.
    const absl::StatusOr<replication::Kept> kept = ReadKept(database_, partition);
    if (!kept.ok() && !absl::IsNotFound(kept.status())) {
      return absl::DataLossError(
          absl::StrCat(kept.status().message(), ReadAdvice(kept.status().ToString())));
    }
    const absl::Status status = ApplyAll(partition, kept);
    if (!absl::IsDataLoss(status) || options_.repair_to.empty()) return status;
    RETURN_IF_ERROR(Drop(partition, states_->applied(partition).sequence + 1, status));
    return ApplyAll(partition, kept);
  }

  const ReplayReport& report() const { return report_; }

 private:
  // All of a log that nobody else has; of another one what is known to be complete.
  absl::Status ApplyAll(session::PartitionId partition,
                        const absl::StatusOr<replication::Kept>& kept) {
    replication::FoundLog found;
    if (kept.ok()) found.kept = *kept;
    uint64_t complete = options_.shared ? 0 : kAllComplete;
    PartitionStates::Position at = states_->applied(partition);
    std::deque<replication::LogFrame> waiting;
    const Key begin = LogKey(partition, at.sequence + 1);
    const Key end = LogKey(partition, UINT64_MAX);
    const rocksdb::Slice bound = AsSlice(end);
    const std::unique_ptr<rocksdb::Iterator> each(
        database_->db()->NewIterator(UpTo(&bound), database_->family(Family::kLog)));
    for (each->Seek(AsSlice(begin)); each->Valid(); each->Next()) {
      const uint64_t before = at.chain;
      ++at.sequence;
      if (each->key() != AsSlice(LogKey(partition, at.sequence)))
        return Damaged(partition, at.sequence, "the frame is missing");
      FrameView view;
      const absl::Status status = OpenFrame(each->value().ToStringView(), before, &view);
      if (!status.ok()) return Damaged(partition, at.sequence, status.message());
      at.chain = view.chain;
      waiting.push_back({partition, at.sequence, at.chain, before,
                         std::make_shared<const std::string>(each->value().ToString())});
      // One without copies, from before there were any.
      complete = std::max(complete, view.complete == kAllComplete ? at.sequence : view.complete);
      for (; !waiting.empty() && waiting.front().sequence <= complete; waiting.pop_front()) {
        RETURN_IF_ERROR(Apply(waiting.front()));
      }
    }
    if (!each->status().ok()) return Damaged(partition, at.sequence + 1, each->status().ToString());
    const PartitionStates::Position applied = states_->applied(partition);
    found.end = {applied.sequence, applied.chain, {}};
    for (replication::LogFrame& frame : waiting) {
      found.end.tail.push_back(frame.chain);
      frame.payloads = replication::Bundle(states_->payloads()->HoldAllOf(*frame.bytes));
      found.tail.push_back(std::move(frame));
    }
    shared_->SetFound(std::move(found), partition);
    return absl::OkStatus();
  }

  absl::Status Apply(const replication::LogFrame& next) {
    google::protobuf::Arena arena;
    auto* frame = google::protobuf::Arena::CreateMessage<v1::Frame>(&arena);
    const std::string_view records = ReopenFrame(*next.bytes).serialized;
    if (!frame->ParseFromArray(records.data(), static_cast<int>(records.size())))
      return Damaged(next.partition, next.sequence, "the frame's records cannot be read");
    states_->Apply(next.partition, {next.sequence, next.chain}, *frame, &batch_);
    ++report_.frames;
    report_.bytes += next.bytes->size();
    checkpointer_->Applied(next.partition, next.sequence, next.bytes->size());
    checkpointer_->Write(&batch_);
    if (checkpointer_->due()) checkpointer_->Run();
    return absl::OkStatus();
  }

  // Moves the frames from this one on to a file.
  absl::Status Drop(session::PartitionId partition, uint64_t from, const absl::Status& why) {
    const std::filesystem::path path = std::filesystem::path(options_.repair_to) /
                                       absl::StrCat("dropped-log-", partition, "-", from, ".bin");
    std::ofstream out(path, std::ios::binary | std::ios::app);
    const Key begin = LogKey(partition, from);
    const Key end = LogKey(partition, UINT64_MAX);
    const rocksdb::Slice bound = AsSlice(end);
    const std::unique_ptr<rocksdb::Iterator> each(
        database_->db()->NewIterator(UpTo(&bound), database_->family(Family::kLog)));
    uint64_t frames = 0;
    for (each->Seek(AsSlice(begin)); each->Valid(); each->Next(), ++frames) {
      PutNumber(ParseLogKey(each->key()), 8, &out);
      PutNumber(each->value().size(), 4, &out);
      out.write(each->value().data(), static_cast<std::streamsize>(each->value().size()));
    }
    out.close();
    // Nothing is deleted that is not safe in the file.
    if (!each->status().ok()) return absl::UnavailableError(each->status().ToString());
    if (out.fail() || !Sync(path) || !Sync(options_.repair_to))
      return absl::UnavailableError("cannot write " + path.string());
    rocksdb::WriteOptions sync;
    sync.sync = true;
    const rocksdb::Status status = database_->db()->DeleteRange(
        sync, database_->family(Family::kLog), AsSlice(begin), AsSlice(end));
    if (!status.ok()) return absl::UnavailableError(status.ToString());
    if (options_.logger != nullptr) {
      options_.logger->Log(LogLevel::kWarn, "store.log_dropped",
                           {{"partition", partition},
                            {"from_frame", from},
                            {"frames", frames},
                            {"saved_to", path.string()},
                            {"why", why.ToString()}});
    }
    return absl::OkStatus();
  }

  Database* const database_;
  PartitionStates* const states_;
  Checkpointer* const checkpointer_;
  SharedLogs* const shared_;
  const ReplayOptions& options_;
  rocksdb::WriteBatch batch_;
  ReplayReport report_;
};

}  // namespace

absl::StatusOr<ReplayReport> ReplayLogs(Database* database, PartitionStates* states,
                                        Checkpointer* checkpointer, SharedLogs* shared,
                                        const ReplayOptions& options) {
  Replay replay(database, states, checkpointer, shared, options);
  for (session::PartitionId partition = 0; partition < database->partitions(); ++partition) {
    RETURN_IF_ERROR(replay.Partition(partition));
  }
  return replay.report();
}

}  // namespace skein::storage
