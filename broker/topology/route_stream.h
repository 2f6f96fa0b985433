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

#include "broker/topology/mail.h"

namespace skein::shard {

// The kinds of Mail that replicate routes.
using RouteMail = std::variant<RouteChange, RouteApplied, RouteReset, RouteReady, RouteDigest,
                               RouteAsk, RoutesKnown>;

template <class Kind, class Variant>
inline constexpr bool kIsKindOf = false;
template <class Kind, class... Kinds>
inline constexpr bool kIsKindOf<Kind, std::variant<Kinds...>> = (std::is_same_v<Kind, Kinds> ||
                                                                 ...);
template <class Kind>
concept RouteKind = kIsKindOf<Kind, RouteMail>;

// Route mail that followed each other from one shard to one other.
struct RouteBatch {
  ShardId from = 0;
  ShardId to = 0;
  uint64_t number = 0;  // counts the batches of `from` on this link, from 1
  std::vector<RouteMail> routes;
  size_t bytes = sizeof(RouteBatch);  // of memory, about; all bounds count these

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
  // Bytes of this node's shard that have not left yet.
  virtual size_t Unsent(ShardId from) const = 0;
  // The next batch of the peer's shard. Nothing: it has not arrived; RoutesArrived says
  // when it has.
  virtual std::optional<RouteBatch> Take(ShardId from) = 0;
};

}  // namespace skein::shard
