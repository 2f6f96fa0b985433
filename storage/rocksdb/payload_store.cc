#include "storage/rocksdb/payload_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "skein/storage/v1/state.pb.h"
#include "storage/log/frame.h"
#include "storage/log/message_codec.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/parse_proto.h"
#include "storage/rocksdb/prefix_scan.h"

namespace skein::storage {

using replication::HeldPayload;
using replication::PayloadHold;
using replication::PayloadHolds;

std::optional<PlacedPayload> ParsePayloadPlace(std::string_view key, std::string_view value) {
  const std::string_view digest = key.substr(PayloadKey({}).size());
  v1::PayloadPlace place;
  PlacedPayload placed;
  if (digest.size() != placed.id.digest.size() || !ParseProto(value, &place)) return std::nullopt;
  std::copy(digest.begin(), digest.end(), placed.id.digest.begin());
  placed.id.size = place.size();
  placed.number = place.number();
  return placed;
}

absl::Status ForgetLostPayloads(Database* database) {
  rocksdb::WriteBatch batch;
  std::string bytes;
  PrefixScan each(database, Family::kState, PayloadKey({}));
  for (; each.valid(); each.Next()) {
    const std::optional<PlacedPayload> placed = ParsePayloadPlace(each.key(), each.value());
    const Key key = BodyKey(kNoPartition, placed ? placed->number : 0);
    if (database->db()
            ->Get({}, database->family(Family::kBodies), AsSlice(key), &bytes)
            .IsNotFound())
      batch.Delete(database->family(Family::kState), AsSlice(each.key()));
  }
  rocksdb::WriteOptions options;
  options.sync = true;
  rocksdb::Status status = each.status();
  if (status.ok()) status = database->db()->Write(options, &batch);
  return status.ok() ? absl::OkStatus() : absl::UnavailableError(status.ToString());
}

absl::Status PayloadStore::Load() {
  const MutexLock lock(mutex_);
  PrefixScan each(&database_, Family::kState, PayloadKey({}));
  for (; each.valid(); each.Next()) {
    const std::optional<PlacedPayload> placed = ParsePayloadPlace(each.key(), each.value());
    if (!placed) return absl::DataLossError("the place of a large payload is damaged");
    const auto& [id, number] = *placed;
    Entry& entry = entries_[id] = {std::make_shared<HeldPayload>(id), number};
    entry.hold->stored = true;
    last_number_ = std::max(last_number_, number);
    stored_bytes_ += id.size;
  }
  if (each.status().ok()) return absl::OkStatus();
  return absl::DataLossError("reading the large payloads: " + each.status().ToString());
}

PayloadHold PayloadStore::Hold(const PayloadId& id) {
  const MutexLock lock(mutex_);
  PayloadHold& hold = entries_[id].hold;
  if (hold == nullptr) hold = std::make_shared<HeldPayload>(id);
  return hold;
}

PayloadHolds PayloadStore::HoldAllOf(std::string_view frame) {
  const FrameView view = ReopenFrame(frame);
  PayloadHolds holds;
  if (!view.names_payloads) return holds;
  v1::Frame parsed;
  if (!ParseProto(view.serialized, &parsed)) return holds;  // applying the frame reports the damage
  for (const v1::PayloadId& named : parsed.payloads()) {
    if (const std::optional<PayloadId> id = DecodePayloadId(named)) holds.push_back(Hold(*id));
  }
  return holds;
}

std::shared_ptr<const void> PayloadStore::HoldReleased(session::PartitionId partition) {
  const MutexLock lock(mutex_);
  std::shared_ptr<PayloadHolds> holds = released_[partition].lock();
  if (holds == nullptr) released_[partition] = holds = std::make_shared<PayloadHolds>();
  return holds;
}

void PayloadStore::Release(session::PartitionId partition, PayloadHold hold) {
  const MutexLock lock(mutex_);
  const auto found = released_.find(partition);
  if (found == released_.end()) return;
  if (const std::shared_ptr<PayloadHolds> holds = found->second.lock()) {
    holds->push_back(std::move(hold));
  } else {
    released_.erase(found);
  }
}

uint64_t PayloadStore::Put(const PayloadHold& hold, const LargePayloadPtr& payload,
                           rocksdb::WriteBatch* batch) {
  database_.payload_cache()->Note(payload);  // a replica may ask for it before it is written
  if (hold->stored) return 0;
  const PayloadId& id = hold->id;
  v1::PayloadPlace place;
  place.set_size(id.size);
  {
    const MutexLock lock(mutex_);
    place.set_number(entries_.at(id).number = ++last_number_);
    stored_bytes_ += id.size;
  }
  batch->Put(database_.family(Family::kState), PayloadKey(id.digest_view()),
             place.SerializeAsString());
  batch->Put(database_.family(Family::kBodies), AsSlice(BodyKey(kNoPartition, place.number())),
             AsSlice(payload->bytes()));
  hold->stored = true;
  return id.size;
}

LargePayloadPtr PayloadStore::Read(const PayloadId& id, const rocksdb::Snapshot* snapshot) const {
  PayloadCache& cache = *database_.payload_cache();
  if (LargePayloadPtr payload = cache.Find(id)) return payload;
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  std::string value;
  rocksdb::Status status = database_.db()->Get(options, database_.family(Family::kState),
                                               PayloadKey(id.digest_view()), &value);
  if (status.ok()) {
    v1::PayloadPlace place;
    database_.CheckRow(ParseProto(value, &place), "the place of a large payload");
    options.fill_cache = false;
    status = database_.db()->Get(options, database_.family(Family::kBodies),
                                 AsSlice(BodyKey(kNoPartition, place.number())), &value);
  }
  if (status.IsNotFound()) return nullptr;
  database_.CheckRead(status, "reading a large payload");
  if (value.size() != id.size) return nullptr;
  return cache.Share(std::make_shared<const LargePayload>(std::move(value), id));
}

void PayloadStore::ReportLost(const session::SessionKey& key, uint64_t sequence) const {
  if (database_.log() == nullptr) return;
  database_.log()->Log(
      LogLevel::kError, "store.payload_lost",
      {{"partition", key.partition}, {"session", key.number}, {"sequence", sequence}});
}

bool PayloadStore::AnyUnheld() const {
  const MutexLock lock(mutex_);
  return std::any_of(entries_.begin(), entries_.end(),
                     [](const auto& each) { return each.second.hold.use_count() == 1; });
}

void PayloadStore::DeleteUnheld(rocksdb::WriteBatch* batch) {
  const MutexLock lock(mutex_);
  for (auto each = entries_.begin(); each != entries_.end();) {
    const auto& [id, entry] = *each;
    if (entry.hold.use_count() > 1) {
      ++each;
      continue;
    }
    if (entry.number != 0) {
      batch->Delete(database_.family(Family::kState), PayloadKey(id.digest_view()));
      batch->Delete(database_.family(Family::kBodies),
                    AsSlice(BodyKey(kNoPartition, entry.number)));
      stored_bytes_ -= id.size;
      deleted_bytes_ += id.size;
    }
    entries_.erase(each++);
  }
}

bool PayloadStore::TakeCompactionDue() {
  const MutexLock lock(mutex_);
  if (deleted_bytes_ <= stored_bytes_ / 2) return false;
  deleted_bytes_ = 0;
  return true;
}

}  // namespace skein::storage
