// A power cut of all nodes under retained traffic.
//
// Purpose: the disks sync at different speeds, so the cut leaves nodes without messages that were
// acknowledged. By the seed, some machines stay down: one fewer than there are copies. Each node
// has to have every acknowledged message and deletion from the moment that it is ready. Thread:
// confined to the run.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "tests/sim/books.h"
#include "tests/sim/client.h"
#include "tests/sim/machines.h"

namespace skein::sim {

struct PowerCutOptions {
  uint64_t seed = 1;
  shard::NodeNumber nodes = 0;  // 0: 3 to 6, by the seed
  bool peers_lie = false;       // they report a sync at once, which the run has to find
  bool trace = false;
};

class PowerCut {
 public:
  explicit PowerCut(const PowerCutOptions& options);

  // Returns the promises that were broken.
  std::vector<std::string> Run();
  // How many nodes lacked an acknowledged change right after the cut.
  int nodes_behind() const { return nodes_behind_; }

 private:
  struct Device {
    std::unique_ptr<Client> client;
    std::optional<size_t> under_way = {};  // in the books
  };

  void Drive(Device* device);
  // Returns a topic whose acknowledged change the node lacks.
  std::optional<std::string> FindMissing(shard::NodeNumber node);
  void Restart(const std::vector<shard::NodeNumber>& nodes);

  std::mt19937_64 random_;
  const Machines::Options options_;
  Machines machines_;
  Books books_;
  std::vector<Device> devices_;
  size_t published_ = 0;
  // Payloads by topic, without the topics that have a change under way. Empty: it was deleted.
  std::map<std::string, std::string> acknowledged_;
  int nodes_behind_ = 0;
};

}  // namespace skein::sim
