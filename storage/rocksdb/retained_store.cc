// The index and the overlay; retained_reader.cc reads.
#include "storage/rocksdb/retained_store.h"

#include <optional>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "broker/base/hash.h"
#include "broker/base/random.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/fatal.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/prefix_scan.h"
#include "storage/rocksdb/retained_reader.h"
#include "storage/rocksdb/retained_value.h"

namespace skein::storage {

using routing::RetainedScan;

absl::StatusOr<std::unique_ptr<RocksRetainedStore>> RocksRetainedStore::Create(
    Database* database, const Limits& limits) {
  std::unique_ptr<RocksRetainedStore> store(new RocksRetainedStore(database, limits));
  if (absl::Status status = store->Load(); !status.ok()) return status;
  return store;
}

RocksRetainedStore::RocksRetainedStore(Database* database, const Limits& limits)
    : StampedRetainedStore(limits),
      database_(database),
      seed_(RandomUint64()),
      prefetcher_(std::make_unique<RetainedPrefetcher>(database, this)) {}

RocksRetainedStore::~RocksRetainedStore() = default;

absl::Status RocksRetainedStore::Load() {
  MutexLock lock(mutex_);
  PrefixScan each(database_, Family::kRetained, {});
  for (; each.valid(); each.Next()) {
    const std::string_view key = each.key();
    const mqtt::MessagePtr message = DecodeRetained(key, each.value());
    if (!message) {
      return absl::DataLossError(absl::StrCat("the retained message of topic '",
                                              routing::DecodeRetainedKey(key), "' is damaged",
                                              DamageAdvice({})));
    }
    loaded_.Add(*message);
    if (message->payload().empty()) {
      SetTombstone(key, message->received_at());
    } else {
      keys_.Insert(key);
      Insert(key, Hash(key), *message);
    }
  }
  if (each.status().ok()) return absl::OkStatus();
  return absl::DataLossError("reading retained messages: " + each.status().ToString() +
                             ReadAdvice(each.status().ToString()));
}

std::vector<shard::RetainedWrite> RocksRetainedStore::TakeLastWrites() {
  MutexLock lock(mutex_);
  return loaded_.Take();
}

uint64_t RocksRetainedStore::Hash(std::string_view key) const {
  return StableHash(key, seed_);
}

RetainedCharge RocksRetainedStore::ChargeOf(const std::string& key) const {
  const Entry* const entry = index_.Find(Hash(key));
  return entry == nullptr ? RetainedCharge() : entry->charge;
}

std::optional<RetainedStamp> RocksRetainedStore::FindStamp(const std::string& key) const {
  if (const Entry* const entry = index_.Find(Hash(key)); entry != nullptr)
    return RetainedStamp{entry->time, entry->tie};
  return std::nullopt;
}

void RocksRetainedStore::SetTombstone(std::string_view key, TimeMs stamp) {
  for (std::string& forgotten : tombstones_.Set(key, stamp))
    expired_.push_back(std::move(forgotten));
}

shard::RetainedStore::PutResult RocksRetainedStore::Remove(const std::string& key,
                                                           std::optional<TimeMs> tombstone,
                                                           mqtt::MessagePtr* replaced) {
  if (tombstone) SetTombstone(key, *tombstone);
  const Entry* const entry = index_.Find(Hash(key));
  if (entry == nullptr && !tombstone) return PutResult::kRemoved;
  if (entry != nullptr) {
    Forget(key, *entry);
    index_.Erase(Hash(key));
    keys_.Erase(key);
  }
  Change& change = overlay_[key];
  *replaced = std::exchange(change.message, {});
  change.version = ++version_;
  return PutResult::kRemoved;
}

shard::RetainedStore::PutResult RocksRetainedStore::Store(const std::string& key,
                                                          const mqtt::MessagePtr& message,
                                                          RetainedRoom::Source source,
                                                          mqtt::MessagePtr* replaced) {
  const uint64_t hash = Hash(key);
  const Entry* const entry = index_.Find(hash);
  const bool known = entry != nullptr;
  const auto before = known ? std::optional(entry->charge) : std::nullopt;
  if (!room_.Admits(RetainedCharge::Of(*message), before, source)) return PutResult::kFull;
  known ? Forget(key, *entry) : keys_.Insert(key);
  ++version_;
  Insert(key, hash, *message);
  Change& change = overlay_[key];
  *replaced = std::exchange(change.message, message);
  change.version = version_;
  return PutResult::kStored;
}

void RocksRetainedStore::Insert(std::string_view key, uint64_t hash, const mqtt::Message& message) {
  const RetainedStamp stamp = RetainedStamp::Of(message);
  const Entry entry{RetainedCharge::Of(message), stamp.tie, stamp.time, version_,
                    message.expires_at()};
  index_.Set(hash, entry);
  room_.Add(entry.charge);
  sums_.Flip(key, stamp, message.expires_at());
  if (message.has_expiry()) expiries_.emplace(message.expires_at(), key);
}

void RocksRetainedStore::Forget(std::string_view key, const Entry& entry) {
  room_.Remove(entry.charge);
  sums_.Flip(key, {entry.time, entry.tie}, entry.expires_at);
  if (entry.expires_at != kNever) expiries_.erase({entry.expires_at, std::string(key)});
}

std::unique_ptr<shard::RetainedReader> RocksRetainedStore::Open(std::string_view topic_filter,
                                                                std::function<void()> wake) {
  return std::make_unique<RocksRetainedReader>(database_, this, prefetcher_.get(), topic_filter,
                                               std::move(wake));
}

bool RocksRetainedStore::Sweep(TimeMs now, size_t max_steps) {
  std::vector<mqtt::MessagePtr> dropped;  // freed after the lock
  MutexLock lock(mutex_);
  sums_.AsOf(now);
  for (size_t step = 0; step < max_steps; ++step) {
    if (expiries_.empty() || expiries_.begin()->first > now) break;
    std::string key = expiries_.begin()->second;
    const auto tombstone = remembers_expired_ ? std::optional(StampOf(key).time) : std::nullopt;
    Remove(key, tombstone, &dropped.emplace_back());
    expired_.push_back(std::move(key));
  }
  return !expiries_.empty() && expiries_.begin()->first <= now;
}

void RocksRetainedStore::Collect(std::string_view topic, rocksdb::WriteBatch* batch) {
  const std::string key = routing::EncodeRetainedKey(topic);
  MutexLock lock(mutex_);
  CollectChange(key, batch);
  CollectSomeExpired(kExpiredAtOnce, batch);
}

void RocksRetainedStore::CollectExpired(size_t max, rocksdb::WriteBatch* batch) {
  MutexLock lock(mutex_);
  CollectSomeExpired(max, batch);
}

void RocksRetainedStore::CollectSomeExpired(size_t max, rocksdb::WriteBatch* batch) {
  for (size_t i = 0; i < max && !expired_.empty(); ++i) {
    const std::string key = std::move(expired_.back());
    expired_.pop_back();
    if (CollectChange(key, batch)) continue;
    if (index_.Find(Hash(key)) != nullptr || tombstones_.Find(key)) continue;  // set anew since
    batch->Delete(database_->family(Family::kRetained), key);
  }
}

bool RocksRetainedStore::CollectChange(std::string_view key, rocksdb::WriteBatch* batch) {
  const auto found = overlay_.find(key);
  if (found == overlay_.end()) return false;
  Change& change = found->second;
  if (change.collected == change.version) return true;
  change.collected = change.version;
  collected_.emplace_back(found->first, change.version);
  if (change.message) {
    batch->Put(database_->family(Family::kRetained), AsSlice(key), EncodeRetained(*change.message));
  } else if (const std::optional<TimeMs> stamp = tombstones_.Find(key)) {
    batch->Put(database_->family(Family::kRetained), AsSlice(key),
               EncodeRetained(*RemovalOf(key, *stamp)));
  } else {
    batch->Delete(database_->family(Family::kRetained), AsSlice(key));
  }
  return true;
}

void RocksRetainedStore::Written() {
  std::vector<mqtt::MessagePtr> dropped;  // freed after the lock
  MutexLock lock(mutex_);
  for (const auto& [key, version] : collected_) {
    const auto found = overlay_.find(key);
    if (found == overlay_.end() || found->second.version != version) continue;
    dropped.push_back(std::move(found->second.message));
    overlay_.erase(found);
  }
  collected_.clear();
}

RocksRetainedStore::Matches RocksRetainedStore::MatchesFrom(std::string_view key,
                                                            const RetainedScan& scan) const {
  Matches matches;
  std::string seek_to;
  size_t bytes = 0;
  MutexLock lock(mutex_);
  matches.version = version_;
  for (PackedKeys::Cursor each(keys_, key); each.valid(); ++matches.examined) {
    const RetainedScan::Step step = scan.Check(each.key(), &seek_to);
    if (step == RetainedScan::Step::kDone) break;
    if (matches.examined == kChunkSteps || matches.entries.size() == kChunkMessages ||
        bytes >= kChunkBytes) {
      matches.next = each.key();
      break;
    }
    if (step == RetainedScan::Step::kSeek) {
      each.Seek(seek_to);
      continue;
    }
    const auto changed = overlay_.find(each.key());
    const auto& [found, message] = matches.entries.emplace_back(
        each.key(), changed == overlay_.end() ? mqtt::MessagePtr() : changed->second.message);
    bytes += ChargeOf(found).bytes;
    each.Next();
  }
  return matches;
}

RocksRetainedStore::Currency RocksRetainedStore::Check(uint64_t version,
                                                       mqtt::MessagePtr* message) const {
  const std::string key = routing::EncodeRetainedKey((*message)->topic());
  const uint64_t hash = Hash(key);
  MutexLock lock(mutex_);
  const Entry* const found = index_.Find(hash);
  if (found == nullptr) return Currency::kGone;
  if (found->version <= version) return Currency::kCurrent;
  *message = {};
  if (const auto changed = overlay_.find(key); changed != overlay_.end()) {
    *message = changed->second.message;
  }
  return Currency::kReplaced;
}

bool RocksRetainedStore::Exists(std::string_view topic) const {
  const uint64_t hash = Hash(routing::EncodeRetainedKey(topic));
  MutexLock lock(mutex_);
  return index_.Find(hash) != nullptr;
}

}  // namespace skein::storage
