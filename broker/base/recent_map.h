// A table of what was seen last.
//
// Purpose: remembers something about the newest `maximum` keys; the oldest makes room, at the same
// cost however many there are. Thread: confined to its owner. Limits: the maximum and the
// most bytes; the newest key always stays.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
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
    return found == index_.end() ? nullptr : &found->second->value;
  }
  const Value* Find(const Key& key) const {
    const auto found = index_.find(key);
    return found == index_.end() ? nullptr : &found->second->value;
  }

  // The key's value, made if there was none; the key is the newest now. heap_bytes: what the key
  // and the value own outside of themselves. The table has two copies of the key.
  Value& Touch(const Key& key, uint64_t heap_bytes = 0) {
    const auto [found, added] = index_.try_emplace(key);
    if (added) {
      found->second = entries_.insert(entries_.end(), Entry{key, Value()});
    } else {
      entries_.splice(entries_.end(), entries_, found->second);
    }
    bytes_ -= std::exchange(found->second->bytes, kEntryBytes + heap_bytes);
    bytes_ += found->second->bytes;
    Value& value = found->second->value;
    Trim();
    return value;
  }

  void Erase(const Key& key) {
    const auto found = index_.find(key);
    if (found == index_.end()) return;
    bytes_ -= found->second->bytes;
    entries_.erase(found->second);
    index_.erase(found);
  }

  void EraseIf(auto key_matches) {
    entries_.remove_if([&](const auto& entry) {
      if (!key_matches(entry.key)) return false;
      bytes_ -= entry.bytes;
      index_.erase(entry.key);
      return true;
    });
  }

  // Calls visit(key, value) for each entry, the oldest first.
  void ForEach(auto visit) const {
    for (const Entry& entry : entries_)
      visit(entry.key, entry.value);
  }

  void Clear() {
    index_.clear();
    entries_.clear();
    bytes_ = 0;
  }

  void SetMaximum(size_t maximum) {
    maximum_ = std::max<size_t>(maximum, 1);
    Trim();
  }

  void SetMostBytes(uint64_t bytes) {
    most_bytes_ = bytes;
    Trim();
  }

  size_t size() const { return entries_.size(); }
  bool full() const { return entries_.size() == maximum_; }
  // Needs size() > 0.
  const Value& oldest() const { return entries_.front().value; }

 private:
  struct Entry {
    Key key;
    Value value;
    uint64_t bytes = 0;
  };
  using Entries = std::list<Entry>;  // oldest first
  // A node of the list, and a slot of an index that is half full.
  static constexpr uint64_t kEntryBytes =
      sizeof(Entry) + (4 * sizeof(void*)) + (2 * (sizeof(Key) + sizeof(void*)));

  void Trim() {
    while (entries_.size() > maximum_ || (bytes_ > most_bytes_ && entries_.size() > 1)) {
      bytes_ -= entries_.front().bytes;
      index_.erase(entries_.front().key);
      entries_.pop_front();
    }
  }

  size_t maximum_;
  uint64_t most_bytes_ = UINT64_MAX;
  uint64_t bytes_ = 0;
  Entries entries_;
  absl::flat_hash_map<Key, typename Entries::iterator> index_;
};

}  // namespace skein
