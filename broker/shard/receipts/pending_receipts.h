// Receipts that are in a partition's log and have not reached their subscribers yet.
//
// Purpose: publishes a receipt when it is durable, and erases it when its subscribers have it. The
// partition's next owner publishes what is left. A receipt is stored as a will that is due. Unlike
// a will, it is published again after a refusal, and it delays no hand-over. Thread: confined to
// the shard. Limits: beyond kMaxBytes, a partition whose receipts are refused loses new ones.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "broker/shard/kernel/client_entries.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::receipts {

class PendingReceipts final : public Module, private Uses<Env, ClusterMap, Partitions, Journal> {
 public:
  static constexpr uint64_t kMaxBytes = uint64_t{32} << 20;
  static constexpr size_t kSlice = 1'024;  // of one partition, published at a time
  static constexpr TimeMs kRetryMs = 1'000;
  static constexpr TimeMs kWarnEveryMs = 10'000;

  // Publishes a receipt. It calls `done` once, maybe before it returns.
  using Publisher =
      std::function<void(const mqtt::MessagePtr& receipt, std::function<void(bool refused)> done)>;

  PendingReceipts(Uses uses, clients::ClientEntries* entries, Publisher publish)
      : Uses(uses), entries_(*entries), publish_(std::move(publish)) {}

  void Add(session::PartitionId partition, std::string_view client_id, mqtt::MessagePtr receipt);
  bool congested() const { return bytes_ > kMaxBytes / 4; }

  void RestoreEntry(const session::ClientEntry& entry) override;
  void OnRecovered() override { recovered_ = true; }
  // A retry needs no timer, because the shard takes a turn every second.
  bool OnDurable(session::Lsn /*durable*/) override { return bytes_ > 0 && PublishDue(); }

 private:
  struct Stored {
    session::SessionKey key;
    mqtt::MessagePtr receipt;
    session::Lsn lsn = {};
  };
  struct Backlog {
    std::deque<Stored> waiting;
    uint64_t bytes = 0;    // also of the receipts that are under way
    bool refused = false;  // one receipt is tried at `retry_at`, and the others wait for its answer
    TimeMs retry_at = 0;
  };

  void Enqueue(Stored stored);
  void ReportLost(std::string_view client_id);
  // Both return true if more receipts can leave at once.
  bool PublishDue();
  bool PublishSlice(const std::shared_ptr<Backlog>& backlog);
  void Publish(const Stored& stored, const std::shared_ptr<Backlog>& backlog);
  void OnAnswer(const Stored& stored, bool refused, Backlog* backlog);

  clients::ClientEntries& entries_;
  const Publisher publish_;
  // Answers hold weak pointers, because they can come after the partition has left.
  PerPartition<std::shared_ptr<Backlog>> backlogs_{partitions_};
  uint64_t bytes_ = 0;  // at least the sum of the backlogs; PublishDue() makes it exact
  bool recovered_ = false;
  TimeMs next_warning_ = 0;
};

}  // namespace skein::shard::receipts
