// Decodes the payloads of one answer, for people.
//
// Purpose: gives the field `decoded` of each message that the API shows. Thread: one of the API's.
// Limits: `room` bounds the JSON and the work for the whole answer; further payloads get an error.
#pragma once

#include <cstddef>
#include <optional>

#include "broker/admin/api.h"
#include "broker/admin/operations/decoded.h"
#include "broker/rules/formats/formats.h"

namespace skein::admin {

rules::Formats FormatsOfNode(const ApiOptions& api);
ops::DecodedPayload DecodedPayloadOf(const rules::Format& format,
                                     const mqtt::Message::Init& message);

class PayloadViewer {
 public:
  PayloadViewer(const ApiOptions& api, size_t room) : formats_(FormatsOfNode(api)), room_(room) {}

  bool has_formats() const { return !formats_.all().empty(); }
  // Returns nothing if the message has no format. size: of the payload, which may have been cut.
  std::optional<ops::DecodedPayload> View(const mqtt::Message::Init& message, size_t size);

 private:
  rules::Formats formats_;
  size_t room_;
};

}  // namespace skein::admin
