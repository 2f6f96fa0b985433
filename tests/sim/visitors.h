// Clients that only connect, with a will, and disconnect.
//
// Purpose: they are quiet, so a hand-over keeps their connections, and their DISCONNECT may cross
// it. Thread: confined to the run.
#pragma once

#include <memory>
#include <optional>
#include <random>
#include <vector>

#include "tests/sim/client.h"

namespace skein::sim {

class Visitors {
 public:
  // Their numbers as publishers begin at `first`.
  Visitors(shard::Node* node, Books* books, int first, std::mt19937_64* random, bool trace);

  // Between two rounds of mail. Some leave, and those that are away connect at `door`.
  void Step(std::optional<ShardId> door);
  // They only take in what has come.
  void Rest();

 private:
  struct Visitor {
    std::unique_ptr<Client> client;
    TimeMs back_at = 0;
  };

  shard::Node& node_;
  std::mt19937_64& random_;
  std::vector<Visitor> visitors_;
};

}  // namespace skein::sim
