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
  // Connects and logs in without a message. Only for a channel that is made to do so.
  virtual Result Greet() { return {}; }
  // Any thread. Send() returns within a second, now and in future.
  virtual void Cancel() = 0;
  // Any thread: why a Send() that tries by itself has not returned, if that is known.
  virtual Result Trouble() const { return {}; }
};

// What a channel has learned from Target::Greet().
struct Greeting {
  bool pending = true;  // the first attempt has not ended
  Result result = {};
};

// A Target for a thread that must not wait. One batch at a time.
class Channel {
 public:
  virtual ~Channel() = default;

  virtual void Begin(Batch batch) = 0;
  // Nothing: not yet.
  virtual std::optional<std::vector<Result>> TakeResults() = 0;
  virtual void Cancel() = 0;
  virtual Result Trouble() const = 0;
  // Nothing: the channel does not greet.
  virtual std::optional<Greeting> greeting() const { return std::nullopt; }
};

}  // namespace skein::connectors
