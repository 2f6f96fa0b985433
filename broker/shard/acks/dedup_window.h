// Which QoS 2 messages this shard's sessions have: the deduplication window.
//
// Purpose: a QoS 2 message may come twice from another shard or node, when a process has died or a
// link has broken before anybody could say that it arrived. Each is known by an id that is the same
// every time (DedupId). What the durable sessions of a partition have is recorded in the same
// commit as their copy of the message, so whoever owns the partition next has it, also after a
// restart: in the store it is the queue of a session of the partition with a client id that no
// client can have. What transient sessions have ends with them. Thread: confined to the shard.
// Limits: the last kMaxAPartition of each partition, kMaxTransient of transient sessions; a message
// that was forgotten and comes again is delivered twice.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::publish {

// What a shared group is given is another message than what others are. 0 stays 0.
uint64_t GroupDedupId(uint64_t id, std::string_view group);
// Tells a refused message from another one with its packet id, see session::Inbound::Refuse().
uint64_t ContentHash(std::string_view topic, std::string_view payload);

class DedupWindow final : public Module, private Uses<Partitions, Journal> {
 public:
  static constexpr size_t kMaxAPartition = 4'096;
  static constexpr size_t kMaxTransient = 16'384;

  explicit DedupWindow(Uses uses);

  bool RestoreQueue(const session::SessionImage& image) override;
  // Until the whole window is read, nobody may be given a message that came before.
  bool IsLoading(session::PartitionId partition) const override;

  // All sessions of the partition that want it have it; or all transient sessions.
  bool Has(uint64_t id, session::PartitionId partition) const;
  bool TransientHave(uint64_t id) const { return transient_.ids.contains(id); }
  // Some session of this shard has it: of a shared group that is enough.
  bool AnybodyHas(uint64_t id) const;

  void Remember(uint64_t id, session::PartitionId partition);
  void RememberTransient(uint64_t id) { transient_.Add(id, kMaxTransient); }
  void TakePages();

 private:
  // The last ones, in order.
  struct Ids {
    absl::flat_hash_set<uint64_t> ids;
    std::deque<uint64_t> order;

    void Add(uint64_t id, size_t maximum);
  };
  struct Window {
    session::SessionKey key;
    uint64_t first_sequence = 1;
    uint64_t last_sequence = 0;
    session::QueueCursor cursor;
    Ids ids;
  };

  Window& Open(session::PartitionId partition);
  void Load(Window* window);

  const mqtt::MessagePtr entry_;  // stands for each message
  PerPartition<Window> windows_{partitions_};
  Ids transient_;
  PageReads<Window*> pages_{&journal_.queues(), {kMaxAPartition, UINT64_MAX}};
};

}  // namespace skein::shard::publish
