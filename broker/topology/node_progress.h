// How far the shards of a node have come with their start, and with a drain.
//
// Purpose: each shard counts itself when it has reached a stage; the node has reached the stage
// when all have. Thread: any.
#pragma once

#include <atomic>
#include <cstdint>

namespace skein::shard {

struct NodeProgress {
  std::atomic<uint32_t> loaded{0};     // the other shards know the routes of its stored sessions
  std::atomic<uint32_t> recovered{0};  // it has ended the connections that died with the process
  std::atomic<uint32_t> serving{0};    // it lets clients in
  std::atomic<uint32_t> emptied{0};    // it has sent its clients away by plan
  // Linked peers may have retained messages that this node has missed. The first shard sets it.
  std::atomic<bool> lacks_retained{false};
};

}  // namespace skein::shard
