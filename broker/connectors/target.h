// The ports through which a Sink reaches Kafka or a web server.
#pragma once

#include <optional>
#include <vector>

#include "broker/connectors/delivery.h"

namespace skein::connectors {

using Batch = std::vector<Delivery>;

// One connection to the other system, for a thread that may wait.
class Target {
 public:
  virtual ~Target() = default;

  // Returns when the system has answered: a result for each message.
  virtual std::vector<Result> Send(const Batch& batch) = 0;
  // Any thread. Send() returns within a second, now and in future.
  virtual void Cancel() = 0;
  // Any thread: why a Send() that tries by itself has not returned, if that is known.
  virtual Result Trouble() const { return {}; }
};

// The same for a thread that must not wait. One batch at a time.
class Channel {
 public:
  virtual ~Channel() = default;

  virtual void Begin(Batch batch) = 0;
  // Nothing: not yet.
  virtual std::optional<std::vector<Result>> TakeResults() = 0;
  virtual void Cancel() = 0;
  virtual Result Trouble() const = 0;
};

}  // namespace skein::connectors
