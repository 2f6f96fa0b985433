#include "tests/sim/fault_log.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

namespace skein::sim {
namespace {

using State = FaultLog::State;

bool Overlap(Period a, Period b) {
  return a.from <= b.to && b.from <= a.to;
}

bool IsLinked(const State& state, size_t node, size_t peer) {
  return node < state.nodes.size() && peer < state.nodes.size() && state.nodes[node].links[peer];
}

// A node sends to the owner that it has last read, until it reads the store again.
bool ReachesOwner(const State& state, size_t node, size_t partition) {
  return IsLinked(state, node, state.partitions[partition].owner) &&
         IsLinked(state, node, state.nodes[node].owners[partition]);
}

bool IsServedTo(const State& state, size_t node, size_t partition) {
  return ReachesOwner(state, node, partition) &&
         state.nodes[state.partitions[partition].owner].serves;
}

bool HasAllLinks(const FaultLog::Node& node) {
  return std::ranges::count(node.links, false) == 0;
}

bool IsCalm(const State& state) {
  const auto is_well = [](const FaultLog::Node& node) {
    return node.serves && !node.drains && HasAllLinks(node) &&
           std::ranges::count(node.waits, true) == 0;
  };
  return !state.impaired && std::ranges::all_of(state.nodes, is_well) &&
         std::ranges::none_of(state.partitions, &FaultLog::Partition::moves);
}

}  // namespace

void FaultLog::FindWaits(TimeMs now, State* state, const HasResumed& has_resumed) {
  const size_t partitions = state->partitions.size();
  waits_until_.resize(state->nodes.size() * partitions);
  recovers_ = false;
  for (size_t node = 0; node < state->nodes.size(); ++node) {
    state->nodes[node].waits.resize(partitions);
    for (size_t partition = 0; partition < partitions; ++partition) {
      TimeMs& until = waits_until_[(node * partitions) + partition];
      const bool taken = !entries_.empty() && entries_.back().state.partitions[partition].owner !=
                                                  state->partitions[partition].owner;
      if (!IsServedTo(*state, node, partition)) {
        until = kNever;
      } else if (taken) {
        until = now + kRecoveryMs;
      } else if (until > now) {
        until = has_resumed(node, partition) ? 0 : std::min(until, now + kRecoveryMs);
      }
      state->nodes[node].waits[partition] = until > now;
      recovers_ |= until > now && until != kNever;
    }
  }
}

void FaultLog::Record(TimeMs now, const State& given, const HasResumed& has_resumed) {
  if (!recovers_ && given == last_given_) return;
  State state = last_given_ = given;
  FindWaits(now, &state, has_resumed);
  if (!entries_.empty()) {
    if (entries_.back().state == state) return;
    entries_.back().period.to = now;
  }
  entries_.push_back({{now, kNever}, std::move(state)});
}

template <class Test>
bool FaultLog::Ever(Period period, Test test) const {
  return period.from <= period.to && std::ranges::any_of(entries_, [&](const Entry& entry) {
           return Overlap(entry.period, period) && test(entry.state);
         });
}

bool FaultLog::ChangedOwner(size_t partition, Period period) const {
  std::optional<size_t> first;
  return Ever(period, [&](const State& state) {
    const Partition& now = state.partitions[partition];
    first = first.value_or(now.owner);
    return now.moves || now.owner != *first;
  });
}

bool FaultLog::WasCutOff(size_t node, size_t partition, Period period) const {
  return Ever(period, [&](const State& state) {
    return state.nodes[node].runs && !ReachesOwner(state, node, partition);
  });
}

bool FaultLog::LackedLink(size_t node, Period period) const {
  return Ever(period, [node](const State& state) {
    return node < state.nodes.size() && !HasAllLinks(state.nodes[node]);
  });
}

bool FaultLog::LackedStore(size_t node, Period period) const {
  return Ever(period, [node](const State& state) {
    return node < state.nodes.size() && !state.nodes[node].reaches_store;
  });
}

bool FaultLog::WasUnavailable(size_t partition, Period period) const {
  return ChangedOwner(partition, period) || Ever(period, [&](const State& state) {
           return std::ranges::any_of(state.nodes, [partition](const Node& node) {
             return node.serves && node.waits[partition];
           });
         });
}

bool FaultLog::WasDrained(size_t node, size_t partition, Period period) const {
  return ChangedOwner(partition, period) || Ever(period, [&](const State& state) {
           const size_t owner = state.partitions[partition].owner;
           return state.nodes[node].drains ||
                  (owner < state.nodes.size() && state.nodes[owner].drains);
         });
}

bool FaultLog::WasTakenAcrossCut(size_t partition, Period period, TimeMs until) const {
  for (size_t i = 1; i < entries_.size(); ++i) {
    const size_t old_owner = entries_[i - 1].state.partitions[partition].owner;
    const size_t new_owner = entries_[i].state.partitions[partition].owner;
    const TimeMs at = entries_[i].period.from;
    if (old_owner == new_owner || at < period.from || at > until) continue;
    if (Ever({period.from, std::min(period.to, at)}, [&](const State& state) {
          return state.partitions[partition].owner == old_owner &&
                 !IsLinked(state, old_owner, new_owner);
        }))
      return true;
  }
  return false;
}

bool FaultLog::LackedRoutes(size_t node, Period period) const {
  std::set<size_t> unknown;  // partitions
  for (const auto& [lasted, state] : entries_) {
    if (node >= state.nodes.size()) return false;
    const bool starts = !state.nodes[node].serves || state.nodes[node].drains;
    for (size_t partition = 0; partition < state.partitions.size(); ++partition) {
      if (starts) unknown.insert(partition);
      if (!state.nodes[node].waits[partition]) unknown.erase(partition);
    }
    if (!unknown.empty() && Overlap(lasted, period)) return true;
  }
  return false;
}

bool FaultLog::HadUnknownSessions(Period period) const {
  for (size_t node = 0; node < last_given_.nodes.size(); ++node) {
    // A node may begin to omit receipts just before it serves.
    if (LackedRoutes(node, {period.from - kSettleMs, period.to}) &&
        Ever(period, [node](const State& state) { return state.nodes[node].serves; }))
      return true;
  }
  return false;
}

bool FaultLog::WasCalm(Period period) const {
  return !Ever(period, [](const State& state) { return !IsCalm(state); });
}

TimeMs FaultLog::SettledAt(TimeMs since) const {
  for (const auto& [lasted, state] : entries_) {
    if (lasted.to < since) continue;
    if (!IsCalm(state)) since = lasted.to;
    if (lasted.to - since >= kSettleMs) return since + kSettleMs;
  }
  return kNever;
}

size_t FaultLog::OwnerAt(size_t partition, TimeMs at) const {
  const auto lasts = [at](const Entry& entry) { return entry.period.to >= at; };
  return std::ranges::find_if(entries_, lasts)->state.partitions[partition].owner;
}

bool FaultLog::HasLostOwner(size_t partition, Period period) const {
  return std::ranges::any_of(entries_, [&](const Entry& entry) {
    const TimeMs since = std::max(entry.period.from, period.from);
    return entry.period.to >= period.from && since <= period.to &&
           EndOf(entry.state.partitions[partition].owner, since) <= period.to;
  });
}

TimeMs FaultLog::EndOf(size_t node, TimeMs since) const {
  if (entries_.empty() || node >= entries_.front().state.nodes.size()) return kNever;
  for (size_t i = 1; i < entries_.size(); ++i) {
    const auto& [lasted, state] = entries_[i];
    if (lasted.from >= since && entries_[i - 1].state.nodes[node].runs && !state.nodes[node].runs)
      return lasted.from;
  }
  return kNever;
}

}  // namespace skein::sim
