// What explain and trace answer, for people.
//
// Purpose: one function an answer. Thread: pure. Errors: false when the text is no such answer.
#pragma once

#include <iosfwd>
#include <nlohmann/json_fwd.hpp>

namespace skein::ctl {

bool PrintExplanation(const nlohmann::json& json, std::ostream& out, std::ostream& err);
// One line.
void PrintEvent(const nlohmann::json& event, std::ostream& out);

// A line for each of the answer's "problems". Returns false if there is none.
bool PrintProblems(const nlohmann::json& answer, std::ostream& out);

}  // namespace skein::ctl
