// The machines of a simulated cluster, the network between them, and their coordinator.
//
// Purpose: runs the real cluster::MembershipCore of each node beside its shards, and plays what is
// I/O in the product: links with their pings and time-outs (cluster/link), the store with its
// compare-and-swap (Coordinator), disks, and a supervisor. Time passes in even ticks, so that it
// means something how long a client waits. Thread: confined to the run. A wrong clock shows in
// pings and in the shards; the membership cores measure their time-outs by the run's clock.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "cluster/coordinator/membership_core.h"
#include "tests/sim/fault_log.h"
#include "tests/unit/shard/harness.h"

namespace skein::sim {

// Each takes a rule of docs/adr/0026 away, to show that the judges find it.
enum class Flaw : uint8_t {
  kNone,
  kDropsOnItsOwn,       // an owner drops a copy that does not answer, member or not
  kRefusalIsVerdict,    // a refused connection evicts a peer
  kStaysUnlinked,       // of two unlinked members none steps aside
  kNoHeartbeat,         // a dead connection for mail is not noticed
  kKeepsSubscribers,    // transient subscribers stay connected over a gap
  kIgnoresDisk,         // neither the node nor its peers mind a hung disk
  kIgnoresClock,        // clocks are not compared
  kEmptyInherits,       // no older copy is looked for
  kReadyWithoutCopies,  // a node that starts is ready once it serves
  kTrustsItsStore,      // a damaged or reverted store goes on as an in-sync copy
  kIgnoresLoss,         // lost packets are not counted
  kHandsBackOnce,       // these two: see relay_races.h
  kEndsWhileMoved,
  kRefusalEndsLease,  // SUBACK does not wait for a peer whose port refuses
  kHasty,             // nodes are evicted after 2 s
  kIgnoresClogs,      // mail that waits for a link is not measured
};
inline constexpr int kFlaws = static_cast<int>(Flaw::kIgnoresClogs);

enum class Wire : uint8_t { kOpen, kDrops, kRejects };

inline std::string NodeName(shard::NodeNumber number) {
  return "n" + std::to_string(number);
}

class Machines {
 public:
  static constexpr TimeMs kTickMs = 100;

  // Fewer than a node has: a run costs a fraction, and clients share them more often.
  static constexpr uint32_t kPartitions = 32;

  struct Options {
    shard::NodeOptions node;  // but for what the coordinator decides
    cluster::CopyPolicy policy;
    Flaw flaw = Flaw::kNone;
    bool trace = false;
    int64_t bytes_a_second = 0;  // of mail, on each link; 0: there is no limit
  };
  // What a test may do to a machine at any time.
  struct Condition {
    bool stalled = false;
    bool dark = false;  // while no process runs, its port does not refuse either
    bool reaches_store = true;
    bool full = false;
    TimeMs sync_ms = 0;  // kNever: the disk hangs
    TimeMs clock_ahead_ms = 0;
    std::vector<Wire> to = {};   // by peer: what becomes of packets to it
    int64_t bytes_a_second = 0;  // of mail, on each link to and from it; 0: see Options
    size_t largest_packet = 0;   // larger ones are dropped on its links; 0: none is
    std::vector<int> loss_percent = std::vector<int>(shard::kMaxNodes);  // the same, if open
  };

  Machines(const Options& options, std::mt19937_64* random);
  ~Machines();

  // A tick of links and membership, in which the shards do not run; and one in which they do.
  void TickMembership();
  void Tick();
  // For a test that runs the shards at its own pace.
  void RunDisk(shard::NodeNumber number);
  bool Acts(shard::NodeNumber number) const;
  bool CarriesMail(shard::NodeNumber from, shard::NodeNumber to) const;

  shard::Node& node() { return *node_; }
  const cluster::ClusterState& state() const { return store_; }
  const FaultLog& log() const { return log_; }
  Condition& condition(shard::NodeNumber number);
  // One connection of the present link takes nothing any more.
  void KillConnection(shard::NodeNumber a, shard::NodeNumber b);
  // The link breaks, and only `at` knows it so far.
  void ResetLink(shard::NodeNumber at, shard::NodeNumber peer);
  void Kill(shard::NodeNumber number);
  // What happens to the disk while no process runs. Damage spares the partitions that no other
  // store has in sync, so that all can be expected back.
  void LoseDisk(shard::NodeNumber number);
  void DamageDisk(shard::NodeNumber number);
  void RevertDisk(shard::NodeNumber number);  // to what PhotographDisk() saw
  void PhotographDisk(shard::NodeNumber number);
  // All machines stand still for so long.
  void Skip(TimeMs ms);
  // As soon as it can, if no process runs.
  void Start(shard::NodeNumber number);
  // SIGTERM; or `skeinmqctl cluster leave`. The process ends by itself.
  void Terminate(shard::NodeNumber number);
  void Leave(shard::NodeNumber number);

  bool Runs(shard::NodeNumber number) const;
  bool Serves(shard::NodeNumber number) const;
  bool IsReady(shard::NodeNumber number) const;
  // So many nodes are ready, and each partition is where it should be.
  bool IsWhole(size_t nodes) const;
  // How often a member has stopped being one.
  int evictions() const { return evictions_; }

  // A process has ended, or has sent its clients away.
  std::function<void(shard::NodeNumber)> on_death = [](shard::NodeNumber) {};
  std::function<void()> on_link_end = [] {};
  std::function<void()> on_round = [] {};  // of mail
  // False: the node's shards do not hear of it.
  std::function<bool(shard::NodeNumber, const shard::ClusterEvent&)> on_decision;

 private:
  class Machine;

  static constexpr int kRoundsATick = 5;

  bool Register(Machine* machine);
  void Boot(Machine* machine);
  void MakeCore(Machine* machine);
  void RunLink(Machine* at, Machine* peer);
  bool MustEnd(const Machine& at, const Machine& peer) const;
  void Ping(Machine* at, const Machine& peer);
  void LosePackets(Machine* at, const Machine& peer);
  bool Passes(const Machine& a, const Machine& b) const;
  void RunShards();
  void Carry(Machine* from, const Machine& to);
  void Step(Machine* machine);
  void Tell(Machine* machine, const shard::ClusterEvent& event);
  void StepStop(Machine* machine);
  void AskStore(Machine* machine);
  void Tamper(const Machine& machine, cluster::ClusterState* next) const;
  void Write(cluster::ClusterState next);
  void Place(const cluster::ClusterState& state);
  void Log();
  FaultLog::Node Describe(const Machine& machine) const;
  bool OneIn(uint64_t n) { return random_() % n == 0; }
  TimeMs now() const { return node_->now(); }
  shard::NodeNumber nodes() const { return options_.node.nodes; }
  // Of the node.
  std::vector<ShardId> ShardsOf(shard::NodeNumber number) const;

  const Options options_;
  const TimeMs evict_ms_;
  std::mt19937_64& random_;
  cluster::ClusterState store_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::unique_ptr<shard::Node> node_;
  FaultLog log_;
  std::vector<FaultLog::Partition> logged_partitions_;  // of store_ at logged_version_
  uint64_t logged_version_ = 0;
  int evictions_ = 0;
  int ticks_ = 0;
};

}  // namespace skein::sim
