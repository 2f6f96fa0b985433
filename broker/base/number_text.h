// Text to number and back, with units.
//
// Purpose: the grammar of settings and offsets: integers (10_000, 1e+06), sizes (512, 64KiB, 10MB,
// 1.5Gi) and durations (250ms, 7d, 1h30m, 5 minutes). kB, MB and GB count in thousands. Pure
// functions, any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein {

// What a bare number of a key counts, and so which suffixes it takes.
enum class Unit : uint8_t { kCount, kBytes, kMilliseconds, kSeconds };

// The value in the unit; nothing when the text is not of the grammar, not whole in the unit, or
// beyond 64 bits.
std::optional<uint64_t> ParseNumber(std::string_view text, Unit unit);

// The shortest text that ParseNumber() reads back as `value`.
std::string FormatNumber(uint64_t value, Unit unit);

}  // namespace skein
