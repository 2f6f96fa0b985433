// Clients that subscribe to an answer and send the request in one write.
//
// Purpose: the request must not reach a responder at another node before the route of its answer
// does, or the answer is lost. For runs without faults: then every request is owed its answer.
// Thread: confined to the run.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/books.h"
#include "tests/unit/shard/harness.h"

namespace skein::sim {

class Requests {
 public:
  // Connects a client at each shard; they ask and answer. Needs a node on which everything runs.
  explicit Requests(shard::Node* node);

  // The numbers choose clients. The one that is told first gets a publish before the SUBSCRIBE.
  void Ask(uint64_t asker, uint64_t responder, uint64_t told_first);
  // Clients read what has come, and answer.
  void Turn();
  // When all has come to rest.
  void Judge(Books* books) const;

 private:
  shard::Node& node_;
  std::vector<int> links_;
  PacketId asked_ = 0;
  std::set<std::string> unanswered_;  // topics
};

}  // namespace skein::sim
