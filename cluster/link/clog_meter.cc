#include "cluster/link/clog_meter.h"

#include <algorithm>

namespace skein::cluster {

void ClogMeter::Add(uint32_t epoch, ShardId connection, net::SendQueue queue, TimeMs now) {
  // A longer gap between measurements means that this process stalled or the peer was silent.
  constexpr TimeMs kPauseMs = 1'500;
  Connection& own = connections_[connection];
  const Position before = std::exchange(own.position, {epoch, queue.carried});
  const bool same_link = before.first == epoch;
  carried_ += queue.carried - std::min(queue.carried, same_link ? before.second : 0);
  const bool goes_on = now - std::exchange(own.measured_at, now) <= kPauseMs && same_link;
  const bool waits = goes_on && queue.waiting > 0 && queue.carried < own.mark.bytes &&
                     carried_ - own.mark.link_carried < kEnoughBytes;
  if (!waits) {
    if (goes_on && own.mark.late) CountLate(own.mark.at, now);
    own.mark = {now, queue.carried + queue.waiting, carried_};
  } else if (now - own.mark.at >= kLateMs) {
    CountLate(own.mark.at, now);
    own.mark.late = true;
    late_at_ = now;
    late_twice_ |= own.late_position.value_or(own.position) != own.position;
    own.late_position = own.position;
  }
}

void ClogMeter::CountLate(TimeMs from, TimeMs to) {
  from = std::max(from, counted_until_);
  late_ms_ = std::max<TimeMs>(late_ms_ - (from - counted_until_), 0);
  if (late_ms_ == 0) {
    late_twice_ = false;
    for (auto& [number, each] : connections_)
      each.late_position.reset();
  }
  late_ms_ = std::min(late_ms_ + (to - from), 3 * evict_ms_);
  counted_until_ = to;
}

Clog ClogMeter::Judge(TimeMs now) const {
  constexpr TimeMs kFreshMs = 1'250;
  constexpr TimeMs kLastingMs = 1'000;
  const bool is_late = now - late_at_ <= kFreshMs;
  if (!is_late && now - counted_until_ >= late_ms_) return Clog::kNone;
  if (!is_late || late_ms_ < evict_ms_ / 2) return Clog::kBrief;
  if (late_ms_ < evict_ms_) return Clog::kSuspect;
  return late_twice_ && late_ms_ >= evict_ms_ + kLastingMs ? Clog::kLasting : Clog::kLong;
}

}  // namespace skein::cluster
