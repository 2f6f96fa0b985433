// The port to the large payloads that frames and snapshots name.
//
// Purpose: a node stores a large payload once, apart from all logs, so a frame may be stored only
// when the payloads that it names are (docs/adr/0023). A payload stays on the disk while a queue
// has it or a PayloadHold is alive. Thread: one instance a shard, confined to it; holds may be
// dropped on any thread, at any time. Errors: as SessionStore.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "broker/base/large_payload.h"
#include "broker/base/types.h"
#include "broker/session/store.h"

namespace skein::replication {

struct LogFrame;
struct StatePart;

// One for each payload of a node.
struct HeldPayload {
  explicit HeldPayload(const PayloadId& named) : id(named) {}

  const PayloadId id;
  // It is on the disk no later than any record that is appended from now on.
  std::atomic<bool> stored{false};
  // When a shard of this node last asked another node for it; 0: none has.
  std::atomic<TimeMs> asked_at{0};
};
using PayloadHold = std::shared_ptr<HeldPayload>;
using PayloadHolds = std::vector<PayloadHold>;

// As LogFrame and StatePart have them; null for none.
inline std::shared_ptr<const void> Bundle(PayloadHolds holds) {
  if (holds.empty()) return nullptr;
  return std::make_shared<const PayloadHolds>(std::move(holds));
}

// The sizes of the payloads in what Bundle() has made.
inline uint64_t BytesOfBundle(const std::shared_ptr<const void>& bundle) {
  uint64_t bytes = 0;
  if (bundle == nullptr) return bytes;
  for (const PayloadHold& hold : *static_cast<const PayloadHolds*>(bundle.get()))
    bytes += hold->id.size;
  return bytes;
}

struct PayloadRead {
  PayloadId id;
  uint64_t token = 0;       // of the asker
  LargePayloadPtr payload;  // the answer; null: this node does not have it
};

class Payloads {
 public:
  virtual ~Payloads() = default;

  // The payloads that it names, whether this node has them or not.
  virtual PayloadHolds Hold(const LogFrame& frame) = 0;
  virtual PayloadHolds Hold(const StatePart& part) = 0;
  // While the result is alive, no payload that a queue of the partition lets go is deleted.
  virtual std::shared_ptr<const void> HoldAll(session::PartitionId partition) = 0;

  // Stores a payload of another node: a record like those of sessions, with a number of its own.
  // Every shard is woken when it is stored.
  virtual session::Lsn Store(LargePayloadPtr payload) = 0;

  // The answer comes by TakeRead(), any time later.
  virtual void Read(const PayloadRead& request) = 0;
  virtual void TakeRead(std::vector<PayloadRead>* answers) = 0;
};

}  // namespace skein::replication
