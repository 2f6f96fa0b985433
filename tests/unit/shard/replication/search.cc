#include "tests/unit/shard/replication/search.h"

#include <deque>
#include <random>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/hash/hash.h"
#include "broker/base/check.h"

namespace skein::replication {
namespace {

ClusterModel After(const ClusterModel& model, const std::string& step) {
  std::optional<ClusterModel> next;
  model.ForEachStep([&](ClusterModel after, const std::string& name) {
    if (name == step && !next) next.emplace(std::move(after));
  });
  SKEIN_CHECK(next.has_value()) << "it cannot happen: " << step;
  return std::move(*next);
}

}  // namespace

std::string Found::text() const {
  std::string text = broken + "; " + std::to_string(states) + " states\n";
  for (const std::string& step : steps)
    text += "  " + step + "\n";
  return text;
}

Found Search(const Bounds& bounds, Bug bug, const std::vector<std::string>& begin, size_t most) {
  struct Seen {
    size_t from = 0;
    std::string step;
  };
  ClusterModel first(bounds, bug);
  for (const std::string& step : begin)
    first = After(first, step);
  Found found{first.broken(), begin, 0, false};
  std::vector<Seen> seen(1);
  std::deque<std::pair<size_t, ClusterModel>> next;
  absl::flat_hash_set<size_t> known{absl::HashOf(first)};
  next.emplace_back(0, std::move(first));
  while (!next.empty() && found.broken.empty() && seen.size() < most) {
    const auto [at, model] = std::move(next.front());
    next.pop_front();
    model.ForEachStep([&, from = at](ClusterModel after, const std::string& step) {
      if (!found.broken.empty() || !known.insert(absl::HashOf(after)).second) return;
      seen.push_back({from, step});
      if (!after.broken().empty()) {
        found.broken = after.broken();
        for (size_t i = seen.size() - 1; i != 0; i = seen[i].from)
          found.steps.insert(found.steps.begin() + static_cast<ptrdiff_t>(begin.size()),
                             seen[i].step);
      }
      next.emplace_back(seen.size() - 1, std::move(after));
    });
  }
  found.states = seen.size();
  found.all = next.empty();
  return found;
}

Found Walk(const Bounds& bounds, uint64_t seed, int steps) {
  std::mt19937_64 random(seed);
  ClusterModel model(bounds, Bug::kNone);
  Found found;
  for (int step = 0; step < steps && model.broken().empty(); ++step) {
    std::vector<std::pair<ClusterModel, std::string>> next;
    model.ForEachStep([&next](ClusterModel after, const std::string& name) {
      next.emplace_back(std::move(after), name);
    });
    if (next.empty()) break;
    auto& pick = next[random() % next.size()];
    found.steps.push_back(std::move(pick.second));
    model = std::move(pick.first);
    ++found.states;
  }
  found.broken = model.broken();
  for (int dead = 0; dead <= ClusterModel::kNodes && found.broken.empty(); ++dead) {
    if (!model.Heals(dead)) found.broken = "it does not come right without " + std::to_string(dead);
  }
  return found;
}

}  // namespace skein::replication
