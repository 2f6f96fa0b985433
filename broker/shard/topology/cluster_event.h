// What the links and the membership core tell every shard of a node.
//
// Purpose: one type for each event, so a handler that misses a kind does not compile. Thread:
// values; each shard gets a copy, in the order in which the events happened.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <variant>
#include <vector>

#include "broker/base/types.h"
#include "broker/session/store.h"
#include "broker/shard/replication/row.h"
#include "broker/shard/topology/site.h"

namespace skein::shard {

class RouteStream;  // route_stream.h

// A row of the partition table as the coordinator has it.
struct PlacedRow {
  session::PartitionId partition = 0;
  replication::Row row;
  uint32_t since = 0;              // the epoch in which the present owner took over
  std::vector<NodeNumber> wanted;  // the nodes that should have a copy, the next owner first
  bool starved = false;            // live copies exist, but fewer than cluster.min_copies
  NodeNumber home = kNoNode;       // the owner if all nodes were active
};

// All connections of the link to a peer are open. Each follows as a LinkConnection.
struct LinkUp {
  NodeNumber node = 0;
  ShardId shards = 0;         // of the peer
  uint32_t epoch = 0;         // tells this link from earlier links to the peer
  bool same_process = false;  // the previous link went to the same process
  std::shared_ptr<RouteStream> routes;
  bool retained_syncs = false;  // both nodes sync each commit (docs/adr/0058)
  Site site = {};
};

struct LinkDown {
  NodeNumber node = 0;
};

// Asks for padding to be sent to a peer, which shows whether the link is clogged.
struct LinkProbe {
  NodeNumber node = 0;
};
inline constexpr size_t kProbeBytes = 250'000;

struct EvictionChanged {
  NodeNumber node = 0;
  bool evicted = false;  // false: the node is a member
  bool planned = false;  // it has announced that it stops or leaves; told before its links end
};

struct RowsChanged {
  std::vector<PlacedRow> rows;
};

// Operations that need every member wait for these nodes, also while they are unlinked.
struct MembersChanged {
  std::vector<NodeNumber> members;
  bool some_away = false;  // the cluster has other nodes, which may return
};

// These members are unlinked, and no acknowledgement waits for their eviction.
struct MembersExcused {
  std::vector<NodeNumber> members;
};

struct LeaseChanged {
  bool counted = false;        // the other nodes count this node as a member
  TimeMs until = 0;            // they do so at least until then
  TimeMs confirmed_until = 0;  // until then every member's SUBACKs wait for this node
};

struct ClockDispute {
  bool disputed = false;  // false: the nodes' clocks agree again
};

// The node may let clients in, once it knows the members' routes.
struct NodeAdmitted {
  bool clock_disputed = false;
};

// The node is drained, out of service or waiting to join, so its clients have to go elsewhere.
struct NodeRetired {
  bool planned = false;  // clients are sent away at the pace of a drain, not all at once
};

struct DrainBegun {
  TimeMs until = 0;  // when all clients have to be gone
  bool refuse_clients = false;
  bool stops = false;  // the process is about to end, so no client is waited for after `until`
};

// The node has more than its share of clients. It closes only connections that are older than the
// current lap, so a client that comes back is not closed again in that lap.
struct CloseSockets {
  std::shared_ptr<std::atomic<int64_t>> left;  // all shards count it down
  bool new_lap = false;
};

using ClusterEvent = std::variant<LinkUp, LinkDown, LinkProbe, EvictionChanged, RowsChanged,
                                  MembersChanged, MembersExcused, LeaseChanged, ClockDispute,
                                  NodeAdmitted, NodeRetired, DrainBegun, CloseSockets>;

}  // namespace skein::shard
