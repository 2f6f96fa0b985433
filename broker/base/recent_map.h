// A table of what was seen last.
//
// Purpose: remembers something about the newest `maximum` keys; the oldest makes room, at the same
// cost however many there are. Thread: confined to its owner. Limits: the maximum, at least 1.
#pragma once

#include <algorithm>
#include <cstddef>
#include <list>
#include <utility>

#include "absl/container/flat_hash_map.h"

namespace skein {

template <typename Key, typename Value>
class RecentMap {
 public:
  explicit RecentMap(size_t maximum) : maximum_(std::max<size_t>(maximum, 1)) {}

  // Null: not there. Does not make it newer.
  Value* Find(const Key& key) {
    const auto found = index_.find(key);
    return found == index_.end() ? nullptr : &found->second->second;
  }
  const Value* Find(const Key& key) const {
    const auto found = index_.find(key);
    return found == index_.end() ? nullptr : &found->second->second;
  }

  // The key's value, made if there was none; the key is the newest now.
  Value& Touch(const Key& key) {
    const auto [found, added] = index_.try_emplace(key);
    if (added) {
      found->second = entries_.emplace(entries_.end(), key, Value());
    } else {
      entries_.splice(entries_.end(), entries_, found->second);
    }
    Value& value = found->second->second;
    Trim();
    return value;
  }

  void Erase(const Key& key) {
    const auto found = index_.find(key);
    if (found == index_.end()) return;
    entries_.erase(found->second);
    index_.erase(found);
  }

  void EraseIf(auto key_matches) {
    entries_.remove_if([&](const auto& entry) {
      return key_matches(entry.first) && index_.erase(entry.first) > 0;
    });
  }

  void Clear() {
    index_.clear();
    entries_.clear();
  }

  void SetMaximum(size_t maximum) {
    maximum_ = std::max<size_t>(maximum, 1);
    Trim();
  }

  size_t size() const { return entries_.size(); }

 private:
  using Entries = std::list<std::pair<Key, Value>>;  // oldest first

  void Trim() {
    for (; entries_.size() > maximum_; entries_.pop_front())
      index_.erase(entries_.front().first);
  }

  size_t maximum_;
  Entries entries_;
  absl::flat_hash_map<Key, typename Entries::iterator> index_;
};

}  // namespace skein
