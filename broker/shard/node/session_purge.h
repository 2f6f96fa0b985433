// Ends the sessions of one shard whose clients have been offline for long.
//
// Purpose: one pass over the sessions. Each is judged and ended in one step of the shard, so a
// client that has come back keeps its session. Connectors, queues and streams have no client, and
// are never ended. Thread: Step() runs on the shard as a Question; the asker reads result() after
// it. Limits: a pass stops after kMostEnded sessions or kPassMs, so that its asker still waits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/shard/inspect/client_scan.h"
#include "broker/shard/inspect/question.h"

namespace skein::shard {

class SessionPurge {
 public:
  static constexpr size_t kSlice = 2'000;
  static constexpr size_t kCostOfEnd = 20;  // as kSlice counts
  static constexpr uint64_t kMostEnded = 20'000;
  static constexpr TimeMs kPassMs = 400;

  struct Order {
    inspect::ClientQuery query;  // needs `offline_for`
    bool dry_run = false;
  };
  struct Result {
    void Merge(const Result& other);

    uint64_t sessions = 0;
    uint64_t messages = 0;
    uint64_t bytes = 0;
    bool more = false;
    std::vector<uint32_t> covered;  // the partitions that were served here during the whole pass
  };

  explicit SessionPurge(Order order) : order_(std::move(order)) {}

  inspect::Question::Left Step(Core* core);
  const Result& result() const { return result_; }

 private:
  // Returns true when the pass is over.
  bool EndSome(Core* core);

  const Order order_;
  size_t slot_ = 0;
  TimeMs stop_at_ = 0;
  uint64_t moves_ = 0;  // see ClusterMap::moves()
  bool over_ = false;
  session::Lsn last_record_ = {};
  Result result_;
};

}  // namespace skein::shard
