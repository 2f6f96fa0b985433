// A client whose queue has lost messages to a bound lately, for alerts and the dashboard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/base/types.h"

namespace skein::shard::inspect {

struct DroppingClient {
  static constexpr TimeMs kLatelyMs = 300'000;
  static constexpr size_t kMostNamed = 5;  // of a node: the clients that have lost most

  std::string client_id;
  std::string_view limit;  // one of kLimitNames
  uint64_t dropped = 0;    // since its session was loaded
};

}  // namespace skein::shard::inspect
