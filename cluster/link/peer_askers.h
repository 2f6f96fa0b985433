// Asks peers the questions of operators.
//
// Purpose: keeps a gRPC channel for questions to each peer, and skips for a while a peer that has
// stopped answering. question_desk.h is the answering side. Owner: PeerNet. Thread: any; Ask()
// waits on the caller's.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "cluster/link/peer_table.h"
#include "cluster/link/stream.h"

namespace skein::cluster {

class PeerAskers {
 public:
  PeerAskers(const PeerNetOptions* options, const PeerTable* table)
      : options_(*options), table_(*table) {}

  // Opens a new channel. new_link: the peer's unanswered questions are forgiven, too.
  void Renew(const Member& member, bool new_link);
  void Remove(shard::NodeNumber node);
  // See PeerNet::Ask(). hello: this node's.
  std::vector<std::optional<admin::Response>> Ask(const v1::Hello& hello,
                                                  const std::vector<shard::NodeNumber>& nodes,
                                                  const admin::Request& request, int ms);

 private:
  struct Peer {
    std::shared_ptr<Asker> asker;
    int misses = 0;         // questions in a row that the peer did not answer
    TimeMs mute_until = 0;  // after too many misses: until then the peer is not asked
  };

  const PeerNetOptions& options_;
  const PeerTable& table_;
  Mutex mutex_;
  std::map<shard::NodeNumber, Peer> peers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::cluster
