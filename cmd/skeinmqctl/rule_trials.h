// The parts of `rules try` and `explain` that concern rules and checks. Thread: called from main.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>

#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

// Waits for a message that matches the filter, and returns it as the body of a trial.
std::optional<nlohmann::json> AwaitLiveMessage(AskedNode& node, std::string filter,
                                               uint32_t seconds);

// Prints the rows or the error.
void PrintSqlTrial(const nlohmann::json& trial, std::ostream& out);
void PrintRulesOfTopic(const nlohmann::json& explanation, std::ostream& out);

}  // namespace skein::ctl
