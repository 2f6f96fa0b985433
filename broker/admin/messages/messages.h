// The port through which operators publish.
//
// Owner: cmd/ implements it. Thread: any of the API's. Errors: Unavailable: not now;
// ResourceExhausted: a bound is reached; DeadlineExceeded: the message is on its way, but
// unconfirmed.
#pragma once

#include "absl/status/statusor.h"
#include "broker/admin/operations/messages.h"
#include "broker/mqtt/message.h"

namespace skein::admin {

class Messages {
 public:
  virtual ~Messages() = default;

  // As from a client; returns when it would be acknowledged to it.
  virtual absl::StatusOr<ops::Published> Publish(const mqtt::Message::Init& message) = 0;
};

}  // namespace skein::admin
