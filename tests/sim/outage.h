// One fault that lasts, in a simulated cluster under steady load.
//
// Purpose: where World tries the log protocol with many short faults and shards that run at random,
// this tries the membership rules. Beside the books it judges that every client is served while one
// machine's fault lasts, that no node is evicted without a cause, and that the cluster is whole
// again afterwards. The same seed gives the same run. Thread: confined to the run.
#pragma once

#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "tests/sim/backlog.h"
#include "tests/sim/books.h"
#include "tests/sim/client.h"
#include "tests/sim/fault.h"
#include "tests/sim/machines.h"
#include "tests/sim/visitors.h"

namespace skein::sim {

struct OutageOptions {
  uint64_t seed = 1;
  std::optional<Fault> fault = {};  // none: by the seed, as the number of nodes
  shard::NodeNumber nodes = 0;
  Flaw flaw = Flaw::kNone;
  bool trace = false;
};

class Outage {
 public:
  static constexpr TimeMs kServiceMs = 10'000;  // the promise
  static constexpr TimeMs kFaultMs = 25'000;

  explicit Outage(const OutageOptions& options);

  // What was broken; nothing: all promises were kept.
  std::vector<std::string> Run();
  Fault fault() const { return fault_; }
  shard::NodeNumber nodes() const { return nodes_; }
  const Books& books() const { return books_; }
  // The longest time of a client without a PUBACK, or without a SUBACK.
  TimeMs longest_wait() const { return longest_wait_; }

 private:
  struct Device {
    std::unique_ptr<Client> client;
    TimeMs connected_at = 0;
    TimeMs acknowledged_at = 0;
    TimeMs subscribed_at = 0;
    TimeMs back_at = 0;  // it has left by itself, and does not connect before
    size_t acknowledged = 0;
    size_t subscribed = 0;
    std::string probe = {};    // the filter whose SUBACK was awaited last
    bool keeps_probe = false;  // it stays subscribed, and others publish to it
  };

  void Pass(TimeMs ms);
  void Drive(Device* device);
  void Connect(Device* device);
  // A shard of a node that is ready; none: try again.
  std::optional<ShardId> DrawShard();
  void Act(Device* device);
  void JudgeTick();
  void JudgeReadiness(shard::NodeNumber number);
  void Suffer();
  void SufferNetwork();
  void SufferStore();
  void SufferAbsence();
  void SufferGrowingQueue();
  void RestartAll();
  void Wires(Wire wire, bool all_peers, bool both_ways);
  void LosePackets(int percent, bool all_peers);
  void Repeat(int times, TimeMs bad_ms, TimeMs good_ms, const std::function<void(bool bad)>& set);
  void Heal();
  bool IsWhole() { return machines_->IsWhole(nodes_ - (fault_ == Fault::kLeaves ? 1u : 0u)); }
  void Judge();
  uint64_t Chance(uint64_t below) { return random_() % below; }
  TimeMs now() { return machines_->node().now(); }

  const OutageOptions options_;
  std::mt19937_64 random_;
  const Fault fault_;
  const shard::NodeNumber nodes_;
  const shard::NodeNumber victim_;
  const shard::NodeNumber other_;
  cluster::CopyPolicy policy_;
  std::unique_ptr<Machines> machines_;
  Books books_;
  std::vector<Device> devices_;
  std::unique_ptr<Visitors> visitors_;    // only where all is planned
  std::unique_ptr<Backlog> backlog_;      // null: queues are far from the quota
  std::vector<bool> starting_;            // by node: its process has not been ready yet
  std::optional<std::string> to_retain_;  // by the first device; empty: a deletion
  int ticks_given_up_ = 0;
  // For 3 s from then on only to newer subscriptions, and transient clients make none: no other
  // answer that they wait for holds a PUBACK back.
  TimeMs publish_to_new_since_ = 0;
  bool publishing_ = true;
  TimeMs longest_wait_ = 0;
};

}  // namespace skein::sim
