#include "storage/rocksdb/inspect.h"

#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "absl/strings/str_cat.h"
#include "skein/storage/v1/record.pb.h"
#include "storage/log/frame.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/entries.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/partition_states.h"
#include "storage/rocksdb/prefix_scan.h"
#include "storage/rocksdb/retained_value.h"
#include "storage/rocksdb/session_page.h"

namespace skein::storage {
namespace {

constexpr uint32_t kPageSessions = 1'024;
constexpr uint32_t kPageMessages = 256;
constexpr uint64_t kPageBytes = 4 << 20;

absl::Status DamagedLog(session::PartitionId partition, uint64_t frame, const std::string& why) {
  return absl::DataLossError(
      absl::StrCat("the log of partition ", partition, " is damaged at frame ", frame, ": ", why));
}

}  // namespace

absl::StatusOr<std::unique_ptr<StoreView>> StoreView::Open(const std::string& data_dir) {
  const bool running = StoreInUse(data_dir);
  absl::StatusOr<std::unique_ptr<Database>> database = Database::OpenForInspection(data_dir);
  if (!database.ok()) return database.status();
  std::unique_ptr<StoreView> view(new StoreView(std::move(*database), running));
  view->format_version_ = ReadFormat(data_dir).value_or(Format()).version;
  if (absl::Status status = view->states_->Load(); !status.ok()) return status;
  for (session::PartitionId partition = 0; partition < view->partitions(); ++partition) {
    if (absl::Status status = view->Replay(partition); !status.ok()) return status;
  }
  rocksdb::WriteBatch rows;
  view->states_->Checkpoint(&rows);
  view->database_->db()->Write(rocksdb::WriteOptions(), &rows);
  return view;
}

StoreView::StoreView(std::unique_ptr<Database> database, bool running)
    : database_(std::move(database)),
      running_(running),
      states_(std::make_unique<PartitionStates>(database_.get(), database_->partitions())),
      logs_(database_->partitions()) {}

StoreView::~StoreView() = default;

uint32_t StoreView::partitions() const {
  return database_->partitions();
}

absl::Status StoreView::Replay(session::PartitionId partition) {
  PartitionStates::Position at = states_->applied(partition);
  PartitionSummary& log = logs_[partition];
  log.applied_frame = at.sequence;
  const Key end = LogKey(partition, UINT64_MAX);
  const rocksdb::Slice bound = AsSlice(end);
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &bound;
  const std::unique_ptr<rocksdb::Iterator> each(
      database_->db()->NewIterator(options, database_->family(Family::kLog)));
  each->Seek(AsSlice(LogKey(partition, 0)));
  if (each->Valid()) log.first_frame = ParseLogKey(each->key());
  v1::Frame frame;
  rocksdb::WriteBatch batch;
  for (each->Seek(AsSlice(LogKey(partition, at.sequence + 1))); each->Valid(); each->Next()) {
    ++at.sequence;
    if (each->key() != AsSlice(LogKey(partition, at.sequence)))
      return DamagedLog(partition, at.sequence, "the frame is missing");
    const absl::Status status =
        DecodeFrame(each->value().ToStringView(), at.chain, &frame, &at.chain);
    if (!status.ok()) return DamagedLog(partition, at.sequence, std::string(status.message()));
    states_->Apply(partition, at, frame, &batch);
    database_->db()->Write(rocksdb::WriteOptions(), &batch);
    batch.Clear();
  }
  log.last_frame = at.sequence;
  if (each->status().ok()) return absl::OkStatus();
  return DamagedLog(partition, at.sequence + 1, each->status().ToString());
}

PartitionSummary StoreView::Summarize(session::PartitionId partition) {
  PartitionSummary summary = logs_[partition];
  summary.partition = partition;
  ForEachSession(partition, [&](const session::SessionImage& image) {
    const bool of_client =
        !image.client_id.starts_with('\0');  // docs/internals/formats.md has the others
    summary.sessions += of_client;
    summary.connected += of_client && image.disconnected_at == kNever;
    summary.subscriptions += image.subscriptions.size();
    summary.queued_messages += image.queued_messages;
    summary.queued_bytes += image.queued_bytes;
  });
  return summary;
}

void StoreView::ForEachSession(session::PartitionId partition, const SessionVisit& visit) {
  session::SessionRead request{partition, 0, kPageSessions};
  session::SessionPage page;
  do {
    page = ReadSessionPage(database_.get(), nullptr, request);
    for (const session::SessionImage& image : page.sessions)
      visit(image);
    request.from = page.next;
  } while (!page.end);
}

void StoreView::ForEachEntry(session::PartitionId partition,
                             const std::function<void(const session::StoredEntry&)>& visit) {
  const EntryKind last =
      partition == session::kNodeEntries ? kLastCatalogKind : EntryKind::kScheduled;
  for (std::optional<session::EntryName> next(std::in_place); next;) {
    session::EntryPage page = ReadEntryPage(database_.get(), nullptr, {partition, *next, last});
    for (const session::StoredEntry& entry : page.entries)
      visit(entry);
    next = std::move(page.next);
  }
}

absl::Status StoreView::ForEachQueued(
    const session::SessionKey& key,
    const std::function<void(const session::StoredDelivery&)>& visit) {
  session::QueueRead request{.key = key, .max_messages = kPageMessages, .max_bytes = kPageBytes};
  session::QueuePage page;
  do {
    page = {};
    if (absl::Status status = states_->ReadPage(request, &page); !status.ok()) return status;
    for (const session::StoredDelivery& entry : page.entries)
      visit(entry);
    request.from = page.next;
  } while (!page.end);
  return absl::OkStatus();
}

absl::Status StoreView::ForEachRetained(const std::function<void(const mqtt::Message&)>& visit) {
  PrefixScan each(database_.get(), Family::kRetained, {});
  for (; each.valid(); each.Next()) {
    const mqtt::MessagePtr message = DecodeRetained(each.key(), each.value());
    if (!message) return absl::DataLossError("a retained message is damaged");
    if (!message->payload().empty()) visit(*message);
  }
  if (each.status().ok()) return absl::OkStatus();
  return absl::DataLossError("reading retained messages: " + each.status().ToString());
}

absl::StatusOr<RetainedSummary> StoreView::SummarizeRetained() {
  RetainedSummary summary;
  const absl::Status status = ForEachRetained([&](const mqtt::Message& message) {
    ++summary.messages;
    summary.bytes += message.cost();
  });
  if (!status.ok()) return status;
  return summary;
}

}  // namespace skein::storage
