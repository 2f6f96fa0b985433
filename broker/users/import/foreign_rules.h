// Topic filters of other brokers' rules, translated into ours.
//
// Thread: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/auth/access_rules.h"

namespace skein::users {

// What other brokers call publishing and subscribing.
inline constexpr uint8_t kAnyPublish = auth::kPublish | auth::kRetain | auth::kWill;
inline constexpr uint8_t kAnySubscribe = auth::kSubscribe | auth::kShare;

// How the other broker writes the user name and the client id; empty: it has no placeholders.
struct Placeholders {
  std::string_view user;
  std::string_view client;
};

struct FittedFilter {
  std::string filter;  // empty: the rule is left out
  std::string note;    // empty: the translation means the same as the original
};

// If the filter has no exact translation, a grant is left out, and a denial gets wider.
FittedFilter FitFilter(std::string_view filter, bool allow, bool literal,
                       const Placeholders& placeholders);

}  // namespace skein::users
