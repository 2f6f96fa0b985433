// Prints what differs: between two versions of a definition, and between the nodes' settings.
#pragma once

#include <iosfwd>
#include <string>

#include "broker/admin/operations/cluster.h"

namespace skein::ctl {

// Each line begins with "- ", "+ " or two blanks.
void PrintLineDiff(const std::string& before, const std::string& after, std::ostream& out);

// A line for each setting.
void PrintDifferingSettings(const ops::DifferingSettings& settings, const char* prefix,
                            std::ostream& out);

}  // namespace skein::ctl
