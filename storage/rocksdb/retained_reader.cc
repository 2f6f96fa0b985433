// How a piece is read: its keys and the overlay first, the database after. So what the database
// shows is at least as new as the overlay that was seen, and whatever changed in between has a
// higher version than the piece: the reader notices when it hands the message on. A topic that was
// set for the first time in between may be missed; its publish reaches the subscriber as such.
#include "storage/rocksdb/retained_reader.h"

#include <algorithm>
#include <utility>

#include <rocksdb/db.h>

#include "broker/routing/topic.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/retained_store.h"
#include "storage/rocksdb/retained_value.h"

namespace skein::storage {
namespace {

using routing::RetainedScan;
using State = RetainedChunk::State;

std::string KeyAfter(std::string_view key) {
  return std::string(key) + '\0';
}

// A step that meets more deleted rows than this gives way to a seek.
constexpr uint64_t kMostSkippedRows = 32;

// Returns false if the row is not there, or not cached. A step is much cheaper than a seek.
bool MoveTo(std::string_view key, rocksdb::Iterator* stored) {
  const auto is_there = [&] { return stored->Valid() && stored->key().ToStringView() == key; };
  if (stored->Valid()) stored->Next();
  if (!is_there()) stored->Seek(key);
  return is_there();
}

}  // namespace

void ReadRetainedChunk(Database* database, const RocksRetainedStore& store,
                       const RetainedScan& scan, bool cached_only, RetainedChunk* chunk) {
  RocksRetainedStore::Matches matches = store.MatchesFrom(chunk->position, scan);
  chunk->version = matches.version;
  chunk->examined = matches.examined;
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  options.max_skippable_internal_keys = kMostSkippedRows;
  if (cached_only) options.read_tier = rocksdb::kBlockCacheTier;
  std::unique_ptr<rocksdb::Iterator> stored;
  for (auto& [key, message] : matches.entries) {
    if (!message) {
      if (stored == nullptr)
        stored.reset(database->db()->NewIterator(options, database->family(Family::kRetained)));
      if (!MoveTo(key, stored.get())) {
        if (cached_only) {
          chunk->position = std::move(key);
          chunk->state = State::kNotCached;
          return;
        }
        if (!stored->status().IsIncomplete())
          database->CheckRead(stored->status(), "reading retained messages");
        continue;  // it was removed meanwhile
      }
      message = DecodeRetained(key, stored->value().ToStringView());
      database->CheckRow(static_cast<bool>(message), "a retained message");
      if (message->payload().empty()) continue;  // likewise
      message = database->payload_cache()->Share(std::move(message));
    }
    chunk->messages.push_back(std::move(message));
  }
  chunk->state = matches.next ? State::kMore : State::kEnd;
  if (matches.next) chunk->position = *std::move(matches.next);
}

RetainedOrder::RetainedOrder(RetainedScan scan, std::string position, std::function<void()> wake)
    : scan_(std::move(scan)), wake_(std::move(wake)) {
  chunk_.position = std::move(position);
}

void RetainedOrder::Cancel() {
  MutexLock lock(mutex_);
  wake_ = nullptr;
}

void RetainedOrder::Fill(Database* database, const RocksRetainedStore& store) {
  {
    MutexLock lock(mutex_);
    if (!wake_) return;  // cancelled
  }
  ReadRetainedChunk(database, store, scan_, false, &chunk_);
  MutexLock lock(mutex_);
  ready_.store(true, std::memory_order_release);
  if (wake_) wake_();
}

RetainedPrefetcher::RetainedPrefetcher(Database* database, const RocksRetainedStore* store)
    : database_(database), store_(*store), thread_([this] { Run(); }) {}

RetainedPrefetcher::~RetainedPrefetcher() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  work_.notify_one();
  thread_.join();
}

void RetainedPrefetcher::Order(std::shared_ptr<RetainedOrder> order) {
  {
    const std::lock_guard lock(mutex_);
    orders_.push_back(std::move(order));
  }
  work_.notify_one();
}

void RetainedPrefetcher::Run() {
  std::unique_lock lock(mutex_);
  while (true) {
    work_.wait(lock, [this] { return stop_ || !orders_.empty(); });
    if (stop_) return;
    const std::shared_ptr<RetainedOrder> order = std::move(orders_.front());
    orders_.pop_front();
    lock.unlock();
    order->Fill(database_, store_);
    lock.lock();
  }
}

RocksRetainedReader::RocksRetainedReader(Database* database, const RocksRetainedStore* store,
                                         RetainedPrefetcher* prefetcher,
                                         std::string_view topic_filter, std::function<void()> wake)
    : database_(database),
      store_(*store),
      prefetcher_(*prefetcher),
      scan_(topic_filter.empty() ? RetainedScan() : RetainedScan(topic_filter)),
      wake_(wake ? std::move(wake) : [] {}) {
  chunk_.position = scan_.first_key();
  const bool one_topic = !topic_filter.empty() && !routing::HasWildcard(topic_filter);
  if (one_topic && !store_.Exists(topic_filter)) chunk_.state = State::kEnd;
}

void RocksRetainedReader::StartAfter(std::string_view topic) {
  chunk_.position = std::max(scan_.first_key(), KeyAfter(routing::EncodeRetainedKey(topic)));
}

RocksRetainedReader::~RocksRetainedReader() {
  if (order_ != nullptr) order_->Cancel();
}

shard::RetainedReader::Result RocksRetainedReader::Read(TimeMs now, size_t limit,
                                                        std::vector<mqtt::MessagePtr>* out) {
  if (order_ != nullptr) {
    if (!order_->ready()) return Result::kPending;
    chunk_ = order_->TakeChunk();
    order_.reset();
  }
  size_t found = HandOn(now, limit, out);
  if (chunk_.messages.empty() && chunk_.state == State::kMore && found == 0) {
    ReadRetainedChunk(database_, store_, scan_, true, &chunk_);
    examined_ += chunk_.examined;
    found = HandOn(now, limit, out);
  }
  if (!chunk_.messages.empty()) return Result::kMore;
  if (chunk_.state == State::kEnd) return Result::kDone;
  if (chunk_.state == State::kMore || found > 0) return Result::kMore;
  order_ = std::make_shared<RetainedOrder>(scan_, chunk_.position, wake_);
  prefetcher_.Order(order_);
  return Result::kPending;
}

size_t RocksRetainedReader::HandOn(TimeMs now, size_t limit, std::vector<mqtt::MessagePtr>* out) {
  size_t found = 0;
  while (found < limit && !chunk_.messages.empty()) {
    mqtt::MessagePtr message = std::move(chunk_.messages.front());
    chunk_.messages.pop_front();
    std::string key = routing::EncodeRetainedKey(message->topic());
    switch (store_.Check(chunk_.version, &message)) {
      case RocksRetainedStore::Currency::kGone:
        continue;
      case RocksRetainedStore::Currency::kReplaced:
        if (!message) {  // read it again, with all that follows
          chunk_.messages.clear();
          chunk_.position = std::move(key);
          chunk_.state = State::kMore;
          return found;
        }
        break;
      case RocksRetainedStore::Currency::kCurrent:
        break;
    }
    if (message->expired(now)) continue;
    out->push_back(std::move(message));
    ++found;
  }
  return found;
}

}  // namespace skein::storage
