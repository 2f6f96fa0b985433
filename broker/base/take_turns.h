// Orders a list so that no group of its items crowds out another.
//
// Purpose: when the list is cut afterwards, the largest groups lose most. Thread: pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"

namespace skein {

// Puts the first item of every group first, then the second item of every group, and so on.
// Otherwise the items keep their order. group_of: returns a number for an item.
template <typename Item, typename GroupOf>
void TakeTurns(std::vector<Item>* items, GroupOf group_of) {
  absl::flat_hash_map<size_t, size_t> seen;
  std::vector<std::pair<size_t, size_t>> turns;  // with the index of the item
  turns.reserve(items->size());
  for (const Item& item : *items)
    turns.emplace_back(seen[group_of(item)]++, turns.size());
  std::sort(turns.begin(), turns.end());
  std::vector<Item> ordered;
  ordered.reserve(items->size());
  for (const auto& [turn, index] : turns)
    ordered.push_back(std::move((*items)[index]));
  *items = std::move(ordered);
}

}  // namespace skein
