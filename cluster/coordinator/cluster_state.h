// What the nodes of a cluster have agreed on.
//
// Purpose: who belongs to it, and where each partition is, as one text with a version; and the
// rules by which it changes, each from one state to the next. Nothing here knows where the text is
// kept, or who is alive: that its callers say. Thread: a value; the functions are pure. Errors: a
// text that makes no sense is refused as a whole.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/base/cluster_version.h"
#include "broker/base/types.h"
#include "broker/shard/replication/row.h"
#include "broker/shard/topology/peers.h"
#include "cluster/table/deal.h"

namespace skein::cluster {

enum class NodeStatus : uint8_t {
  kJoining,   // it serves nobody yet
  kActive,    // it may own partitions
  kStopping,  // it will be back: its copies stay, others own
  kDraining,  // it is to have nothing any more
  kAway,      // no member: it was evicted, has stepped aside, or has not joined yet
};
const char* NameOf(NodeStatus status);

struct NodeEntry {
  shard::NodeNumber number = 0;
  std::string address;             // where the others reach it
  replication::StoreId store = 0;  // 0: it is awaited with its backup, see FromBackup()
  uint64_t life = 0;               // grows with each start of its process on that data directory
  NodeStatus status = NodeStatus::kJoining;
  TimeMs since = 0;  // of the status; milliseconds since 1970
  // The version in which another node asked whether it is alive; 0: none does. See FailureDetector.
  uint64_t suspected = 0;
  std::string zone = {};     // empty: not known
  std::string unknown = {};  // see ClusterState
  std::string why = {};      // the evidence for kAway
  std::string machine = {};  // where this life runs; empty: not known
  uint32_t shards = 0;       // 0: not known

  void SetStatus(NodeStatus next, TimeMs now);
  void SetAway(TimeMs now, std::string evidence);
  // The others wait for it, and may not take what it owns.
  bool counted() const { return status != NodeStatus::kAway; }
  bool operator==(const NodeEntry&) const = default;
};

struct RowEntry {
  replication::Row row;  // epoch 0: nobody has ever owned it
  uint32_t since = 0;    // see shard::PlacedRow
  bool operator==(const RowEntry&) const = default;
};

struct ClusterState {
  static constexpr int kFirstFormat = 2;  // that is read
  static constexpr int kFormat = 4;

  std::string id;  // differs for every cluster that was ever formed
  uint64_t version = 0;
  std::map<std::string, NodeEntry> nodes;  // by name
  std::vector<RowEntry> rows;              // by partition
  uint32_t cluster_version = kOldestClusterVersion;
  // The fields that a newer program has written, as a JSON object, or empty. They are written back.
  std::string unknown;
  Deal deal;              // empty: there is none yet; see placement.h
  std::string dealt_for;  // a digest of the nodes that it was made for
  uint32_t copies = 0;    // of the node that registered last; 0: no node has recorded its number
  bool operator==(const ClusterState&) const = default;

  const NodeEntry* Find(shard::NodeNumber number) const;
  // Empty: there is no such node.
  std::string NameOf(shard::NodeNumber number) const;
  // How many of its copies in sync are on nodes that are counted.
  size_t LivingCopies(const replication::Row& row) const;
  // There are several of these, and they are all on the same machine.
  bool IsOnOneMachine(const replication::Row& row) const;
};

std::string Format(const ClusterState& state);
// A cluster version below kOldestClusterVersion is raised to that, so the next write converts the
// state. Unimplemented: of a version that is not known here. DataLoss: it makes no sense.
absl::StatusOr<ClusterState> ParseState(std::string_view text);

// --- rules ---

// The settings cluster.copies, min_copies and replace_after.
struct CopyPolicy {
  size_t copies = 2;  // 0: not set, see ChooseCopies()
  size_t min_copies = 1;
  TimeMs replace_after_ms = 300'000;
  bool fits_nodes = false;  // a cluster of fewer nodes than `copies` lacks nothing

  // A higher number acts on all nodes at once: the first node that has it is not ready until the
  // others have given it its copies, and a rolling restart waits for that.
  size_t CopiesIn(const ClusterState& state) const {
    return std::max<size_t>(copies, state.copies);
  }
  // A partition with fewer living copies is at risk.
  size_t DueCopies(const ClusterState& state) const {
    return fits_nodes ? std::min(CopiesIn(state), state.nodes.size()) : CopiesIn(state);
  }
  // The node has been offline for so long that others are to have its copies.
  bool HasGivenUp(const NodeEntry& node, TimeMs now) const {
    return !node.counted() && now - node.since >= replace_after_ms;
  }
};

// The node has started; `entry` but for its number, which stays or is the lowest that is free. With
// the same data directory a node that was counted stays so: it has missed nothing. With
// another one it has no copies any more, and partitions of which it had the last in-sync copy are
// orphaned, see AdoptOrphans(); returns how many. restored: the directory is the backup that an
// awaited node was to bring. ResourceExhausted: there are as many nodes as there can be.
absl::StatusOr<size_t> Register(const std::string& node, NodeEntry entry, ClusterState* state,
                                bool restored = false);

// What a node has to do about its store before it registers. The store keeps its id; unless it is
// set aside, TakeOutOfSync() follows.
enum class StoreVerdict : uint8_t {
  kTrust,
  kReverted,  // a process has started on it since: it was put back to an older state
  kSetAside,  // it is damaged, and members have all its partitions in sync
  kSalvage,   // it is damaged, and what it has of some partition may be all that is left
};
// life: of the process that starts, counted by the store.
StoreVerdict JudgeStore(const std::string& node, replication::StoreId store, uint64_t life,
                        bool damaged, const ClusterState& state);
// The node leaves every in-sync set that has another store. Its other partitions stay with it, or
// are orphaned if it was reverted, since an older copy may be newer now. Returns how many are.
size_t TakeOutOfSync(shard::NodeNumber node, StoreVerdict verdict, ClusterState* state);

// A change that a shard of the node `by` has asked for. It is made if the row is what it was made
// from, takes nothing from an owner that is counted, and adds no copy of a node that is not. Either
// way the row has a later epoch afterwards, which is how the shard hears of it. A node that is not
// counted changes nothing at all.
void Change(session::PartitionId partition, shard::NodeNumber by, const replication::Change& change,
            ClusterState* state);

// The last frame of a node's log, by partition; 0: it has none.
using LogEnds = std::map<session::PartitionId, uint64_t>;
struct Adopted {
  size_t from_older_copies = 0;
  size_t empty = 0;
};
// An orphaned partition has lost all of its in-sync stores. Once all these nodes have said what
// they have of it, the one with the longest log owns it; if none has any, it starts empty.
Adopted AdoptOrphans(const std::map<shard::NodeNumber, LogEnds>& logs, const CopyPolicy& policy,
                     TimeMs now, ClusterState* state);

// Partitions that nobody has ever owned go to who should have them.
void Claim(const CopyPolicy& policy, TimeMs now, ClusterState* state);
// A node that forms a cluster with its sessions owns all partitions from the first state on.
// Otherwise an empty node could claim them while this one still reads its disk.
void ClaimAll(const std::string& node, ClusterState* state);

// The node owns an offline partition from now on, with whatever it has of it: what only the copies
// in sync had is lost. FailedPrecondition: one of these is back, or the node is not there.
absl::Status Promote(session::PartitionId partition, shard::NodeNumber node, ClusterState* state);

// The node is gone for good. Others that have copies go on; returns how many partitions are lost.
// NotFound: there is none.
absl::StatusOr<size_t> Remove(const std::string& node, ClusterState* state);
// A node that has not started in this cluster yet. It gets its partitions when it registers.
NodeEntry Awaited(shard::NodeNumber number, TimeMs since);
// The cluster that is formed from the backups of its nodes. It is another one, which knows nothing
// of where the original runs; each partition begins with what its owner's backup has.
ClusterState FromBackup(ClusterState state, std::string id, TimeMs now);
// How many partitions the node has a copy of.
size_t CopiesOf(const std::string& node, const ClusterState& state);
// Some partition would be offline without the node.
bool HoldsLastCopy(shard::NodeNumber node, const ClusterState& state);

// The nodes that may have copies. Their machines count only if all of them name one.
std::vector<Candidate> CandidatesOf(const ClusterState& state, const CopyPolicy& policy,
                                    TimeMs now);

}  // namespace skein::cluster
