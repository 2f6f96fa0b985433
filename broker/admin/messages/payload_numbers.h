// Finds the numbers in a payload, for plots.
//
// Purpose: names each number by its path in JSON ("motor.rpm", "cells.0"), by its Sparkplug metric,
// or "value" if it is the whole payload. A text such as "21.5 °C" is a number. The dashboard's
// plot.ts has the same rules for live messages. Thread: any. Limits: a payload of more than
// kMostPayloadValues has no numbers. Numbers beyond 2^53 are left out, since they would lose
// digits.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "broker/mqtt/message.h"
#include "broker/rules/formats/formats.h"

namespace skein::admin {

inline constexpr size_t kMostPayloadValues = 100'000;

using NumberVisitor = absl::FunctionRef<void(std::string_view field, double value)>;

void ForEachNumber(const mqtt::Message& message, const rules::Formats& formats,
                   NumberVisitor visit);

}  // namespace skein::admin
