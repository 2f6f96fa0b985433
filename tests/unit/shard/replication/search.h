// Goes through all that may happen to a ClusterModel, breadth first, so that what it finds it finds
// in as few steps as possible. Thread: any; a value.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "tests/unit/shard/replication/cluster_model.h"

namespace skein::replication {

struct Found {
  std::string broken;              // empty: nothing
  std::vector<std::string> steps;  // that led there
  size_t states = 0;
  bool all = false;  // that there are
  std::string text() const;
};

// begin: steps that are taken first, as ForEachStep() names them. most: states it looks at.
Found Search(const Bounds& bounds, Bug bug, const std::vector<std::string>& begin, size_t most);

// Some steps by chance, from a seed. Then the faults end, and everything has to come right.
Found Walk(const Bounds& bounds, uint64_t seed, int steps);

}  // namespace skein::replication
