// Which messages wait in one partition, in the order in which they fall due.
//
// Purpose: the index in memory; the messages themselves are on the disk. A message's *rank* is its
// due time, followed by a count that keeps the order of arrival. Invariants: each number has one
// rank and each rank one number, and Room has exactly these messages. A rank that has fallen due is
// never given again, so it names one message while that is being published. Thread: confined to the
// shard.
#pragma once

#include <cstdint>
#include <optional>

#include "absl/container/btree_map.h"
#include "broker/shard/schedule/room.h"

namespace skein::shard::schedule {

class Timetable {
 public:
  struct Waiting {
    uint64_t number = 0;  // its key in the store
    Room::Account* account = nullptr;
    uint64_t cost = 0;
  };
  using ByRank = absl::btree_map<uint64_t, Waiting>;

  static constexpr uint64_t FirstRankAt(TimeMs due) {
    return static_cast<uint64_t>(due) << kCountBits;
  }
  static constexpr TimeMs DueOf(uint64_t rank) { return static_cast<TimeMs>(rank >> kCountBits); }

  explicit Timetable(Room* room) : room_(*room) {}
  Timetable(const Timetable&) = delete;
  ~Timetable() {
    for (const auto& [rank, waiting] : by_rank_)
      room_.Release(waiting.account, waiting.cost);
  }

  const ByRank& by_rank() const { return by_rank_; }
  std::optional<uint64_t> RankOf(uint64_t number) const {
    const auto found = ranks_.find(number);
    return found == ranks_.end() ? std::nullopt : std::optional(found->second);
  }

  // Returns the rank behind all messages that are due at that time.
  uint64_t NextRankAt(TimeMs due) const {
    for (;; ++due) {
      const auto later = by_rank_.lower_bound(FirstRankAt(due + 1));
      const uint64_t free = later == by_rank_.begin() ? 0 : std::prev(later)->first + 1;
      if (free < FirstRankAt(due + 1)) return std::max(free, FirstRankAt(due));
    }
  }

  void Add(uint64_t rank, uint64_t number, std::string_view holder, uint64_t cost) {
    const bool is_new =
        ranks_.emplace(number, rank).second &&
        by_rank_.emplace(rank, Waiting{number, room_.Charge(holder, cost), cost}).second;
    SKEIN_CHECK(is_new) << "a scheduled message has the number or the rank of another";
  }
  // Needs a rank that is there.
  void Remove(uint64_t rank) {
    const Waiting waiting = by_rank_.extract(rank).mapped();
    ranks_.erase(waiting.number);
    room_.Release(waiting.account, waiting.cost);
  }

 private:
  static constexpr int kCountBits = 20;

  Room& room_;
  ByRank by_rank_;
  absl::btree_map<uint64_t, uint64_t> ranks_;  // by number
};

}  // namespace skein::shard::schedule
