#include "storage/rocksdb/topic_index.h"

#include <algorithm>
#include <array>
#include <memory>
#include <numeric>
#include <string>

#include "broker/base/status.h"
#include "broker/routing/topic.h"
#include "rocksdb/write_batch.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/prefix_scan.h"

namespace skein::storage {
namespace {

// If the levels before a wildcard select more keys of a segment, the messages themselves are read.
constexpr size_t kMostSelected = 1'024;

std::string SegmentKey(const session::SessionKey& stream, uint64_t sequence) {
  return std::string(StateKey(stream.partition, StateKind::kTopicIndex, stream.number)
                         .AddU64(sequence / kSegment)
                         .view());
}

// segment: its key. No topic has U+0000 in it.
std::string IndexKey(std::string segment, std::string_view topic, uint64_t sequence) {
  return std::move(segment).append(topic).append(1, '\0').append(EntryKeyOf(sequence));
}

uint64_t SequenceOfIndexKey(std::string_view key) {
  return BigEndianOf(key.substr(key.size() - sizeof(uint64_t)));
}

}  // namespace

void AddToIndex(Database* database, const session::SessionKey& stream, std::string_view topic,
                uint64_t sequence, rocksdb::WriteBatch* batch) {
  batch->Put(database->family(Family::kState),
             IndexKey(SegmentKey(stream, sequence), topic, sequence), {});
}

void RemoveFromIndex(Database* database, const session::SessionKey& stream, std::string_view topic,
                     uint64_t sequence, rocksdb::WriteBatch* batch) {
  batch->Delete(database->family(Family::kState),
                IndexKey(SegmentKey(stream, sequence), topic, sequence));
}

void TrimIndex(Database* database, const session::SessionKey& stream, const Interval& gone,
               rocksdb::WriteBatch* batch) {
  if (gone.first / kSegment == (gone.last + 1) / kSegment) return;
  batch->DeleteRange(database->family(Family::kState), SegmentKey(stream, gone.first),
                     SegmentKey(stream, gone.last + 1));
}

absl::StatusOr<std::vector<uint64_t>> SelectByIndex(Database* database,
                                                    const rocksdb::Snapshot* snapshot,
                                                    const session::QueueRead& request,
                                                    const Interval& part, size_t most) {
  const std::string_view filter = request.range.filter;
  const bool backwards = request.range.backwards;
  const std::string segment = SegmentKey(request.key, part.first);
  const std::string_view fixed = filter.substr(0, filter.find_first_of("+#"));
  std::vector<uint64_t> found;
  bool dense = fixed.empty();
  if (!dense && fixed != filter) {
    PrefixScan scan(database, Family::kState, segment + std::string(fixed), snapshot);
    for (size_t keys = 0; scan.valid() && keys < kMostSelected; scan.Next(), ++keys) {
      const std::string_view rest = scan.key().substr(segment.size());
      const uint64_t sequence = SequenceOfIndexKey(rest);
      if (sequence >= part.first && sequence <= part.last &&
          routing::TopicMatchesFilter(rest.substr(0, rest.find('\0')), filter))
        found.push_back(sequence);
    }
    if (!scan.status().ok()) return absl::DataLossError(scan.status().ToString());
    dense = scan.valid();
  }
  if (dense) {
    found.resize(std::min<uint64_t>(most, part.count()));
    std::iota(found.begin(), found.end(), backwards ? part.last + 1 - found.size() : part.first);
  } else if (fixed == filter || filter[fixed.size()] == '#') {  // "a/#" also matches "a"
    const std::string_view topic = fixed.substr(0, fixed.size() - (fixed == filter ? 0 : 1));
    const std::string lower = IndexKey(segment, topic, part.first);
    const std::string upper = IndexKey(segment, topic, part.last + 1);
    const std::array<rocksdb::Slice, 2> bounds = {lower, upper};
    rocksdb::ReadOptions options;
    options.snapshot = snapshot;
    options.iterate_lower_bound = bounds.data();
    options.iterate_upper_bound = &bounds[1];
    const std::unique_ptr<rocksdb::Iterator> each(
        database->db()->NewIterator(options, database->family(Family::kState)));
    each->Seek(lower);
    if (backwards && each->Valid()) each->SeekToLast();  // see FindLastKey()
    for (size_t keys = 0; each->Valid() && keys < most; ++keys) {
      found.push_back(SequenceOfIndexKey(each->key().ToStringView()));
      backwards ? each->Prev() : each->Next();
    }
    if (!each->status().ok()) return absl::DataLossError(each->status().ToString());
  }
  std::ranges::sort(found);
  if (backwards) std::ranges::reverse(found);
  found.resize(std::min(found.size(), most));
  return found;
}

}  // namespace skein::storage
