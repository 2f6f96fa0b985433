// Runs the SQL of a check or a rule on one message. Nothing is published. Thread: any of the API's.
#pragma once

#include <string>

#include "broker/admin/operations/connectors.h"
#include "broker/mqtt/message.h"
#include "broker/rules/formats/formats.h"

namespace skein::admin {

// format: of the message; may be null.
ops::SqlTrial TryCondition(const std::string& sql, const mqtt::Message& message,
                           const rules::Format* format);
ops::SqlTrial TrySelect(const connectors::Spec& spec, const mqtt::MessagePtr& message,
                        const rules::Format* format);

}  // namespace skein::admin
