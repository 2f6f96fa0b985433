// The route streams of a node: both ends of Peer.ReplicateRoutes.
//
// Purpose: moves batches between each link's RouteQueues and its gRPC stream. A stream has a
// connection of its own, so that a whole table never delays a ping. For .cc files of this folder
// only, and their tests. Owner: StreamServer. Thread: Open() on any; all gRPC operations and the
// hooks on one thread of its own. Life: a stream ends when its queues are closed, or with
// StreamServer::Shutdown(), after which no hook is called. Limits: one frame is written and one is
// read at a time; see RouteQueues.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "cluster/link/route_queues.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {

enum class RouteEvent : uint8_t {
  kAccepted,    // the peer has opened the stream
  kEnded,       // why: empty if one of the nodes has ended it, or if no cause is known
  kDistrusted,  // the peer has sent invalid data; the stream has ended
};

// What two nodes have agreed on in their greeting.
struct RouteLink {
  v1::Hello hello;      // this node's greeting, with the link's key
  std::string peer;     // the peer's node id
  std::string address;  // where this node calls the peer; empty: the peer calls
  ShardId peer_shards = 1;

  std::function<void(RouteEvent event, std::string why)> on_event;
  std::function<void(ShardId from)> wake_reader;  // see RouteQueues::Hooks
  std::function<void(uint64_t in, uint64_t out)> count_bytes;
};

class RouteService {
 public:
  virtual ~RouteService() = default;
  // Calls the peer, or expects one call with the link's key. The queues take batches at once. The
  // caller closes them when the link ends.
  virtual std::shared_ptr<RouteQueues> Open(RouteLink link) = 0;
  // Before the server shuts down, which waits for its calls: ends all streams, and any later one.
  virtual void EndStreams() = 0;
  // After the server has shut down: waits for the thread.
  virtual void Join() = 0;
};

}  // namespace skein::cluster
