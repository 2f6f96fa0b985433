// The keys of the column families.
//
// Purpose: one place that knows how a key is put together; docs/internals/formats.md describes
// them. Numbers are big endian, so that keys sort as the numbers do, and every key starts with its
// partition. Thread: plain values, any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/session/store.h"
#include "rocksdb/slice.h"

namespace skein::storage {

// A key of up to three numbers, on the stack.
class Key {
 public:
  std::string_view view() const { return {bytes_.data(), size_}; }

  Key& AddU8(uint8_t value) { return Add(value, 1); }
  Key& AddU16(uint16_t value) { return Add(value, 2); }
  Key& AddU64(uint64_t value) { return Add(value, 8); }

 private:
  Key& Add(uint64_t value, size_t width) {
    for (size_t i = width; i > 0; --i) {
      bytes_[size_++] = static_cast<char>(value >> (8 * (i - 1)) & 0xFF);
    }
    return *this;
  }

  std::array<char, 19> bytes_;
  size_t size_ = 0;
};

inline rocksdb::Slice AsSlice(std::string_view bytes) {
  return {bytes.data(), bytes.size()};
}
inline rocksdb::Slice AsSlice(const Key& key) {
  return AsSlice(key.view());
}

// What a key of the state family leads to.
enum class StateKind : uint8_t {
  kApplied = 'A',       // the applied position
  kBodyUses = 'B',      // + body number: how many queue entries still use it
  kGarbage = 'E',       // + session number: what is left to sweep of a session, ended or not
  kSubscription = 'F',  // + session number + filter
  kTopicIndex = 'H',    // + session number + segment + topic + 0 + sequence; see topic_index.h
  kPayloadUse = 'L',    // + session number + sequence: that message's large payload
  kEntry = 'N',         // + EntryKind + key: state of the broker itself; also in kNoPartition
  kPayload = 'P',       // + digest, in kNoPartition: where its bytes are
  kSession = 'S',       // + session number
};

// In place of a partition, for what belongs to the node.
inline constexpr session::PartitionId kNoPartition = session::kNodeEntries;

// The prefix of all keys of the partition.
Key PartitionKey(session::PartitionId partition);
inline constexpr size_t kPartitionSize = 2;  // of that key
// Family "log".
Key LogKey(session::PartitionId partition, uint64_t sequence);

// Family "state". The first is the key of what is unique in the partition.
Key StateKey(session::PartitionId partition, StateKind kind);
Key StateKey(session::PartitionId partition, StateKind kind, uint64_t number);
std::string SubscriptionKey(const session::SessionKey& session, std::string_view filter);
Key PayloadUseKey(const session::SessionKey& session, uint64_t sequence);
std::string PayloadKey(std::string_view digest);

// Family "queue".
Key QueueKey(const session::SessionKey& session, uint64_t sequence);

// Family "bodies". In kNoPartition: the bytes of a large payload.
Key BodyKey(session::PartitionId partition, uint64_t number);

// The body at `index` of a frame has this number. An index needs 16 bits.
inline constexpr uint64_t BodyNumber(uint64_t frame_sequence, uint16_t index) {
  return frame_sequence << 16 | index;
}

// What stands behind the partition and kind of a state key, or behind the partition of the others.
struct NumberedKey {
  uint64_t number = 0;
  std::string_view rest;  // the filter of a subscription
};
// Nothing: the key is not long enough.
std::optional<NumberedKey> ParseStateKey(std::string_view key);
struct PayloadUse {
  uint64_t session = 0;
  uint64_t sequence = 0;
  auto operator<=>(const PayloadUse&) const = default;
};
// Nothing: it is a key of another kind.
std::optional<PayloadUse> ParsePayloadUseKey(std::string_view key);
// The sequence of a log key.
uint64_t ParseLogKey(const rocksdb::Slice& key);
// The sequence of a queue key.
std::optional<uint64_t> ParseQueueKey(std::string_view key);
// Needs a key that QueueKey() has made.
session::SessionKey SessionOfQueueKey(std::string_view key);

// The smallest key that is greater than all that begin with this; empty: there is none.
std::string PrefixEnd(std::string_view prefix);

}  // namespace skein::storage
