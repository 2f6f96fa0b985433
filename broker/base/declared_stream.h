// A stream as the operator has declared it.
//
// Purpose: one entry of the key `streams`; broker/shard/streams serves it. Thread: plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/types.h"

namespace skein {

inline constexpr size_t kMaxStreams = 100;

// A stream's `from` before an edit.
struct FormerFilters {
  std::vector<std::string> from;
  TimeMs until = 0;  // publishers learn of the edit a little later

  bool operator==(const FormerFilters&) const = default;
};

struct DeclaredStream {
  std::string name;
  std::vector<std::string> from;  // topic filters
  uint32_t max_age_seconds = 0;   // 0: none
  uint64_t max_bytes = 0;
  std::string tenant = {};                 // who pays for it; empty: the operator
  bool unconfirmed = false;                // see DeclaredQueue
  std::vector<FormerFilters> former = {};  // the oldest first; the catalog remembers them

  bool operator==(const DeclaredStream&) const = default;
};

// Returns null if no stream has this name.
inline const DeclaredStream* FindStream(std::span<const DeclaredStream> streams,
                                        std::string_view name) {
  for (const DeclaredStream& stream : streams) {
    if (stream.name == name) return &stream;
  }
  return nullptr;
}

}  // namespace skein
