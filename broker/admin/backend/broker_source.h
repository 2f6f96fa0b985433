// The broker as the admin API's back end finds it.
//
// Purpose: the admin API answers before the broker exists and while it starts, so the back end asks
// for the broker at each request. Thread: any. Errors: Unavailable.
#pragma once

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein::shard {
class Broker;
}

namespace skein::admin {

// The answer to a request that needs a part of the node which is not there yet.
inline absl::Status Starting() {
  return absl::UnavailableError("the node starts; try again");
}

class BrokerSource {
 public:
  virtual ~BrokerSource() = default;

  // Unavailable while there is no broker.
  virtual absl::StatusOr<shard::Broker*> broker() = 0;
  // Also unavailable while the broker does not serve clients.
  virtual absl::StatusOr<shard::Broker*> serving() = 0;
};

}  // namespace skein::admin
