#include "storage/rocksdb/verify.h"

#include <filesystem>
#include <memory>

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>

#include "absl/strings/str_cat.h"
#include "broker/routing/retained_scan.h"
#include "storage/rocksdb/data_dir.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/entries.h"
#include "storage/rocksdb/inspect.h"
#include "storage/rocksdb/prefix_scan.h"
#include "storage/rocksdb/retained_value.h"
#include "storage/rocksdb/verify_partition.h"
#include "storage/rocksdb/wal_check.h"
#include "storage/rocksdb/watched_fs.h"

namespace skein::storage {
namespace {

void VerifyWal(const std::string& data_dir, VerifyReport* report) {
  const absl::StatusOr<WalReport> wal =
      CheckWal(rocksdb::FileSystem::Default().get(), data_dir + "/db", data_dir, /*repair=*/false,
               /*dry_run=*/true);
  if (!wal.ok()) return report->Problem(std::string(wal.status().message()));
  if (wal->dropped_bytes == 0) return;
  report->notes.push_back(absl::StrCat(
      "the tail of ", wal->file, " is torn: the last ", wal->dropped_bytes,
      " bytes are no whole record, and the next start cuts them off. A crash leaves that of a "
      "write that was never acknowledged; several wrong bytes in the last record look the same"));
}

// Every block, also those that no scan needs: filters, and what was deleted.
void VerifyTable(const std::string& path, bool running, VerifyReport* report) {
  ReadsUnderWay reads;
  const std::unique_ptr<rocksdb::Env> env =
      rocksdb::NewCompositeEnv(MakeWatchedFileSystem(rocksdb::FileSystem::Default(), &reads));
  rocksdb::Options options;
  options.env = env.get();
  const rocksdb::Status status =
      rocksdb::VerifySstFileChecksum(options, rocksdb::EnvOptions(), path);
  // A running node may have compacted it meanwhile.
  if (status.ok() || (running && !env->FileExists(path).ok())) return;
  report->Problem(absl::StrCat("reading the table ", path, ": ", status.ToString()));
}

void VerifyLiveTables(Database* database, bool running, VerifyReport* report) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  database->db()->GetLiveFilesMetaData(&tables);
  for (const rocksdb::LiveFileMetaData& table : tables)
    VerifyTable(table.directory + "/" + table.relative_filename, running, report);
}

// RocksDB does not always name the table that keeps it from opening the database.
void VerifyTablesIn(const std::string& folder, bool running, VerifyReport* report) {
  std::error_code error;
  for (const auto& file : std::filesystem::directory_iterator(folder, error)) {
    if (file.path().extension() == ".sst") VerifyTable(file.path().string(), running, report);
  }
}

void VerifyRetained(Database* database, VerifyReport* report) {
  PrefixScan each(database, Family::kRetained, {});
  for (; each.valid(); each.Next()) {
    const std::string_view key = each.key();
    const mqtt::MessagePtr message = DecodeRetained(key, each.value());
    if (!message || !message->payload().empty()) ++report->retained;  // else it is a tombstone
    if (message) continue;
    report->Problem(absl::StrCat("the retained message of topic '", routing::DecodeRetainedKey(key),
                                 "' is damaged"));
  }
  if (!each.status().ok())
    report->Problem("reading retained messages: " + each.status().ToString());
}

// The node's own table. Its head comes first, and is absent while it is being replaced.
void VerifyCatalog(Database* database, VerifyReport* report) {
  std::optional<uint64_t> revision;
  bool any = false;
  PrefixScan each(database, Family::kState, StateKey(kNoPartition, StateKind::kEntry).view());
  for (; each.valid(); each.Next()) {
    ++report->entries;
    const std::optional<session::StoredEntry> entry = DecodeEntry(each.key(), each.value());
    if (!entry) {
      report->Problem("an entry of the catalog is damaged");
    } else if (entry->name.kind == EntryKind::kCatalogHead) {
      revision = entry->revision;
    } else if (IsCatalogKind(entry->name.kind)) {
      any = true;
      if (entry->created > entry->revision || entry->revision > revision.value_or(UINT64_MAX)) {
        report->Problem(
            absl::StrCat("an entry of the catalog has the impossible revision ", entry->revision));
      }
    }
  }
  if (!each.status().ok()) report->Problem("reading the catalog: " + each.status().ToString());
  if (any && !revision)
    report->notes.emplace_back("the catalog was being replaced; the next start repeats that");
}

// Partitions beyond the number in FORMAT would not be checked.
void VerifyPartitionCount(Database* database, VerifyReport* report) {
  const PrefixScan each(database, Family::kState, {}, nullptr,
                        PartitionKey(database->partitions()).view());
  if (!each.valid() || each.key().starts_with(PartitionKey(kNoPartition).view())) return;
  report->Problem(absl::StrCat("FORMAT names ", database->partitions(),
                               " partitions, but the database has more"));
}

// A backup, like a store after a crash, has its last commits only as frames.
void CountAfterReplay(const std::string& data_dir, VerifyReport* report) {
  const absl::StatusOr<std::unique_ptr<StoreView>> view = StoreView::Open(data_dir);
  if (!view.ok()) return report->Problem(std::string(view.status().message()));
  report->sessions = report->subscriptions = report->queue_entries = 0;
  for (session::PartitionId partition = 0; partition < (*view)->partitions(); ++partition) {
    const PartitionSummary summary = (*view)->Summarize(partition);
    report->sessions += summary.sessions;
    report->subscriptions += summary.subscriptions;
    report->queue_entries += summary.queued_messages;
  }
}

VerifyReport VerifyOnce(const std::string& data_dir) {
  VerifyReport report;
  if (const absl::StatusOr<Format> format = ReadFormat(data_dir); !format.ok()) {
    report.Problem(std::string(format.status().message()));
    return report;
  }
  // The end of the log of a running node is being written.
  const bool running = StoreInUse(data_dir);
  if (!running) VerifyWal(data_dir, &report);
  absl::StatusOr<std::unique_ptr<Database>> database = Database::OpenForInspection(data_dir);
  if (!database.ok()) {
    report.Problem(std::string(database.status().message()));
    VerifyTablesIn(data_dir + "/db", running, &report);
    return report;
  }
  if ((*database)->partitions() == 0)
    report.Problem(data_dir + "/FORMAT has no number of partitions");
  VerifyPartitionCount(database->get(), &report);
  VerifyLiveTables(database->get(), running, &report);
  PayloadVerifier payloads(database->get(), &report);
  for (session::PartitionId partition = 0; partition < (*database)->partitions(); ++partition)
    PartitionVerifier(database->get(), partition, &payloads, &report).Run();
  payloads.Run();
  VerifyRetained(database->get(), &report);
  VerifyCatalog(database->get(), &report);
  database->reset();
  if (!running && report.frames > 0 && report.problem_count == 0)
    CountAfterReplay(data_dir, &report);
  return report;
}

}  // namespace

VerifyReport VerifyTables(const std::string& data_dir) {
  VerifyReport report;
  VerifyTablesIn(data_dir + "/db", /*running=*/false, &report);
  VerifyWal(data_dir, &report);
  return report;
}

VerifyReport VerifyStore(const std::string& data_dir) {
  const bool running = StoreInUse(data_dir);
  VerifyReport report = VerifyOnce(data_dir);
  // Files of a running node may go while they are looked for; damage is still there the next time.
  for (int again = 0; again < 2 && running && report.problem_count > 0; ++again)
    report = VerifyOnce(data_dir);
  return report;
}

}  // namespace skein::storage
