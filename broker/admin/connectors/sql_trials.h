// Runs the SQL of a check or a rule on one message. Nothing is published. Thread: any of the API's.
#pragma once

#include <string>

#include "broker/admin/operations/connectors.h"
#include "broker/mqtt/message.h"

namespace skein::admin {

ops::SqlTrial TryCondition(const std::string& sql, const mqtt::Message& message);
ops::SqlTrial TrySelect(const connectors::Spec& spec, const mqtt::MessagePtr& message);

}  // namespace skein::admin
