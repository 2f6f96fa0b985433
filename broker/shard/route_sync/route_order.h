// Keeps route mail and other mail in one order, though they travel apart between nodes.
//
// Purpose: the sending shard takes each run of route mail out of its mail, as a numbered batch for
// the RouteStream, and leaves a RouteMarker in its place (RouteSplitter). The shard that reads the
// connection puts the batch back where the marker is, and holds the mail behind it until then
// (RouteMerger). Shards therefore see mail in the order it was sent, whichever way is faster, and
// mail without a marker before it waits for nothing. docs/adr/0013. Thread: pure; each object
// serves one connection for one life of its link. Limits: see the constants.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "broker/shard/topology/cluster_map.h"
#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/route_stream.h"

namespace skein::shard::routes {

// Orders the receivers of a turn's mail. Routes go to the partner at each node, which applies them
// for all shards there: a publish for another shard must not leave before a route that its client
// subscribed to first.
void PutPartnersFirst(const ClusterMap& cluster, std::vector<ShardAddress>* receivers);

class RouteSplitter {
 public:
  // A batch ends with the route that takes it to this size.
  static constexpr size_t kBatchBytes = size_t{64} << 10;

  // Replaces the route mail in `mail` with markers, and appends its batches.
  void Split(ShardId from, ShardId to, std::vector<Mail>* mail, std::vector<RouteBatch>* batches);

 private:
  uint64_t last_number_ = 0;
};

class RouteMerger {
 public:
  // Release() stops after so many bytes of routes, so that a whole table takes many short turns.
  static constexpr size_t kReleaseBytes = size_t{256} << 10;

  enum class State : uint8_t {
    kOpen,      // nothing is held
    kWaiting,   // for a batch that has not arrived
    kPaused,    // at kReleaseBytes: call again
    kMismatch,  // the next batch is not the one that the marker names: the link has to end
  };
  // bytes: the size that was passed to Hold(); 0 for route mail.
  using Deliver = absl::FunctionRef<void(ShardId to, Mail* mail, size_t bytes)>;

  // Call for each mail as it is read. Returns true if Release() will deliver it, and false if the
  // caller must. The caller bounds the held mail: it stops reading while holding().
  bool Hold(ShardId to, Mail* mail, size_t bytes) {
    if (held_.empty() && !std::holds_alternative<RouteMarker>(*mail)) [[likely]]
      return false;
    held_.push_back({to, bytes, std::move(*mail)});
    return true;
  }
  bool holding() const { return !held_.empty(); }

  // Delivers held mail in order, with the batches of the peer's shard `from` in place of markers.
  State Release(RouteStream& stream, ShardId from, Deliver deliver);

 private:
  struct Held {
    ShardId to = 0;
    size_t bytes = 0;
    Mail mail;
  };

  std::deque<Held> held_;
};

}  // namespace skein::shard::routes
