// Sorted runs in a vector.
#include "storage/rocksdb/interval_set.h"

#include <algorithm>

namespace skein::storage {
namespace {

// The first interval that ends at or after the value.
template <typename Intervals>
auto EndingFrom(Intervals& intervals, size_t head, uint64_t value) {
  return std::lower_bound(intervals.begin() + static_cast<ptrdiff_t>(head), intervals.end(), value,
                          [](const Interval& each, uint64_t v) { return each.last < v; });
}

}  // namespace

void IntervalSet::Add(uint64_t first, uint64_t last) {
  if (first > last) return;
  // The common case: messages leave the queue in its order.
  if (intervals_.empty() || first > intervals_.back().last + 1) {
    intervals_.push_back({first, last});
    return;
  }
  auto begin = EndingFrom(intervals_, head_, first == 0 ? 0 : first - 1);
  auto end = begin;
  while (end != intervals_.end() && end->first <= last + 1) {
    first = std::min(first, end->first);
    last = std::max(last, end->last);
    ++end;
  }
  if (begin == end) {
    intervals_.insert(begin, {first, last});
    return;
  }
  *begin = {first, last};
  Erase(begin + 1, end);
}

// Moves the shorter side.
void IntervalSet::Erase(Iterator begin, Iterator end) {
  if (begin == end) return;
  const auto first = intervals_.begin() + static_cast<ptrdiff_t>(head_);
  if (begin - first < intervals_.end() - end) {
    std::move_backward(first, begin, end);
    head_ += static_cast<size_t>(end - begin);
  } else {
    intervals_.erase(begin, end);
  }
  if (2 * head_ < intervals_.size()) return;
  intervals_.erase(intervals_.begin(), intervals_.begin() + static_cast<ptrdiff_t>(head_));
  head_ = 0;
}

void IntervalSet::RemoveBelow(uint64_t value) {
  const auto kept = EndingFrom(intervals_, head_, value);
  Erase(intervals_.begin() + static_cast<ptrdiff_t>(head_), kept);
  if (!intervals_.empty() && intervals_[head_].first < value) intervals_[head_].first = value;
}

bool IntervalSet::Contains(uint64_t value) const {
  const auto found = EndingFrom(intervals_, head_, value);
  return found != intervals_.end() && found->first <= value;
}

uint64_t IntervalSet::NextAbsent(uint64_t from) const {
  const auto found = EndingFrom(intervals_, head_, from);
  return found != intervals_.end() && found->first <= from ? found->last + 1 : from;
}

uint64_t IntervalSet::NextPresent(uint64_t from) const {
  const auto found = EndingFrom(intervals_, head_, from);
  return found == intervals_.end() ? UINT64_MAX : std::max(found->first, from);
}

}  // namespace skein::storage
