#include "broker/routing/filter_list.h"

#include <algorithm>

namespace skein::routing {

void NumberUnion::Add(const NumberUnion& other) {
  lists_.insert(lists_.end(), other.lists_.begin(), other.lists_.end());
}

std::optional<uint32_t> NumberUnion::Pop() {
  if (lists_.empty()) return std::nullopt;
  uint32_t lowest = UINT32_MAX;
  for (const std::span<const uint32_t> list : lists_)
    lowest = std::min(lowest, list.front());
  for (size_t i = lists_.size(); i-- > 0;) {
    if (lists_[i].front() == lowest) lists_[i] = lists_[i].subspan(1);
    if (!lists_[i].empty()) continue;
    lists_[i] = lists_.back();
    lists_.pop_back();
  }
  return lowest;
}

size_t NumberUnion::bound() const {
  size_t numbers = 0;
  for (const std::span<const uint32_t> list : lists_)
    numbers += list.size();
  return numbers;
}

void FilterList::Add(std::string_view filter, uint32_t number) {
  if (HasWildcard(filter) && ValidateTopicFilter(filter, UINT32_MAX) != FilterError::kOk) return;
  uint32_t id = index_.Find(filter);
  if (id == decltype(index_)::kNone) id = index_.Insert(filter);
  AppendNumber(number, &index_[id]);
}

NumberUnion FilterList::Match(std::string_view topic) const {
  NumberUnion numbers;
  index_.MatchIds(topic, [&](uint32_t id) { numbers.Add(index_[id]); });
  return numbers;
}

}  // namespace skein::routing
