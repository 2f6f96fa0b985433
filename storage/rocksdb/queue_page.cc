// Entries first, in one pass of an iterator; then the bodies they share, in one MultiGet.
#include "storage/rocksdb/queue_page.h"

#include <algorithm>
#include <climits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/db.h>

#include "broker/base/status.h"
#include "skein/storage/v1/record.pb.h"
#include "storage/log/message_codec.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/parse_proto.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/topic_index.h"

namespace skein::storage {
namespace {

// Over a longer run of messages that are not queued any more the iterator jumps.
constexpr uint64_t kMaxSkip = 16;
constexpr uint64_t kMostReserved = 1'024;  // entries of a page
constexpr int kMostSegments = 64;          // of a stream, for one page

}  // namespace

class QueueSnapshot::PageReader {
 public:
  PageReader(QueueSnapshot* source, const QueueOutline& queue, const session::QueueRead& request,
             session::QueuePage* page)
      : source_(*source), queue_(queue), request_(request), page_(page) {
    options_.snapshot = source->snapshot();
  }

  absl::Status Read();

 private:
  absl::Status ReadEntries();
  absl::Status ReadRange();
  // Into enqueued_. False: it is damaged.
  bool ParseEntry(const rocksdb::Slice& value);
  absl::Status AddEntry(uint64_t sequence, const rocksdb::Slice& value);
  absl::Status ReadBodies();
  // Before cluster version 2 a large payload is stored with its message.
  mqtt::MessagePtr Decode(const v1::Message& message) const {
    return database_->payload_cache()->Share(DecodeMessage(message));
  }
  // Those of one queue are mostly of one group.
  const routing::ShareRef& ShareOf(std::string_view text) {
    if (share_.text() != text) share_ = routing::ShareRef(text);
    return share_;
  }
  bool Full() const {
    return !page_->entries.empty() &&
           (page_->entries.size() >= request_.max_messages || bytes_ >= request_.max_bytes);
  }

  QueueSnapshot& source_;
  Database* const database_ = source_.database_;
  const PayloadStore& payloads_ = source_.payloads_;
  const QueueOutline& queue_;
  const session::QueueRead& request_;
  session::QueuePage* const page_;
  rocksdb::ReadOptions options_;
  v1::Enqueued enqueued_;
  std::string entry_bytes_;
  uint64_t bytes_ = 0;
  routing::ShareRef share_;                          // of the last entry that had one
  std::vector<std::pair<uint64_t, size_t>> shared_;  // body number, index of the entry
};

absl::Status QueueSnapshot::PageReader::Read() {
  page_->entries.clear();
  page_->next = request_.from;
  page_->end = true;
  RETURN_IF_ERROR(request_.range.below == 0 ? ReadEntries() : ReadRange());
  return ReadBodies();
}

absl::Status QueueSnapshot::PageReader::ReadEntries() {
  const uint64_t from = std::max(request_.from, queue_.first_sequence);
  if (from > queue_.last_sequence) return absl::OkStatus();
  rocksdb::Iterator* const each =
      source_.IteratorUpTo(QueueKey(request_.key, queue_.last_sequence + 1));
  each->Seek(AsSlice(QueueKey(request_.key, queue_.gone.NextAbsent(from))));
  page_->entries.reserve(
      std::min<uint64_t>({request_.max_messages, queue_.last_sequence + 1 - from, kMostReserved}));
  while (each->Valid()) {
    const auto sequence = ParseQueueKey(each->key().ToStringView());
    if (!sequence) return absl::DataLossError("a key of the queue family is damaged");
    const uint64_t queued = queue_.gone.NextAbsent(*sequence);
    if (queued > *sequence + kMaxSkip) {
      each->Seek(AsSlice(QueueKey(request_.key, queued)));
      continue;
    }
    if (queued == *sequence) {
      if (Full()) {
        page_->end = false;
        return absl::OkStatus();
      }
      absl::Status status = AddEntry(*sequence, each->value());
      if (!status.ok()) return status;
    }
    each->Next();
  }
  if (each->status().ok()) return absl::OkStatus();
  return absl::DataLossError("reading a queue: " + each->status().ToString());
}

absl::Status QueueSnapshot::PageReader::ReadRange() {
  const bool backwards = request_.range.backwards;
  uint64_t from = std::max(request_.from, queue_.first_sequence);
  uint64_t below = std::min(request_.range.below, queue_.last_sequence + 1);
  const Key end = QueueKey(request_.key, below);
  const rocksdb::Slice bound = AsSlice(end);
  rocksdb::ReadOptions options = options_;
  options.iterate_upper_bound = &bound;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> each(
      database_->db()->NewIterator(options, database_->family(Family::kQueue)));
  const auto pass = [&](const Interval& run) {
    backwards ? below = run.first : from = run.last + 1;
  };
  for (int segments = 0; from < below && !Full() && segments < kMostSegments; ++segments) {
    const uint64_t segment = (backwards ? below - 1 : from) / kSegment * kSegment;
    const Interval part{std::max(from, segment), std::min(below, segment + kSegment) - 1};
    const size_t most = request_.max_messages - page_->entries.size();
    ASSIGN_OR_RETURN(const std::vector<uint64_t> sequences,
                     SelectByIndex(database_, options.snapshot, request_, part, most));
    size_t taken = 0;
    for (; taken < sequences.size() && !Full(); ++taken) {
      const uint64_t sequence = sequences[taken];
      const Key key = QueueKey(request_.key, sequence);
      if (!backwards && each->Valid()) each->Next();
      if (!each->Valid() || each->key() != AsSlice(key)) each->Seek(AsSlice(key));
      if (!each->status().ok()) return absl::DataLossError(each->status().ToString());
      if (each->Valid() && each->key() == AsSlice(key))
        RETURN_IF_ERROR(AddEntry(sequence, each->value()));
      pass({sequence, sequence});
    }
    if (taken == sequences.size() && taken < most) pass(part);
  }
  page_->next = backwards ? below : from;
  page_->end = from >= below;
  return absl::OkStatus();
}

// ParseProto() would free the entry's message and its strings, only to allocate them again.
bool QueueSnapshot::PageReader::ParseEntry(const rocksdb::Slice& value) {
  v1::Message* const message = enqueued_.release_message();
  enqueued_.Clear();
  if (message != nullptr) message->Clear();
  enqueued_.set_allocated_message(message);
  return enqueued_.MergeFromString(entry_bytes_.assign(value.data(), value.size()));
}

absl::Status QueueSnapshot::PageReader::AddEntry(uint64_t sequence, const rocksdb::Slice& value) {
  if (!ParseEntry(value)) return absl::DataLossError("a queue entry is damaged");
  if (enqueued_.erased()) return absl::OkStatus();
  session::StoredDelivery& entry = page_->entries.emplace_back();
  entry.sequence = sequence;
  entry.qos = static_cast<Qos>(enqueued_.qos());
  entry.retain = enqueued_.retain();
  entry.cost = enqueued_.cost();
  entry.subscription_ids.assign(enqueued_.subscription_ids().begin(),
                                enqueued_.subscription_ids().end());
  if (!enqueued_.share().empty()) entry.share = ShareOf(enqueued_.share());
  entry.of_queue = enqueued_.of_queue();
  entry.body = enqueued_.body();
  if (const SentMessage* sent = queue_.sent.Find(sequence); sent != nullptr) {
    entry.packet_id = sent->packet_id;
    entry.released = sent->released;
    entry.delivery = sent->delivery;
  }
  bytes_ += entry.cost;
  page_->next = sequence + 1;
  if (entry.released) return absl::OkStatus();
  if (enqueued_.body() != 0) {
    shared_.emplace_back(enqueued_.body(), page_->entries.size() - 1);
  } else if (!enqueued_.has_payload()) {
    entry.message = Decode(enqueued_.message());
  } else {
    const std::optional<PayloadId> id = DecodePayloadId(enqueued_.payload());
    LargePayloadPtr payload = id ? payloads_.Read(*id, options_.snapshot) : nullptr;
    if (payload == nullptr) {
      payloads_.ReportLost(request_.key, sequence);
      page_->entries.pop_back();
      return absl::OkStatus();
    }
    entry.message = DecodeHead(enqueued_.message(), std::move(payload));
  }
  return absl::OkStatus();
}

absl::Status QueueSnapshot::PageReader::ReadBodies() {
  if (shared_.empty()) return absl::OkStatus();
  std::sort(shared_.begin(), shared_.end());
  std::vector<Key> keys;
  keys.reserve(shared_.size());
  for (size_t i = 0; i < shared_.size(); ++i) {
    if (i == 0 || shared_[i].first != shared_[i - 1].first) {
      keys.push_back(BodyKey(request_.key.partition, shared_[i].first));
    }
  }
  std::vector<rocksdb::Slice> slices;
  slices.reserve(keys.size());
  for (const Key& key : keys)
    slices.push_back(AsSlice(key));
  std::vector<rocksdb::PinnableSlice> values(keys.size());
  std::vector<rocksdb::Status> statuses(keys.size());
  database_->db()->MultiGet(options_, database_->family(Family::kBodies), keys.size(),
                            slices.data(), values.data(), statuses.data(), /*sorted_input=*/true);
  v1::Message body;
  size_t at = 0;
  for (size_t i = 0; i < shared_.size(); ++i) {
    session::StoredDelivery& entry = page_->entries[shared_[i].second];
    if (i > 0 && shared_[i].first == shared_[i - 1].first) {
      entry.message = page_->entries[shared_[i - 1].second].message;
      continue;
    }
    if (!statuses[at].ok() || !ParseProto(values[at], &body)) {
      return absl::DataLossError("a message body is missing or damaged: " +
                                 statuses[at].ToString());
    }
    entry.message = Decode(body);
    ++at;
  }
  return absl::OkStatus();
}

QueueSnapshot::QueueSnapshot(Database* database, const PayloadStore* payloads)
    : database_(database), payloads_(*payloads), snapshot_(database->db()) {}

absl::Status QueueSnapshot::ReadPage(const QueueOutline& queue, const session::QueueRead& request,
                                     session::QueuePage* page) {
  return PageReader(this, queue, request, page).Read();
}

rocksdb::Iterator* QueueSnapshot::IteratorUpTo(const Key& end) {
  end_ = end;
  bound_ = AsSlice(end_);
  if (iterator_ == nullptr) {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot();
    options.iterate_upper_bound = &bound_;
    iterator_.reset(database_->db()->NewIterator(options, database_->family(Family::kQueue)));
  }
  return iterator_.get();
}

}  // namespace skein::storage
