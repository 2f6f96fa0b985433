// How a connector reads payloads that have a format (docs/payload-formats.md).
//
// Purpose: a message is decoded each time that it goes to its target, so a changed format also
// applies to what is queued. Thread: the connector's.
#pragma once

#include <memory>
#include <string>

#include "broker/connectors/delivery.h"
#include "broker/connectors/spec.h"
#include "broker/rules/formats/formats.h"
#include "broker/rules/payload.h"

namespace skein::connectors {

// True for a webhook whose JSON has the whole payload, and no template's result.
bool EmbedsPayload(const Spec& spec);
// False if the target gets only the bytes of a payload.
bool ReadsJson(const Spec& spec);

// The value for Delivery::decoded. original: the message of which `message` is a row, or itself. A
// row with another payload has no format.
std::shared_ptr<const rules::Decoded> DecodeRow(const rules::Formats& formats,
                                                const mqtt::Message& message,
                                                const mqtt::Message& original);
// Returns why the payload does not decode. The result has views into the delivery.
absl::StatusOr<Payload> PayloadOf(const Delivery& delivery);

// "the schema lacks field 7 of Reading".
std::string DescribeUnknownFields(const rules::UnknownFields& unknown);

}  // namespace skein::connectors
