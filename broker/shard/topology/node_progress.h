// How far the shards of a node have come with their start, and with a drain.
//
// Purpose: each shard counts itself when it has reached a stage; the node has reached the stage
// when all have. Thread: any.
#pragma once

#include <atomic>
#include <cstdint>

#include "broker/base/types.h"
#include "broker/shard/topology/recent_writes.h"

namespace skein::shard {

struct NodeProgress {
  std::atomic<uint32_t> loaded{0};     // the other shards know the shard's stored routes
  std::atomic<uint32_t> joined{0};     // the shard has the routes of the peers
  std::atomic<uint32_t> enlisted{0};   // the peers wait for the shard, see routes::Enlistment
  std::atomic<uint32_t> recovered{0};  // the shard has ended the last process's connections
  std::atomic<uint32_t> serving{0};    // the shard admits clients
  std::atomic<uint32_t> answered{0};   // the shard's HTTP callers have left, before a stop or drain
  std::atomic<uint32_t> emptied{0};    // the shard has finished a planned drain
  std::atomic<uint32_t> stopped{0};    // the shard stops, and has passed on what it has read
  // The node has not yet compared its retained messages with all linked peers, so it is not ready.
  // AntiEntropy clears it, once for each process.
  std::atomic<bool> lacks_retained{true};
  // Since a planned drain began, the peers have synced their retained messages.
  std::atomic<bool> peers_synced{false};
  // A link has ended while its peer skipped this node, so acknowledged changes may be missing here.
  std::atomic<bool> missed_changes{false};
  // Until then the node may learn retained values that it has missed, so no partition leaves.
  std::atomic<TimeMs> learns_until = 0;
  // When a subscription last began or was sent to a new link, or a replay or a correction last read
  // the retained store. See retained::OutdatedTopics::MayHaveRaced().
  std::atomic<TimeMs> replayed_at = 0;
  RecentWrites recent_writes;  // of retained messages
};

}  // namespace skein::shard
