#include "storage/rocksdb/staged_snapshots.h"

#include <string>
#include <string_view>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/partition_copy.h"
#include "storage/rocksdb/prefix_scan.h"

namespace skein::storage {
namespace {

using replication::StatePart;
using session::PartitionId;

constexpr uint8_t kStagedKind = 'T';
constexpr size_t kStagedKeyBytes = 11;   // kind, partition, number
constexpr size_t kStagedHeadBytes = 17;  // 1 for the last part, sequence, chain hash

Key StagedKey(PartitionId partition, uint64_t number) {
  return Key().AddU8(kStagedKind).AddU16(static_cast<uint16_t>(partition)).AddU64(number);
}

std::string EncodeStagedPart(const StatePart& part) {
  const Key head = Key().AddU8(part.next.empty() ? 1 : 0).AddU64(part.sequence).AddU64(part.chain);
  return std::string(head.view()) + part.bytes;
}

// Returns nullopt if the value is damaged.
std::optional<StatePart> DecodeStagedPart(PartitionId partition, std::string_view value) {
  if (value.size() < kStagedHeadBytes) return std::nullopt;
  StatePart part;
  part.partition = partition;
  if (value.front() == 0) part.next = "+";
  part.sequence = BigEndianOf(value.substr(1, 8));
  part.chain = BigEndianOf(value.substr(9, 8));
  part.bytes = value.substr(kStagedHeadBytes);
  return part;
}

}  // namespace

absl::Status StagedSnapshots::Recover(Database* database) {
  StagedSnapshots staged(database);
  if (absl::Status status = staged.Load(); !status.ok()) return status;
  rocksdb::WriteOptions options;
  options.sync = true;
  while (!staged.coming_.empty() || staged.installing()) {
    rocksdb::WriteBatch batch;
    if (staged.installing()) {
      staged.InstallSome(&batch);
    } else {
      staged.Delete(staged.coming_.begin()->first, &staged.coming_, &batch);
    }
    const rocksdb::Status status = database->db()->Write(options, &batch);
    if (!status.ok()) return absl::UnavailableError("installing a snapshot: " + status.ToString());
  }
  return absl::OkStatus();
}

absl::Status StagedSnapshots::Load() {
  PrefixScan each(&database_, Family::kDefault, Key().AddU8(kStagedKind).view());
  for (; each.valid(); each.Next()) {
    if (each.key().size() != kStagedKeyBytes || each.value().size() < kStagedHeadBytes)
      return absl::DataLossError("a part of a snapshot is damaged");
    const auto partition = static_cast<PartitionId>(BigEndianOf(each.key().substr(1, 2)));
    coming_[partition].parts.push_back(BigEndianOf(each.key().substr(3)));
    if (each.value().front() != 0) whole_.insert(coming_.extract(partition));
  }
  if (each.status().ok()) return absl::OkStatus();
  return absl::DataLossError("reading the parts of snapshots: " + each.status().ToString());
}

void StagedSnapshots::Add(const StatePart& part, rocksdb::WriteBatch* batch) {
  if (part.first) Delete(part.partition, &coming_, batch);
  Snapshot& snapshot = coming_[part.partition];
  snapshot.parts.push_back(++last_number_);
  if (part.payloads != nullptr) snapshot.payloads.push_back(part.payloads);
  batch->Put(database_.family(Family::kDefault), AsSlice(StagedKey(part.partition, last_number_)),
             EncodeStagedPart(part));
  if (!part.next.empty()) return;
  Delete(part.partition, &whole_, batch);
  whole_.insert(coming_.extract(part.partition));
  DeletePartition(&database_, part.partition, batch);
}

void StagedSnapshots::Drop(PartitionId partition, rocksdb::WriteBatch* batch) {
  Delete(partition, &coming_, batch);
  Delete(partition, &whole_, batch);
}

void StagedSnapshots::Delete(PartitionId partition, Snapshots* from, rocksdb::WriteBatch* batch) {
  const auto found = from->extract(partition);
  if (found.empty()) return;
  for (const uint64_t number : found.mapped().parts)
    batch->Delete(database_.family(Family::kDefault), AsSlice(StagedKey(partition, number)));
}

std::optional<StagedSnapshots::Installed> StagedSnapshots::InstallSome(rocksdb::WriteBatch* batch) {
  const PartitionId partition = whole_.begin()->first;
  Snapshot& snapshot = whole_.begin()->second;
  rocksdb::ColumnFamilyHandle* const family = database_.family(Family::kDefault);
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  std::string value;
  for (; !snapshot.parts.empty(); snapshot.parts.pop_front()) {
    if (batch->GetDataSize() >= kInstallBytes) return std::nullopt;
    const Key key = StagedKey(partition, snapshot.parts.front());
    database_.CheckRead(database_.db()->Get(options, family, AsSlice(key), &value),
                        "installing a snapshot");
    const std::optional<StatePart> part = DecodeStagedPart(partition, value);
    database_.CheckRow(part.has_value(), "a part of a snapshot");
    if (part) WriteStatePart(&database_, *part, batch);
    batch->Delete(family, AsSlice(key));
  }
  Installed installed{partition, std::move(snapshot.payloads)};
  whole_.erase(partition);
  return installed;
}

}  // namespace skein::storage
