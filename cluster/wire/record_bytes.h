// The frame of a record between nodes, and the numbers and texts in it.
//
// Purpose: writes and reads what docs/internals/formats.md describes. For .cc files of this folder
// only. Thread: pure.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "broker/shard/topology/mail.h"

namespace skein::cluster::wire {

static_assert(std::endian::native == std::endian::little, "records are written as they lie");
static_assert(shard::kMaxPartitions == 256, "a partition is a byte");

enum class Kind : uint8_t {
  kLetter,
  kPublish,
  kPublishDone,
  kRelayData,
  kRelayCredit,
  kRelayEnd,
  kEndOfTurn,
  kCopiedFrame,
  kCopiedState,
  kCopyAnswer,
  kRouteMarker,
  kGroupOffer,
  kGroupAnswer,
  kPayloadWanted,
  kPayloadSent,
  kTimedPublish,
  kJobNotice,
  kJobRequest,
  kSentAt,
  kLaneOffer,
  kLaneReport,
  kStreamRequest,
  kStreamPage
};

// Numbers are gathered, and appended when a text follows.
class Writer {
 public:
  Writer(std::string* out, Kind kind, ShardId to) : out_(*out), begin_(out->size()) {
    Put(uint32_t{0});
    Put(kind);
    Put(static_cast<uint8_t>(to));
  }
  // Completes the record by writing its size.
  ~Writer() {
    Spill();
    const auto size = static_cast<uint32_t>(out_.size() - begin_ - sizeof(uint32_t));
    std::memcpy(out_.data() + begin_, &size, sizeof size);
  }
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  template <typename T>
  void Put(T value) {
    if (used_ + sizeof value > scratch_.size()) Spill();
    std::memcpy(scratch_.data() + used_, &value, sizeof value);
    used_ += sizeof value;
  }
  void PutBytes(std::string_view bytes) {
    Spill();
    out_.append(bytes);
  }
  void PutText(std::string_view text) {
    Put(static_cast<uint16_t>(text.size()));
    PutBytes(text);
  }
  // `set` must not be empty.
  void PutSet(const shard::PartitionSet& set) {
    Put(static_cast<uint8_t>(set.size() - 1));
    set.ForEach([this](session::PartitionId id) { Put(static_cast<uint8_t>(id)); });
  }

 private:
  void Spill() {
    out_.append(scratch_.data(), used_);
    used_ = 0;
  }

  std::string& out_;
  const size_t begin_;
  size_t used_ = 0;
  std::array<char, 96> scratch_;
};

// A read beyond the end returns zero or an empty view, and ok() is false from then on.
class Reader {
 public:
  explicit Reader(std::string_view bytes) : left_(bytes) {}

  bool ok() const { return ok_; }
  // True if all bytes were read, and no read went beyond the end.
  bool done() const { return ok_ && left_.empty(); }
  std::string_view rest() { return std::exchange(left_, {}); }

  template <typename T>
  T Take() {
    T value{};
    const std::string_view bytes = TakeBytes(sizeof value);
    if (!bytes.empty()) std::memcpy(&value, bytes.data(), sizeof value);
    return value;
  }
  std::string_view TakeBytes(size_t size) {
    if (size > left_.size()) {
      ok_ = false;
      left_ = {};
      return {};
    }
    const std::string_view bytes = left_.substr(0, size);
    left_.remove_prefix(size);
    return bytes;
  }
  std::string_view TakeText() { return TakeBytes(Take<uint16_t>()); }
  // Returns false if the set is truncated or names a partition that does not exist.
  bool TakeSet(uint32_t partitions, shard::PartitionSet* set) {
    for (int left = Take<uint8_t>() + 1; left > 0 && ok_; --left) {
      const auto id = Take<uint8_t>();
      if (id >= partitions) return false;
      set->Add(id);
    }
    return ok_;
  }

 private:
  std::string_view left_;
  bool ok_ = true;
};

}  // namespace skein::cluster::wire
