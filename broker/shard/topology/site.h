// Where a node runs. Thread: a value.
#pragma once

#include <string>

namespace skein::shard {

// An empty name is not known, and differs from that of every other node.
struct Site {
  std::string zone;
  std::string machine;
};

}  // namespace skein::shard
