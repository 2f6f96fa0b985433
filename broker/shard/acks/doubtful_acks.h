// Acknowledgements that wait while ClusterMap::InDoubt() lasts.
//
// Purpose: nothing is kept for a transient subscriber behind a link that is down. The publisher is
// answered once the peer is evicted, or has relinked and so closed such subscribers. If this node
// is the one cut off, the connection is closed without an answer. Thread: confined to the shard.
// Limits: as for all publications that wait for other shards. Source of the rules: docs/adr/0026.
#pragma once

#include <utility>
#include <vector>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::publish {

class DoubtfulAcks : private Uses<Env, ClusterMap> {
 public:
  DoubtfulAcks(Uses uses, AckTracker* tracker) : Uses(uses), tracker_(*tracker) {}

  // Delays the publication's acknowledgement until Check() finds the doubt resolved.
  void Add(PublicationId number) {
    tracker_.Await(number);
    numbers_.push_back(number);
  }
  // For a publication that has waited for a peer whose link has ended.
  void AddIfInDoubt(PublicationId number) {
    if (cluster_.InDoubt(env_.now) || !cluster_.counted()) Add(number);
  }
  // After a change of links, members or lease, and once a second.
  void Check() {
    if (numbers_.empty()) return;
    const bool refused = !cluster_.MayPromise(env_.now);
    if (cluster_.InDoubt(env_.now) && !refused) return;
    for (const PublicationId number : std::exchange(numbers_, {})) {
      tracker_.Find(number)->half_delivered |= refused;
      tracker_.Answered(number, refused);
    }
  }

 private:
  AckTracker& tracker_;
  std::vector<PublicationId> numbers_;
};

}  // namespace skein::shard::publish
