// Who waits for a worker, one turn a source.
//
// Purpose: a source that asks for much waits for itself, and not others for it: sources take turns,
// each with its oldest item. Items that are `first` go before all of them. Owner: a pool or a
// client of back ends, which locks. Thread: confined to its owner. Limits: `maximum` items, and as
// many that are first; when it is full, the source with the most loses its newest.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <optional>
#include <set>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "broker/base/address_range.h"

namespace skein::auth {

// Whose turn an item waits for.
struct Turn {
  IpBytes source{};    // see SourceOf()
  bool first = false;  // the broker's own, or of a client that has proved itself before
};

template <typename Item>
class TurnQueue {
 public:
  explicit TurnQueue(size_t maximum) : maximum_(std::max<size_t>(maximum, 1)) {}

  // What finds no room: nothing, `item` itself, or another source's.
  std::optional<Item> Push(const Turn& turn, Item item) {
    if (turn.first) {
      if (first_.size() >= maximum_) return item;
      first_.push_back(std::move(item));
      return std::nullopt;
    }
    std::optional<Item> out;
    if (waiting_ >= maximum_) {
      const auto own = sources_.find(turn.source);
      const auto [most, greedy] = *lengths_.rbegin();
      if (most <= (own == sources_.end() ? 0 : own->second.size()) + 1) return item;
      std::deque<Item>& items = sources_.find(greedy)->second;
      out = std::move(items.back());
      items.pop_back();
      NoteLength(greedy, most, most - 1);
    }
    std::deque<Item>& items = sources_[turn.source];
    if (items.empty()) turns_.push_back(turn.source);
    items.push_back(std::move(item));
    NoteLength(turn.source, items.size() - 1, items.size());
    return out;
  }

  // Whose turn it is. Nothing: nobody waits.
  std::optional<Item> Pop() {
    if (!first_.empty()) {
      Item item = std::move(first_.front());
      first_.pop_front();
      return item;
    }
    if (turns_.empty()) return std::nullopt;
    const IpBytes source = turns_.front();
    turns_.pop_front();
    const auto found = sources_.find(source);
    Item item = std::move(found->second.front());
    found->second.pop_front();
    const size_t left = found->second.size();
    NoteLength(source, left + 1, left);
    if (left > 0) {
      turns_.push_back(source);
    } else {
      sources_.erase(found);
    }
    return item;
  }

  bool empty() const { return first_.empty() && turns_.empty(); }

  void Clear() { *this = TurnQueue(maximum_); }

 private:
  void NoteLength(const IpBytes& source, size_t before, size_t now) {
    lengths_.erase({before, source});
    if (now > 0) lengths_.insert({now, source});
    waiting_ = waiting_ + now - before;
  }

  size_t maximum_;
  std::deque<Item> first_;
  absl::flat_hash_map<IpBytes, std::deque<Item>> sources_;  // those that wait
  std::deque<IpBytes> turns_;                               // each of them once
  std::set<std::pair<size_t, IpBytes>> lengths_;            // and how many items it has
  size_t waiting_ = 0;                                      // items of sources_
};

}  // namespace skein::auth
