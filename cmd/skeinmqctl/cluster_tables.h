// The admin API's answers as tables for people.
//
// Purpose: one function an answer. Thread: pure. Errors: false when the text is no such answer.
#pragma once

#include <iosfwd>
#include <nlohmann/json_fwd.hpp>

namespace skein::ctl {

bool PrintStatus(const nlohmann::json& json, std::ostream& out, std::ostream& err);
bool PrintPartitions(const nlohmann::json& json, std::ostream& out, std::ostream& err);
bool PrintCopies(const nlohmann::json& json, std::ostream& out, std::ostream& err);
bool PrintRecovery(const nlohmann::json& json, std::ostream& out, std::ostream& err);
bool PrintFinalized(const nlohmann::json& json, std::ostream& out, std::ostream& err);
bool PrintRoutes(const nlohmann::json& json, std::ostream& out, std::ostream& err);
bool PrintReady(const nlohmann::json& json, std::ostream& out);

}  // namespace skein::ctl
