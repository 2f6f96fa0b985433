// What queues count towards a quota.
//
// Purpose: sums the costs of the messages that sessions hold, and corrects the sum so that a large
// payload counts once: in the whole node's quota, and in a user's share of it.
// Thread: a budget is confined to its shard; NodePayloads and NodeAccount are shared by the shards.
// Limits: 16 bytes of memory for each different payload in each budget that holds it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/mqtt/message.h"

namespace skein::session {

// The large payload of one message in a queue.
struct QueuedPayload {
  uint64_t sequence = 0;
  uint64_t key = 0;  // PayloadId::prefix(), or see UnstoredPayloadOf()
  uint32_t size = 0;
  bool operator==(const QueuedPayload&) const = default;
};
// Needs a message that has one.
QueuedPayload PayloadOf(uint64_t sequence, const mqtt::Message& message);
// The same without hashing the bytes, for a message that may never be stored. The key is the
// payload's address, so it lasts only as long as the message.
QueuedPayload UnstoredPayloadOf(uint64_t sequence, const mqtt::Message& message);

// How many holders each payload has.
class PayloadCounts {
 public:
  // True: it is the payload's first holder; its last one.
  bool Add(const QueuedPayload& payload);
  bool Remove(const QueuedPayload& payload);

  uint32_t holders(uint64_t key) const;
  // Of the payloads that have a holder.
  uint64_t bytes() const { return bytes_; }
  // Each of them once.
  std::vector<QueuedPayload> List() const;

 private:
  struct Held {
    uint32_t holders = 0;
    uint32_t size = 0;
  };

  absl::flat_hash_map<uint64_t, Held> holders_;
  uint64_t bytes_ = 0;
};

// The same for a node: the holders are shards. Thread: any.
class NodePayloads {
 public:
  virtual ~NodePayloads() = default;

  virtual void Add(const QueuedPayload& payload) = 0;
  virtual void Remove(const QueuedPayload& payload) = 0;
  virtual uint32_t holders(uint64_t key) const = 0;
  virtual uint64_t bytes() const = 0;
};

// The sum of one budget on each shard, for a limit that must not depend on the number of shards.
struct NodeAccount {
  uint64_t counted() const { return bytes.load(std::memory_order_relaxed) + payloads->bytes(); }

  std::unique_ptr<NodePayloads> payloads;
  std::atomic<uint64_t> bytes{0};   // without large payloads
  std::atomic<uint64_t> raised{0};  // a higher maximum, for queues that were inherited
};

// Bytes of messages that sessions of one shard hold together: those of a user, or all.
struct QueueBudget {
  void Add(uint64_t bytes) {
    for (QueueBudget* each = this; each != nullptr; each = each->whole) {
      each->used += bytes;
      each->Report();
    }
  }
  void Subtract(uint64_t bytes) {
    for (QueueBudget* each = this; each != nullptr; each = each->whole) {
      each->used -= bytes;
      each->Report();
    }
  }
  // Of a message whose whole cost is added and subtracted as any other's.
  void AddPayload(const QueuedPayload& payload);
  void RemovePayload(const QueuedPayload& payload);

  // From now on the maximum holds for the account, to which this budget adds what it has.
  void Join(std::shared_ptr<NodeAccount> shared);

  uint64_t without_payloads() const { return used - std::min(used, in_payloads); }
  // With each large payload once.
  uint64_t counted() const {
    return without_payloads() + (node == nullptr ? payloads.bytes() : node->bytes());
  }
  // What counts against limit().
  uint64_t charged() const { return account == nullptr ? counted() : account->counted(); }
  uint64_t limit() const {
    return account == nullptr ? maximum : std::max(maximum, account->raised.load());
  }
  bool heavy() const { return whole != nullptr && used >= whole->heavy_from; }
  uint64_t heavy_maximum() const { return maximum - std::min(maximum, reserve); }
  // A quick test: false if charged() is within limit().
  bool may_exceed() const { return account == nullptr ? used > maximum : charged() > limit(); }
  // One more message with this payload would not count it again.
  bool Counts(uint64_t key) const {
    if (account != nullptr) return account->payloads->holders(key) > 0;
    return (node == nullptr ? payloads.holders(key) : node->holders(key)) > 0;
  }
  bool Counts(const mqtt::Message& message) const {
    return Counts(UnstoredPayloadOf(0, message).key) || Counts(PayloadOf(0, message).key);
  }
  // One queue entry's part of the payload, if all entries of the node share it equally; about.
  uint64_t PartOf(const QueuedPayload& payload) const;

  uint64_t used = 0;  // each message with its whole cost
  uint64_t maximum = UINT64_MAX;
  // Of the shard's whole: a part that uses `heavy_from` or more, and cannot be cut, leaves the last
  // `reserve` bytes of the maximum to the other users.
  uint64_t heavy_from = UINT64_MAX;
  uint64_t reserve = 0;
  uint64_t in_portions = 0;  // of a tenant, beside `used`; see TenantPortions
  bool of_connectors = false;
  QueueBudget* whole = nullptr;          // of which this is a part
  uint64_t in_payloads = 0;              // so much of `used` is large payloads
  PayloadCounts payloads;                // the holders are queue entries
  std::shared_ptr<NodePayloads> node;    // only of the shard's whole; null: there are no others
  std::shared_ptr<NodeAccount> account;  // see Join()

 private:
  void Report() {
    if (account == nullptr) [[likely]]
      return;
    const uint64_t bytes = without_payloads();
    account->bytes.fetch_add(bytes - std::exchange(reported_, bytes), std::memory_order_relaxed);
  }

  uint64_t reported_ = 0;  // this budget's part of NodeAccount::bytes
};

}  // namespace skein::session
