// The port to the transport of an HTTP caller, which makes the MQTT client itself (docs/adr/0072).
//
// Purpose: all that could cost a shard much is under the shard's control. Messages are handed over
// by reference, a body is parsed only when it is given a turn, and buffered_bytes() counts to the
// caller's holder. Each connection with Connection::http has one. Thread: as net::Transport.
#pragma once

#include <any>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "broker/base/types.h"
#include "broker/mqtt/message.h"
#include "broker/net/transport.h"
#include "broker/rules/formats/formats.h"

namespace skein::shard {

// The payload formats, and the prefix that the topics of the caller's tenant have in them.
struct CallerFormats {
  rules::Formats all = {};
  std::string_view prefix = {};
};

class CallerTransport : public net::Transport {
 public:
  struct Progress {
    enum class Next : uint8_t {
      kGoOn,
      kParse,          // the same, and a body waits for Parse()
      kEnd,            // the client leaves, and the connection closes
      kAnotherClient,  // the client leaves, and the next bytes are the CONNECT of another one
    };
    Next next = Next::kGoOn;
    TimeMs deadline = kNever;
  };
  // Call it after any other call that may have changed something, and at the last deadline.
  virtual Progress Advance(TimeMs now) = 0;

  // Takes the place of a PUBLISH in Write(); the client subscribes only with QoS 0. `parsed` is
  // empty for a message's first receiver, which leaves there what the others need not parse again.
  // Returns the bytes of JSON that this call has parsed.
  virtual size_t Deliver(const mqtt::MessagePtr& message, std::any* parsed) = 0;

  // Goes on with the request's body, and subtracts the work from `budget`. The unit is the work for
  // a byte of text. Returns true if more is left.
  virtual bool Parse(const CallerFormats& formats, int64_t* budget) = 0;

  // The next response ends the connection. So does having no request at `idle_until`.
  virtual void EndAfterResponse(TimeMs idle_until) = 0;

  // Of requests and responses. A reply counts for each caller that has it.
  virtual size_t buffered_bytes() const = 0;

  // A SUBSCRIBE that asks for retained messages only reads its topic, and subscribes to nothing.
  // Unless the SUBACK refuses it, EndRead() follows the topic's message, or comes alone. Both may
  // overtake the SUBACK.
  virtual void DeliverRetained(const mqtt::MessagePtr& message) = 0;
  virtual void EndRead() = 0;
};

}  // namespace skein::shard
