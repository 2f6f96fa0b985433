// What the simulator has done to its machines, and when.
//
// Purpose: the judges take their excuses from here. Each excuse begins with something that the
// simulator did, so a broker's wrong view of the cluster cannot excuse its own effects. A broker
// can only end an excuse early, by resuming within kRecoveryMs. Thread: confined to the run.
// Limits: a period includes both ends, and a state counts until the time at which the next begins.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "broker/base/types.h"

namespace skein::sim {

struct Period {
  TimeMs from = 0;
  TimeMs to = 0;
};

class FaultLog {
 public:
  // A calm cluster needs at most so long to store a record, or to deliver a message.
  static constexpr TimeMs kSettleMs = 2'000;
  // After a fault, loading a partition and exchanging its routes may take so long.
  static constexpr TimeMs kRecoveryMs = 10'000;

  struct Node {
    bool runs = true;
    bool serves = true;   // it accepts clients
    bool drains = false;  // it was told to stop, or is no longer a member
    bool reaches_store = true;
    std::vector<bool> links = {};  // by peer: mail passes both ways. Its own entry equals `runs`.
    std::vector<size_t> owners = {};  // by partition, as this node has last read them
    // By partition: it is out of reach, or recovers. Record() fills this in.
    std::vector<bool> waits = {};

    bool operator==(const Node&) const = default;
  };
  struct Partition {
    size_t owner = 0;    // in the coordinator's store; beyond the nodes: it has none
    bool moves = false;  // another node is to own it

    bool operator==(const Partition&) const = default;
  };
  struct State {
    std::vector<Node> nodes = {};
    std::vector<Partition> partitions = {};
    bool impaired = false;  // a disk, a link or the way to the coordinator is slow or failing

    bool operator==(const State&) const = default;
  };

  // Returns true if the node delivers to the partition again.
  using HasResumed = std::function<bool(size_t node, size_t partition)>;

  // Call it after each change, and at least once a tick.
  void Record(TimeMs now, const State& given, const HasResumed& has_resumed);

  // The node ran, and had no link to the partition's owner.
  bool WasCutOff(size_t node, size_t partition, Period period) const;
  // The node had no link to one of its peers.
  bool LackedLink(size_t node, Period period) const;
  // The node ran, and did not reach the coordinator.
  bool LackedStore(size_t node, Period period) const;
  // The node had not yet reached every partition since it started, or returned to the cluster.
  bool LackedRoutes(size_t node, Period period) const;
  // The partition moved, or a node that served clients could not deliver to its owner.
  bool WasUnavailable(size_t partition, Period period) const;
  // The node or the partition's owner was drained, or the partition moved.
  bool WasDrained(size_t node, size_t partition, Period period) const;
  // The partition went to another node by `until`, and that node had had no link to the old owner
  // at some time of the period. So the new owner may lack what the old one wrote then.
  bool WasTakenAcrossCut(size_t partition, Period period, TimeMs until) const;
  // A node served clients, and had not yet reached every partition since its start.
  bool HadUnknownSessions(Period period) const;

  // All nodes served and were linked, nothing was impaired, and no partition moved.
  bool WasCalm(Period period) const;
  // Returns when the cluster had first been calm for kSettleMs from `since` on. All work that began
  // before `since` was finished by then. Returns kNever if it has not been.
  TimeMs SettledAt(TimeMs since) const;
  size_t OwnerAt(size_t partition, TimeMs at) const;
  // Returns when the node's process first ended from `since` on; kNever if it has not.
  TimeMs EndOf(size_t node, TimeMs since) const;
  // The process of a node ended in the period, after it had owned the partition in the period.
  bool HasLostOwner(size_t partition, Period period) const;

 private:
  struct Entry {
    Period period;
    State state;
  };

  // Returns true if test(state) holds at some time of the period.
  template <class Test>
  bool Ever(Period period, Test test) const;
  void FindWaits(TimeMs now, State* state, const HasResumed& has_resumed);
  bool ChangedOwner(size_t partition, Period period) const;

  std::vector<Entry> entries_;
  State last_given_;
  std::vector<TimeMs> waits_until_;  // by node and partition; kNever: it is out of reach
  bool recovers_ = false;            // some wait can end without a change of the state
};

}  // namespace skein::sim
