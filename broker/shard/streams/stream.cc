#include "broker/shard/streams/stream.h"

#include <algorithm>

namespace skein::shard::streams {

uint64_t Stream::FirstSince(TimeMs since) const {
  const auto stretch = std::find_if(marks.begin() + 1, marks.end(),
                                    [since](const auto& mark) { return mark.highest >= since; });
  const bool none = stretch == marks.end() && session.notes().highest < since;
  return none ? end : std::min(end, std::max(oldest(), std::prev(stretch)->sequence));
}

uint64_t Stream::EndUntil(TimeMs until) const {
  if (session.notes().lowest <= until) return end;
  const auto stretch = std::find_if(marks.rbegin(), marks.rend() - 1,
                                    [until](const auto& mark) { return mark.lowest <= until; });
  return std::min(end, stretch->sequence);
}

uint64_t Stream::Locate(session::StreamPosition* position) const {
  uint64_t missed = 0;
  if (position->life == 0) {
    position->next = FirstSince(position->since);
  } else if (position->life != life()) {
    const auto later =
        std::ranges::upper_bound(marks, position->life, {}, &session::StreamMark::life);
    if (later == marks.end() || position->next > later->sequence) {
      position->next = (later == marks.end() ? marks.back() : *later).sequence;
      missed = session::StreamReader::kUnknown;
    }
  }
  if (position->next >= end) position->since = 0;
  position->life = life();
  // Retention can pass sequences that some copy lacks, and that a failover will use again.
  const uint64_t first = std::min(oldest(), end);
  if (position->next >= first) return missed;
  return first - std::exchange(position->next, first);
}

uint64_t Stream::LagOf(const Puller& puller) const {
  const uint64_t next = puller.asks ? puller.at.next : std::max(puller.asked.next, oldest());
  return end - std::min(end, next);
}

}  // namespace skein::shard::streams
