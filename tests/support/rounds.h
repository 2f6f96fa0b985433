// How often a test of random steps is repeated.
#pragma once

#include <cstdint>

#if defined(__has_feature)
#define SKEIN_HAS_FEATURE(name) __has_feature(name)
#else
#define SKEIN_HAS_FEATURE(name) 0
#endif

namespace skein::test {

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) || \
    SKEIN_HAS_FEATURE(address_sanitizer) || SKEIN_HAS_FEATURE(thread_sanitizer)
inline constexpr bool kSanitized = true;
#else
inline constexpr bool kSanitized = false;
#endif

// A twentieth under a sanitizer, which takes fifty times as long: it looks for errors of memory and
// for races, and finds them in the first rounds. What the code computes is checked without it.
constexpr uint64_t Rounds(uint64_t all) {
  return kSanitized ? (all + 19) / 20 : all;
}

// The same for the steps of one round, of which it takes more to get anywhere: a quarter.
constexpr int Steps(int all) {
  return kSanitized ? all / 4 : all;
}

}  // namespace skein::test
