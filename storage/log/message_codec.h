// An application message between memory and its form on disk.
//
// Purpose: the one place where the fields of v1.Message meet those of mqtt::Message. Thread: any.
// The publisher is not kept: No Local was decided before the message was stored.
#pragma once

#include <optional>

#include "broker/base/large_payload.h"
#include "broker/mqtt/message.h"

namespace skein::storage::v1 {
class Message;
class PayloadId;
}  // namespace skein::storage::v1

namespace skein::storage {

void EncodeMessage(const mqtt::Message& message, v1::Message* out);
mqtt::MessagePtr DecodeMessage(const v1::Message& message);

// The same for a message whose large payload is stored apart.
void EncodeHead(const mqtt::Message& message, v1::Message* out);
mqtt::MessagePtr DecodeHead(const v1::Message& head, LargePayloadPtr payload);

void EncodePayloadId(const PayloadId& id, v1::PayloadId* out);
// Nothing: it names no large payload.
std::optional<PayloadId> DecodePayloadId(const v1::PayloadId& id);

}  // namespace skein::storage
