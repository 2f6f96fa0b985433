// Finds the entries of an ordered list by the topic filters that they name.
//
// Purpose: definitions and access rules are lists whose order counts. This index yields the numbers
// of the entries that match a topic, in that order, without visiting the others. Thread: any, once
// it is built. Limits: those of FilterIndex; an empty list takes about 5 KiB.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "broker/routing/filter_index.h"

namespace skein::routing {

// The union of some ascending lists of numbers. The lists outlive it.
class NumberUnion {
 public:
  void Add(std::span<const uint32_t> numbers) {
    if (!numbers.empty()) lists_.push_back(numbers);
  }
  void Add(const NumberUnion& other);

  // Removes the lowest number from the union, and returns it.
  std::optional<uint32_t> Pop();
  // The union has no more numbers than this.
  size_t bound() const;

 private:
  absl::InlinedVector<std::span<const uint32_t>, 8> lists_;  // none is empty
};

// Appends a number that is not lower than the last one, unless it is the last one.
inline void AppendNumber(uint32_t number, std::vector<uint32_t>* numbers) {
  if (numbers->empty() || numbers->back() != number) numbers->push_back(number);
}

class FilterList {
 public:
  // Numbers must not fall from call to call. A filter with a misplaced wildcard matches nothing.
  void Add(std::string_view filter, uint32_t number);

  // The result lasts until the next Add().
  NumberUnion Match(std::string_view topic) const;

 private:
  FilterIndex<std::vector<uint32_t>> index_;
};

}  // namespace skein::routing
