// Large payloads for a JournalStore.
//
// Purpose: has frames and snapshots name a payload, so that followers must fetch it before they may
// store them. The payload is the bytes of the frame or part itself. It is never deleted. Thread:
// confined to the test.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/replication/logs.h"
#include "broker/shard/replication/payloads.h"

namespace skein::shard {

class JournalPayloads final : public replication::Payloads {
 public:
  // append: adds a record that says nothing.
  explicit JournalPayloads(std::function<session::Lsn()> append) : append_(std::move(append)) {}

  replication::PayloadHolds Hold(const replication::LogFrame& frame) override {
    return Named(*frame.bytes);
  }
  replication::PayloadHolds Hold(const replication::StatePart& part) override {
    return Named(part.bytes);
  }
  std::shared_ptr<const void> HoldAll(session::PartitionId /*partition*/) override { return {}; }
  session::Lsn Store(LargePayloadPtr payload) override {
    Put(std::move(payload));
    return append_();
  }
  void Read(const replication::PayloadRead& request) override { reads_.push_back(request); }
  void TakeRead(std::vector<replication::PayloadRead>* answers) override {
    for (replication::PayloadRead& read : std::exchange(reads_, {})) {
      read.payload = entries_[read.id].payload;
      answers->push_back(std::move(read));
    }
  }

  // This store has made a frame or a part with these bytes.
  void Made(const std::string& bytes) {
    if (Names(bytes)) Put(std::make_shared<const LargePayload>(bytes));
  }
  bool HasAllOf(const std::string& bytes) { return !Names(bytes) || Named(bytes)[0]->stored; }
  bool busy() const { return !reads_.empty(); }
  void Crash() {
    reads_.clear();
    absl::erase_if(entries_, [](const auto& each) { return each.second.payload == nullptr; });
  }
  void Lose() { entries_.clear(); }

 private:
  struct Entry {
    replication::PayloadHold hold;
    LargePayloadPtr payload;
  };

  // Some do not, and must wait behind those that do.
  static bool Names(const std::string& bytes) { return !bytes.empty() && bytes[0] % 3 != 1; }
  Entry& EntryOf(const PayloadId& id) {
    Entry& entry = entries_[id];
    if (entry.hold == nullptr) entry.hold = std::make_shared<replication::HeldPayload>(id);
    return entry;
  }
  replication::PayloadHolds Named(const std::string& bytes) {
    if (!Names(bytes)) return {};
    return {EntryOf(LargePayload(bytes).id()).hold};
  }
  void Put(LargePayloadPtr payload) {
    Entry& entry = EntryOf(payload->id());
    entry.payload = std::move(payload);
    entry.hold->stored = true;
  }

  const std::function<session::Lsn()> append_;
  absl::flat_hash_map<PayloadId, Entry> entries_;
  std::vector<replication::PayloadRead> reads_;
};

}  // namespace skein::shard
