#include "cluster/table/wanted.h"

#include <algorithm>

#include "cluster/table/rendezvous.h"

namespace skein::cluster {

std::vector<shard::NodeNumber> Wanted(uint32_t partition, const std::vector<Candidate>& candidates,
                                      size_t copies, size_t min_copies) {
  std::vector<std::string> left;
  for (const Candidate& each : candidates)
    left.push_back(each.node);
  std::sort(left.begin(), left.end());
  std::vector<shard::NodeNumber> wanted;
  bool served = false;
  size_t living = 0;
  while (!left.empty() && (wanted.size() < copies || !served || living < min_copies)) {
    const auto best = left.begin() + Rendezvous(partition, left);
    const Candidate& next =
        *std::find_if(candidates.begin(), candidates.end(),
                      [&](const Candidate& each) { return each.node == *best; });
    left.erase(best);
    if (!served && next.serves) {
      served = true;
      wanted.insert(wanted.begin(), next.number);
    } else if (wanted.size() < copies || (next.lives && living < min_copies)) {
      wanted.push_back(next.number);
    } else {
      continue;
    }
    living += next.lives ? 1 : 0;
  }
  if (!served) wanted.clear();
  return wanted;
}

}  // namespace skein::cluster
