// What a shard is told when it is made.
//
// Purpose: its place in node and cluster, listeners and limits. Thread: values, read on any.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/base/rate.h"
#include "broker/base/types.h"
#include "broker/shard/replication/partition_row.h"
#include "broker/shard/replication/row.h"
#include "broker/shard/topology/definitions.h"
#include "broker/shard/topology/share_strategy.h"
#include "broker/shard/topology/site.h"

namespace skein::shard {

// A listener as the protocol sees it.
struct ListenerInfo {
  std::string name;
  bool allow_anonymous = false;
  uint32_t max_connections = UINT32_MAX;  // more are closed at accept
  uint32_t max_handshakes = UINT32_MAX;   // connections without an accepted CONNECT; as above
  // PUBLISH of one client a second; more are read later. 0: no limit.
  uint32_t publish_rate = 0;
  uint64_t publish_bytes = 0;
  // A client that has been over these for so long without a rest gets DISCONNECT 0x96; 0: never.
  TimeMs publish_patience_ms = 0;
  // PUBLISH of all clients of the listener a second. 0: no limit.
  uint32_t total_publish_rate = 0;
  uint64_t total_publish_bytes = 0;
  // What they share; set when there is a limit.
  std::shared_ptr<SharedRates> total;
  bool internal = false;              // of the connectors; it has no socket
  bool mounts_response_topic = true;  // of its clients that have a tenant
  std::string tenant = {};            // of all its clients; empty: their credentials may name one
  uint32_t tcp_keep_alive = 0;        // seconds between the probes of an idle connection; 0: none
  bool http = false;  // its transport makes a client for each caller (docs/adr/0072)
};

// What is the same for a broker and for each of its shards.
struct CommonOptions : Definitions {
  uint32_t partitions = 256;
  NodeNumber node = 0;
  Site site;
  // Who belongs to the cluster, as far as it is known at the start.
  std::vector<NodeNumber> members;
  // The partition table as far as it is known at the start; empty: there is no cluster.
  std::vector<PartitionRow> table;
  // The same with who has copies; empty: partitions stay where they are, in one copy.
  std::vector<replication::Row> rows;
  replication::StoreId store = 0;  // names the data directory
  bool damaged = false;            // a copy that is not in sync is replaced, not caught up
  uint32_t copies = 1;             // of each partition
  uint32_t min_copies = 1;         // no row is made smaller
  TimeMs lease_ms = 0;             // cluster.lease_seconds; 0: there is no coordinator
  TimeMs join_timeout_ms = 0;      // how long the runner waits for the other nodes before it serves
  // How often the places of a cluster compare what they know of each other; 0: when a link comes
  // up.
  TimeMs digest_interval_ms = 0;
  // The routes of further filters of a shape are keyed, see routing::RouteTable.
  size_t route_texts_per_shape = 256;
  size_t table_slice = 512;       // routes or retained messages that a peer is sent at a time
  uint32_t drain_rate = 0;        // of the node, see DrainPace
  bool keep_connections = false;  // see Resumption
  TimeMs move_wait_ms = 0;        // see Dismissals
  TimeMs hold_wills_ms = 0;       // see HeldWills
  TimeMs defer_acks_ms = 100;     // see Journal
  bool vary_packet_ids = true;    // see SubscribeHandler::BeginSharing()
  ShareStrategies shares;         // the node's settings; Env::shares has those in force
  TimeMs qos0_after_ms = TimeMs{kQos0AfterSeconds} * 1'000;  // see groups::Workers
  bool queue_prefix = true;                                  // see groups::GroupMeantBy()
  std::string node_name;                                     // in topics of $SYS
  bool client_events = false;                                // see ClientEvents
};

struct ShardOptions : CommonOptions {
  ShardId id = 0;
  ShardId count = 1;
  std::vector<ListenerInfo> listeners;
};

}  // namespace skein::shard
