#include "cluster/table/wanted.h"

#include <algorithm>
#include <set>
#include <utility>

#include "cluster/table/rendezvous.h"

namespace skein::cluster {
namespace {

// The zones and machines of the nodes that were chosen. A node that names none is its own.
class ChosenPlaces {
 public:
  using Uses = std::pair<size_t, size_t>;

  Uses UsesOf(const Candidate& node) const {
    return {zones_.count(node.zone), machines_.count(node.machine)};
  }
  void Add(const Candidate& node) {
    if (!node.zone.empty()) zones_.insert(node.zone);
    if (!node.machine.empty()) machines_.insert(node.machine);
  }

 private:
  std::multiset<std::string> zones_;
  std::multiset<std::string> machines_;
};

// Takes the best of those whose zones, and then whose machines, have been chosen least.
const Candidate& TakeNext(uint32_t partition, std::vector<const Candidate*>* left,
                          ChosenPlaces* places) {
  ChosenPlaces::Uses least{SIZE_MAX, SIZE_MAX};
  for (const Candidate* const each : *left)
    least = std::min(least, places->UsesOf(*each));
  std::vector<std::string> names;
  for (const Candidate* const each : *left) {
    if (places->UsesOf(*each) == least) names.push_back(each->node);
  }
  std::sort(names.begin(), names.end());
  const std::string& name = names[Rendezvous(partition, names)];
  const Candidate* const best = *std::find_if(
      left->begin(), left->end(), [&](const Candidate* each) { return each->node == name; });
  std::erase(*left, best);
  places->Add(*best);
  return *best;
}

}  // namespace

std::vector<shard::NodeNumber> Wanted(uint32_t partition, const std::vector<Candidate>& candidates,
                                      size_t copies, size_t min_copies) {
  std::vector<const Candidate*> left;
  for (const Candidate& each : candidates)
    left.push_back(&each);
  ChosenPlaces places;
  std::vector<shard::NodeNumber> wanted;
  bool served = false;
  size_t living = 0;
  while (!left.empty() && (wanted.size() < copies || !served || living < min_copies)) {
    const Candidate& next = TakeNext(partition, &left, &places);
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
