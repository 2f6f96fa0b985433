#include "broker/admin/cluster/rebalance_plan.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::admin {
namespace {

// A sample is judged when chance alone would have brought so many clients to each node.
constexpr int64_t kSampleArrivals = 16;
// A round closes sockets for so long at most, so that little follows a change of the cluster.
constexpr int64_t kRoundSeconds = 10;
constexpr TimeMs kLeastReconnectMs = 1'000;
constexpr TimeMs kMostReconnectMs = 60'000;

int64_t SocketsAbove(const RebalancePlan::Sockets& sockets, int64_t level) {
  int64_t sum = 0;
  for (const auto& [node, count] : sockets)
    sum += std::max<int64_t>(count - level, 0);
  return sum;
}

// Returns the highest level from `low` to `high` that has `wanted` sockets above it, or else `low`.
int64_t LevelBelow(const RebalancePlan::Sockets& sockets, int64_t wanted, int64_t low,
                   int64_t high) {
  while (low < high) {
    const int64_t middle = (low + high + 1) / 2;
    if (SocketsAbove(sockets, middle) >= wanted) {
      low = middle;
    } else {
      high = middle - 1;
    }
  }
  return low;
}

}  // namespace

struct RebalancePlan::Spread {
  explicit Spread(const Sockets& sockets) {
    for (const auto& [node, count] : sockets) {
      if (count < least) emptiest = node;
      least = std::min(least, count);
      most = std::max(most, count);
      total += count;
    }
    mean = total / std::ssize(sockets);
  }

  int64_t deviation() const { return std::max(most - mean, mean - least); }
  double fill() const { return static_cast<double>(least) / static_cast<double>(mean + 1); }
  bool few() const { return total < kFewestSockets; }
  bool even() const { return deviation() <= std::max<int64_t>(mean / 10, 5); }
  // Random reconnects alone cause up to three standard deviations.
  bool skewed() const {
    return !few() && !even() && deviation() * 100 > mean * 15 &&
           deviation() * deviation() > 9 * mean;
  }

  std::string emptiest;
  int64_t least = INT64_MAX;
  int64_t most = 0;
  int64_t total = 0;
  int64_t mean = 0;
};

void RebalancePlan::Enter(State state, std::string reason) {
  state_ = state;
  reason_ = std::move(reason);
}

void RebalancePlan::Begin() {
  if (!has_run()) run_ = {};
  if (state_ != State::kRunning) Enter(State::kRunning, {});
  // The caller has seen the cluster settled, so earlier changes do not pause the run.
  if (!run_.round) nodes_.clear();
}

std::vector<RebalancePlan::Order> RebalancePlan::Step(const Seen& seen, TimeMs now) {
  NoteChanges(seen, now);
  if (!seen.obstacle.empty()) return {};
  const Spread spread(seen.sockets);
  if (state_ == State::kStopped && DeservesRetry(spread)) Enter(State::kIdle, {});
  const bool begins = state_ == State::kIdle && seen.automatic && spread.skewed();
  if (begins) run_ = {};
  if ((begins || state_ == State::kPaused) && now >= next_run_at_) Enter(State::kRunning, {});
  if (state_ != State::kRunning || AwaitsClients(spread, now)) return {};
  return Continue(seen.sockets, spread, now);
}

void RebalancePlan::NoteChanges(const Seen& seen, TimeMs now) {
  bool changed = std::exchange(state_version_, seen.state_version) != seen.state_version;
  if (seen.obstacle.empty()) {
    std::vector<std::string> nodes;
    for (const auto& [node, count] : seen.sockets)
      nodes.push_back(node);
    const std::vector<std::string> before = std::exchange(nodes_, std::move(nodes));
    if (before.empty() && state_ == State::kRunning) return;
    if (before != nodes_) {
      changed = true;
      run_ = {};
      if (state_ == State::kStopped) Enter(State::kIdle, {});
    }
    if (!changed) return;
  }
  next_run_at_ = now + kCalmMs;
  run_.round.reset();
  if (has_run())
    Enter(State::kPaused, seen.obstacle.empty() ? "the cluster has changed" : seen.obstacle);
}

// A load balancer may take minutes to use a new node. Its first clients show that it does.
bool RebalancePlan::DeservesRetry(const Spread& spread) const {
  if (spread.few()) return false;
  return spread.even() || std::abs(spread.fill() - stopped_fill_) > 0.25 ||
         (stopped_fill_ == 0 && spread.least >= kSampleArrivals / 4);
}

bool RebalancePlan::AwaitsClients(const Spread& spread, TimeMs now) const {
  if (!run_.round) return false;
  const bool missing = run_.round->total - spread.total > run_.round->closed / 4;
  return now < run_.round->ends_at + (missing ? kMostReconnectMs : kLeastReconnectMs);
}

std::vector<RebalancePlan::Order> RebalancePlan::Continue(const Sockets& sockets,
                                                          const Spread& spread, TimeMs now) {
  next_run_at_ = now + kRestMs;
  const std::string range =
      absl::StrCat("the nodes have ", spread.least, " to ", spread.most, " sockets");
  const bool helps = EndRound(sockets);
  if (spread.few() || spread.even()) {
    Enter(State::kIdle, range + (spread.few() ? ", too few to rebalance" : ""));
    return {};
  }
  std::vector<Order> orders = helps ? BeginRound(sockets, spread, now) : std::vector<Order>();
  if (orders.empty()) {
    stopped_fill_ = spread.fill();
    Enter(State::kStopped, absl::StrCat(range, ", but too few clients reconnect to ",
                                        spread.emptiest, "; check the load balancer"));
  } else {
    reason_ = range;
  }
  return orders;
}

bool RebalancePlan::EndRound(const Sockets& sockets) {
  const std::optional<Round> round = std::exchange(run_.round, std::nullopt);
  if (!round) return true;
  const int64_t nodes = std::ssize(sockets);
  run_.closed += round->closed;
  run_.arrived += sockets.at(round->emptiest) - round->least;
  run_.cost = std::clamp<int64_t>(run_.closed / std::max<int64_t>(run_.arrived, 1), 1, nodes);
  const int64_t by_chance = run_.closed / nodes;
  if (by_chance < kSampleArrivals) return true;
  run_.proven = std::max(run_.proven, std::exchange(run_.closed, 0));
  return std::exchange(run_.arrived, 0) >= by_chance / 4;
}

// Clients that pick a node at random mostly return to full nodes. So closing only the sockets above
// the mean would fill one empty node among thirty by 3 % a round.
std::vector<RebalancePlan::Order> RebalancePlan::BeginRound(const Sockets& sockets,
                                                            const Spread& spread, TimeMs now) {
  const int64_t lacking = spread.mean - (spread.mean / 20) - spread.least;
  const int64_t needed = std::max(SocketsAbove(sockets, spread.mean), lacking * run_.cost);
  const int64_t trusted =
      std::max({kSampleArrivals * std::ssize(sockets), spread.total / 50, run_.proven * 4});
  const int64_t level =
      LevelBelow(sockets, std::min({needed, trusted, spread.total / 4}), spread.least, spread.most);
  const int64_t rate = options_.drain_rate == 0 ? INT32_MAX : options_.drain_rate;
  Round round{spread.emptiest, spread.least, spread.total};
  std::vector<Order> orders;
  for (const auto& [node, held] : sockets) {
    if (held <= level) continue;
    Lap& lap = run_.laps[node];
    const bool new_lap = lap.left == 0;
    if (new_lap && lap.number == kLaps) continue;
    if (new_lap) lap = {lap.number + 1, held};
    const int64_t count = std::min({held - level, lap.left, rate * kRoundSeconds});
    lap.left -= count;
    round.closed += count;
    round.ends_at = std::max(round.ends_at, now + (count * 1'000 / rate) + options_.move_wait_ms);
    orders.push_back({node, count, new_lap});
  }
  run_.round = std::move(round);
  return orders;
}

}  // namespace skein::admin
