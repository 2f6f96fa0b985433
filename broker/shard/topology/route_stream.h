// The port through which a shard's routes reach a peer, and the peer's reach the shard.
//
// Purpose: route mail travels apart from all other mail, in numbered batches; route_order.h keeps
// the two in one order. One RouteStream serves all shards of a node for one life of a link. Owner:
// shared by the link and the shards. Thread: any shard's. Order: batches of one sending shard
// arrive in the order they were sent, as long as the link holds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "broker/shard/topology/mail.h"

namespace skein::shard {

// The kinds of Mail that replicate routes. RouteApplied is no route, and on the stream it would
// wake two more threads.
using RouteMail = std::variant<RouteChange, RouteReset, RouteReady, RouteDigest, RouteAsk,
                               RoutesKnown, RoutePace, RouteEnlistment>;

template <class Kind>
concept RouteKind = std::is_constructible_v<RouteMail, std::in_place_type_t<Kind>>;

// A run of consecutive route mail from one shard to another.
struct RouteBatch {
  ShardId from = 0;
  ShardId to = 0;
  uint64_t number = 0;  // counts the batches of `from` on this link, from 1
  std::vector<RouteMail> routes;
  size_t bytes = sizeof(RouteBatch);  // estimated memory; all bounds count this

  void Add(RouteMail&& route) {
    const auto* const change = std::get_if<RouteChange>(&route);
    bytes += sizeof route + (change == nullptr ? 0 : change->filter.size());
    routes.push_back(std::move(route));
  }
};

class RouteStream {
 public:
  virtual ~RouteStream() = default;

  // Takes the batches and leaves the vector empty. Never waits: the caller limits Unsent().
  virtual void Send(std::vector<RouteBatch>* batches) = 0;
  // Returns the bytes that this node's shard `from` has queued and that are not sent yet.
  virtual size_t Unsent(ShardId from) const = 0;
  // Returns the next batch of the peer's shard, or nullopt until RoutesArrived announces one.
  virtual std::optional<RouteBatch> Take(ShardId from) = 0;
};

}  // namespace skein::shard
