#include "storage/rocksdb/partition_copy.h"

#include <array>
#include <cstring>
#include <memory>
#include <optional>
#include <string_view>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "absl/container/flat_hash_set.h"
#include "skein/storage/v1/state.pb.h"
#include "storage/log/frame.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/payload_uses.h"
#include "storage/rocksdb/prefix_scan.h"

namespace skein::storage {
namespace {

constexpr std::array kStateFamilies = {Family::kState, Family::kQueue, Family::kBodies};

void PutText(std::string_view text, std::string* out) {
  const auto size = static_cast<uint32_t>(text.size());
  out->append(reinterpret_cast<const char*>(&size), sizeof size);
  out->append(text);
}

bool TakeText(std::string_view* in, std::string_view* text) {
  uint32_t size = 0;
  if (in->size() < sizeof size) return false;
  std::memcpy(&size, in->data(), sizeof size);
  in->remove_prefix(sizeof size);
  if (in->size() < size) return false;
  *text = in->substr(0, size);
  in->remove_prefix(size);
  return true;
}

// Calls put(family, key, value) for each entry; false: the bytes make no sense.
template <class Put>
bool ForEachEntry(const replication::StatePart& part, const Put& put) {
  const std::string prefix(PartitionKey(part.partition).view());
  std::string_view left = part.bytes;
  while (!left.empty()) {
    const auto family = static_cast<uint8_t>(left.front());
    left.remove_prefix(1);
    std::string_view key;
    std::string_view value;
    if (family >= kStateFamilies.size() || !TakeText(&left, &key) || !TakeText(&left, &value) ||
        !key.starts_with(prefix))
      return false;
    put(kStateFamilies[family], key, value);
  }
  return true;
}

// The large payloads that entries name.
struct Named {
  void Add(Family family, std::string_view key, std::string_view value) {
    if (family != Family::kState || !ParsePayloadUseKey(key)) return;
    const std::optional<PayloadId> id = ParsePayloadUse(value);
    if (id && ids.insert(*id).second) bytes += id->size;
  }

  absl::flat_hash_set<PayloadId> ids;
  size_t bytes = 0;
};

}  // namespace

replication::StatePart ReadStatePart(Database* database, const rocksdb::Snapshot* snapshot,
                                     const replication::StateRead& request) {
  replication::StatePart part;
  part.partition = request.partition;
  part.first = request.from.empty();
  const std::string prefix(PartitionKey(request.partition).view());
  const Key applied = StateKey(request.partition, StateKind::kApplied);
  // A place is a family and a key in it.
  size_t family = part.first ? 0 : static_cast<size_t>(request.from.front());
  std::string from = part.first ? prefix : request.from.substr(1);
  Named named;
  for (; family < kStateFamilies.size(); ++family, from = prefix) {
    PrefixScan each(database, kStateFamilies[family], prefix, snapshot, from);
    for (; each.valid(); each.Next()) {
      if (each.key() == applied.view()) continue;  // it comes last: before, the copy is not whole
      if (part.bytes.size() >= request.bytes || named.bytes >= kPartPayloadBytes) {
        part.next = static_cast<char>(family) + std::string(each.key());
        return part;
      }
      part.bytes.push_back(static_cast<char>(family));
      PutText(each.key(), &part.bytes);
      PutText(each.value(), &part.bytes);
      named.Add(kStateFamilies[family], each.key(), each.value());
    }
    database->CheckRead(each.status(), "copying a partition");
  }
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  options.fill_cache = false;
  std::string value;
  const rocksdb::Status status =
      database->db()->Get(options, database->family(Family::kState), AsSlice(applied), &value);
  if (status.IsNotFound()) return part;
  database->CheckRead(status, "reading an applied position");
  v1::AppliedPosition position;
  database->CheckRow(position.ParseFromString(value), "an applied position");
  part.sequence = position.sequence();
  part.chain = position.chain();
  return part;
}

replication::StoredFrames ReadStoredFrames(Database* database,
                                           const replication::FramesRead& request) {
  replication::StoredFrames frames;
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  uint64_t chain = request.chain;
  uint64_t bytes = 0;
  for (uint64_t sequence = request.after + 1; sequence <= request.last && bytes < request.bytes;
       ++sequence) {
    auto value = std::make_shared<std::string>();
    const rocksdb::Status read =
        database->db()->Get(options, database->family(Family::kLog),
                            AsSlice(LogKey(request.partition, sequence)), value.get());
    if (!read.ok() && !read.IsNotFound()) database->Fail("reading a log", read.ToString());
    FrameView view;
    if (!read.ok() || !OpenFrame(*value, chain, &view).ok()) break;
    bytes += value->size();
    frames.push_back({request.partition, sequence, view.chain, chain, std::move(value)});
    chain = view.chain;
  }
  return frames;
}

std::vector<PayloadId> PayloadsOf(const replication::StatePart& part) {
  Named named;
  ForEachEntry(part, [&named](Family family, std::string_view key, std::string_view value) {
    named.Add(family, key, value);
  });
  return {named.ids.begin(), named.ids.end()};
}

void DeletePartition(Database* database, session::PartitionId partition,
                     rocksdb::WriteBatch* batch) {
  const std::string begin(PartitionKey(partition).view());
  const std::string end = PrefixEnd(begin);
  for (const Family family : {Family::kLog, Family::kState, Family::kQueue, Family::kBodies})
    batch->DeleteRange(database->family(family), begin, end);
}

void WriteStatePart(Database* database, const replication::StatePart& part,
                    rocksdb::WriteBatch* batch) {
  if (part.first) DeletePartition(database, part.partition, batch);
  ForEachEntry(part, [&](Family family, std::string_view key, std::string_view value) {
    batch->Put(database->family(family), AsSlice(key), AsSlice(value));
  });
  if (!part.next.empty() || part.sequence == 0) return;
  v1::AppliedPosition position;
  position.set_sequence(part.sequence);
  position.set_chain(part.chain);
  batch->Put(database->family(Family::kState),
             AsSlice(StateKey(part.partition, StateKind::kApplied)), position.SerializeAsString());
}

}  // namespace skein::storage
