// Decides how many client sockets each node closes, until all nodes have about as many.
//
// Purpose: a run consists of rounds. In each round the fullest nodes close sockets, the clients
// reconnect, and the plan measures how many have reached the emptiest node. The run stops if too
// few have. Owner: Rebalancer. Thread: confined; no I/O and no clock. Limits: in one run, a node
// closes a client's socket at most kLaps times. Source of the rules: docs/adr/0028.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/base/types.h"

namespace skein::admin {

class RebalancePlan {
 public:
  // How long the cluster must have been settled. The pauses of a rollout are shorter.
  static constexpr TimeMs kCalmMs = 30'000;
  // Between a run and the next automatic one, unless the cluster changes.
  static constexpr TimeMs kRestMs = 600'000;
  static constexpr int64_t kFewestSockets = 100;
  static constexpr int kLaps = 2;

  enum class State : uint8_t {
    kIdle,
    kRunning,
    kPaused,   // a run waits for the cluster to be calm
    kStopped,  // closing sockets did not help
  };
  struct Options {
    uint32_t drain_rate = 0;  // sockets a second and node; 0: no limit
    TimeMs move_wait_ms = 0;
  };
  using Sockets = std::map<std::string, int64_t>;  // by node
  struct Seen {
    Sockets sockets;
    std::string obstacle = {};  // why nothing may be closed now; if empty, `sockets` has all nodes
    uint64_t state_version = 0;
    bool automatic = false;
  };
  // See shard::CloseSockets.
  struct Order {
    std::string node;
    int64_t count = 0;
    bool new_lap = false;
  };

  explicit RebalancePlan(const Options& options) : options_(options) {}

  // Begins a run, unless one is under way.
  void Begin();
  // Call every few seconds, and about once a second during a run.
  std::vector<Order> Step(const Seen& seen, TimeMs now);

  State state() const { return state_; }
  bool has_run() const { return state_ == State::kRunning || state_ == State::kPaused; }
  // Why the plan is in its state, for operators. May be empty.
  const std::string& reason() const { return reason_; }

 private:
  struct Spread;
  struct Lap {
    int number = 0;
    int64_t left = 0;  // sockets from before its start
  };
  struct Round {
    std::string emptiest;
    int64_t least = 0;  // that node's sockets before the round
    int64_t total = 0;
    int64_t closed = 0;
    TimeMs ends_at = 0;
  };
  struct Run {
    std::map<std::string, Lap> laps;
    std::optional<Round> round;
    int64_t proven = 0;  // the size of the largest sample that has shown success
    int64_t cost = 1;    // sockets closed for each that reached the emptiest node
    // The sample that has not been judged yet.
    int64_t closed = 0;
    int64_t arrived = 0;
  };

  void Enter(State state, std::string reason);
  void NoteChanges(const Seen& seen, TimeMs now);
  bool DeservesRetry(const Spread& spread) const;
  std::vector<Order> Continue(const Sockets& sockets, const Spread& spread, TimeMs now);
  bool AwaitsClients(const Spread& spread, TimeMs now) const;
  // Returns false if the clients do not reach the emptiest node.
  bool EndRound(const Sockets& sockets);
  std::vector<Order> BeginRound(const Sockets& sockets, const Spread& spread, TimeMs now);

  Options options_;
  State state_ = State::kIdle;
  std::string reason_;
  Run run_;
  std::vector<std::string> nodes_;
  uint64_t state_version_ = 0;
  TimeMs next_run_at_ = kNever;
  double stopped_fill_ = 0;  // Spread::fill() when the run stopped
};

}  // namespace skein::admin
