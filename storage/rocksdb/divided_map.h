// A map by a 64-bit hash, divided into many hash tables.
//
// Purpose: a hash table moves all its entries when it grows, and needs its old and new memory at
// once. Here that is a 256th of the entries at a time. Thread: confined. A pointer holds until the
// next change.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/container/flat_hash_map.h"

namespace skein::storage {

template <class Value>
class DividedMap {
 public:
  // Returns null if there is no such entry.
  const Value* Find(uint64_t hash) const {
    const auto& table = tables_.at(hash % kTables);
    const auto found = table.find(hash);
    return found == table.end() ? nullptr : &found->second;
  }
  void Set(uint64_t hash, const Value& value) { tables_.at(hash % kTables)[hash] = value; }
  void Erase(uint64_t hash) { tables_.at(hash % kTables).erase(hash); }

 private:
  static constexpr size_t kTables = 256;

  std::array<absl::flat_hash_map<uint64_t, Value>, kTables> tables_;
};

}  // namespace skein::storage
