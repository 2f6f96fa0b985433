// The port to the transport of an HTTP caller, which makes the MQTT client itself (docs/adr/0072).
//
// Purpose: all that could cost a shard much is under the shard's control. Messages are handed over
// by reference, a body is parsed only when it is given a turn, and buffered_bytes() counts to the
// caller's holder. Each connection with Connection::http has one. Thread: as net::Transport.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/base/types.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/message.h"
#include "broker/net/transport.h"
#include "broker/rules/json_members.h"

namespace skein::shard {

// The payload formats, and the prefix that the topics of the caller's tenant have in them.
struct CallerFormats {
  rules::Formats all = {};
  std::string_view prefix = {};
};

// A message with what has been parsed of it. All callers that get the message share one.
struct ParsedMessage {
  explicit ParsedMessage(mqtt::MessagePtr whole)
      : message(std::move(whole)), members(message->payload()) {
    const mqtt::Properties properties = mqtt::PropertiesOf(*message);
    correlation = properties.correlation_data;
    content_type = properties.content_type;
  }

  mqtt::MessagePtr message;  // the members below are views into it
  std::string_view correlation;
  std::string_view content_type;
  rules::JsonMembers members;
};

// A mark of the messages that a caller waits for. A message with Correlation Data has only the
// mark of that kind.
struct ReplyKey {
  enum class Kind : uint8_t {
    kCorrelation,  // its Correlation Data is `value`
    kMember,       // the member `field` of its payload is `value`, as JSON
    kAny,
  };
  Kind kind = Kind::kAny;
  std::string_view field = {};
  std::string value = {};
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
    bool in_exchange = false;  // false: the keys of KeysFor() have ended
  };
  // Call it after any other call that may have changed something, and at the last deadline.
  virtual Progress Advance(TimeMs now) = 0;

  // A request subscribes to each filter that it waits on, also if the client has that subscription.
  // Returns the keys for one entry of its SUBSCRIBE. A message without any of them may be withheld.
  virtual std::vector<ReplyKey> KeysFor(size_t entry) const = 0;

  // Takes the place of a PUBLISH in Write(); the client subscribes only with QoS 0. `topic` is as
  // the caller's tenant sees it.
  virtual void Deliver(std::string_view topic, ParsedMessage* message) = 0;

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
