// Writes a FaultLog by hand, for the tests of the judges.
//
// Purpose: three calm nodes from time 0 on; node N owns partition N. Calls have to come in the
// order of their times. Thread: confined to the test.
#pragma once

#include <cstddef>
#include <functional>

#include "tests/sim/fault_log.h"

namespace skein::sim {

class ScriptedFaults {
 public:
  static constexpr size_t kNodes = 3;

  bool resumes = true;  // what each broker says of each partition

  ScriptedFaults() {
    state_.nodes.assign(kNodes, {.links = {true, true, true}, .owners = {0, 1, 2}});
    state_.partitions = {{0}, {1}, {2}};
    Record(0);
  }

  const FaultLog& log() const { return log_; }

  void Change(TimeMs at, const std::function<void(FaultLog::State*)>& change) {
    change(&state_);
    Record(at);
  }
  void Cut(size_t a, size_t b, Period period) {
    Change(period.from, [&](auto* /*state*/) { SetLink(a, b, false); });
    Change(period.to, [&](auto* /*state*/) { SetLink(a, b, true); });
  }
  void Kill(size_t node, TimeMs at) { SetRuns(node, at, false); }
  void Start(size_t node, TimeMs at) { SetRuns(node, at, true); }
  void Drain(size_t node, TimeMs at) {
    Change(at, [node](auto* state) { state->nodes[node].drains = true; });
  }
  // All nodes hear of it at once.
  void Give(size_t partition, size_t to, TimeMs at) {
    Change(at, [&](auto* state) {
      state->partitions[partition].owner = to;
      for (FaultLog::Node& node : state->nodes)
        node.owners[partition] = to;
    });
  }

 private:
  // The second call lets the nodes resume from a change of owner.
  void Record(TimeMs at) {
    for (int call = 0; call < 2; ++call)
      log_.Record(at, state_, [this](size_t /*node*/, size_t /*partition*/) { return resumes; });
  }
  void SetLink(size_t a, size_t b, bool up) {
    state_.nodes[a].links[b] = up;
    state_.nodes[b].links[a] = up;
  }
  void SetRuns(size_t node, TimeMs at, bool runs) {
    state_.nodes[node].runs = state_.nodes[node].serves = runs;
    for (size_t peer = 0; peer < kNodes; ++peer)
      SetLink(node, peer, runs && state_.nodes[peer].runs);
    Record(at);
  }

  FaultLog::State state_;
  FaultLog log_;
};

}  // namespace skein::sim
