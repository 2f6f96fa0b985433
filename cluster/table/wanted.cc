#include "cluster/table/wanted.h"

#include <algorithm>
#include <set>

#include "cluster/table/rendezvous.h"

namespace skein::cluster {
namespace {

// Takes the best of those whose zones have been chosen least. Without a zone a node is its own.
const Candidate& TakeNext(uint32_t partition, std::vector<const Candidate*>* left,
                          std::multiset<std::string>* zones) {
  size_t least = SIZE_MAX;
  for (const Candidate* const each : *left)
    least = std::min(least, zones->count(each->zone));
  std::vector<std::string> names;
  for (const Candidate* const each : *left) {
    if (zones->count(each->zone) == least) names.push_back(each->node);
  }
  std::sort(names.begin(), names.end());
  const std::string& name = names[Rendezvous(partition, names)];
  const Candidate* const best = *std::find_if(
      left->begin(), left->end(), [&](const Candidate* each) { return each->node == name; });
  std::erase(*left, best);
  if (!best->zone.empty()) zones->insert(best->zone);
  return *best;
}

}  // namespace

std::vector<shard::NodeNumber> Wanted(uint32_t partition, const std::vector<Candidate>& candidates,
                                      size_t copies, size_t min_copies) {
  std::vector<const Candidate*> left;
  for (const Candidate& each : candidates)
    left.push_back(&each);
  std::multiset<std::string> zones;
  std::vector<shard::NodeNumber> wanted;
  bool served = false;
  size_t living = 0;
  while (!left.empty() && (wanted.size() < copies || !served || living < min_copies)) {
    const Candidate& next = TakeNext(partition, &left, &zones);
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
