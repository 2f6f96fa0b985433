// Decides which queues of a node are announced as filling, and when they will be full.
//
// Purpose: compares one census with the earlier ones, so a message costs nothing. A queue is
// announced if it refuses, if kNearlyFull of its room is used, or if that room will be used up
// within kHorizonSeconds. Metrics, alerts and the dashboard only show the result. Thread: none of
// its own; Broker guards it. Limits: kMostNamed queues that refuse, and as many others. Nothing is
// stored, so a time left is known a few seconds after a restart or a move.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/shard/inspect/fullest_queues.h"

namespace skein::shard::inspect {

// The growth of one amount. It keeps only changes, so rare messages have a rate, too.
class Trend {
 public:
  static constexpr size_t kChanges = 600;
  static constexpr TimeMs kLeastStepMs = 500;
  // An amount has stopped after this long without a change, unless it often pauses longer.
  static constexpr TimeMs kLeastPauseMs = 10'000;

  void Add(TimeMs now, uint64_t amount);
  // Returns 0 unless it grows. The sooner `room` is used up, the shorter the past that counts.
  double PerSecond(TimeMs now, uint64_t room) const;
  TimeMs seen_at() const { return seen_at_; }

 private:
  struct Change {
    TimeMs at = 0;
    uint64_t amount = 0;
  };

  bool HasStopped(TimeMs now) const;

  std::optional<uint64_t> amount_;
  TimeMs seen_at_ = 0;
  std::deque<Change> changes_;
};

class QueueForecast {
 public:
  static constexpr size_t kMostNamed = 5;
  static constexpr double kNearlyFull = 0.8;
  static constexpr double kHorizonSeconds = 24 * 3'600;
  // Below this part of the room, growth is taken for a burst.
  static constexpr double kNearlyEmpty = 0.01;
  static constexpr size_t kMostTrends = 1'000;

  void Update(const QueueLoads& loads, TimeMs now);
  // Those that refuse come first, and then those that will be full first.
  const std::vector<FillingQueue>& filling() const { return filling_; }

 private:
  struct Outlook;
  using Trends = std::map<std::pair<LimitHit, std::string>, Trend>;

  Outlook OutlookOf(const QueueLoad& load, const QueueLoads& loads, TimeMs now);

  Trends queues_;  // by holder and client id
  Trends quotas_;  // by holder, if the quota has only one
  uint64_t placement_ = 0;
  std::vector<FillingQueue> filling_;
};

}  // namespace skein::shard::inspect
