// What a node would lose if its partitions got other owners without a hand-over.
//
// Purpose: only a coordinator moves sessions. Any other change of owners strands them: they stay on
// a disk where no client finds them. Stranding is shown each stored session, and counts those.
// Thread: a value; no I/O and no clock. Limits: 16 bytes for each session that has to end.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/session/store.h"
#include "cluster/coordinator/cluster_state.h"

namespace skein::cluster {

// By partition, the id of its owner, or kThisNode.
using Owners = std::vector<std::string>;
inline constexpr const char* kThisNode = "";
inline constexpr const char* kUnknownNode = "?";  // no node has this id

// peers: sorted; empty for a single node.
Owners OwnersInList(const std::string& node, const std::vector<std::string>& peers,
                    uint32_t partitions);
// store: this node's data directory.
Owners OwnersInState(const ClusterState& state, replication::StoreId store);

class Stranding {
 public:
  // before: empty if it is not known. now: milliseconds since 1970.
  Stranding(Owners before, Owners after, TimeMs now)
      : before_(std::move(before)), after_(std::move(after)), now_(now) {}

  void Add(const session::SessionImage& image);

  // Something that this node stores is stranded.
  bool any() const { return sessions_ + queues_ + outbox_messages_ > 0; }
  // For example "23 sessions with 40 queued messages".
  std::string Describe() const;
  // The stranded sessions, and the empty queues that another node will declare anew.
  const std::vector<session::SessionKey>& to_end() const { return to_end_; }

  // Names the partitions that this node takes from other nodes, whose sessions it cannot count.
  // Returns an empty string if there are none.
  std::string DescribeTaken() const;
  // The node stores a session or a queue, stranded or not.
  bool in_use() const { return in_use_; }

 private:
  bool IsOver(const session::SessionImage& image) const;
  bool IsOutboxStranded(const std::string& client_id) const;

  Owners before_;
  Owners after_;
  TimeMs now_;
  bool in_use_ = false;
  uint64_t sessions_ = 0;
  uint64_t session_messages_ = 0;
  uint64_t queues_ = 0;
  uint64_t queue_messages_ = 0;
  uint64_t outbox_messages_ = 0;
  std::vector<session::SessionKey> to_end_;
};

}  // namespace skein::cluster
