// The keys of the section `limits`.
//
// Purpose: the last part of Keys(). Thread: constant data.
#pragma once

#include <cstdint>
#include <span>

#include "broker/server/config/fields.h"

namespace skein::config {

inline constexpr uint64_t kKiB = 1 << 10;
inline constexpr uint64_t kMiB = 1 << 20;
inline constexpr uint64_t kGiB = 1 << 30;
inline constexpr uint64_t kTiB = uint64_t{1} << 40;

std::span<const Field> LimitKeys();

}  // namespace skein::config
