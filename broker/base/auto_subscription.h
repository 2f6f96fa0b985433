// An operator's entry of `auto_subscribe`: the filters that matching clients get at CONNECT.
//
// Thread: plain values; a list is never changed once the shards have it.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "broker/base/types.h"

namespace skein {

struct AutoSubscription {
  static constexpr size_t kMaxFilters = 20;  // of one client, from all entries together

  // As in QueueRule.
  std::string user_name;
  std::string client_id;
  std::vector<std::string> topics;  // %c and %u stand for the client id and the user name
  Qos qos = Qos::kAtLeastOnce;

  bool operator==(const AutoSubscription&) const = default;
};

}  // namespace skein
