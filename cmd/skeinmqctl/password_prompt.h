// A password from whoever runs the command: never from the command line, which others can see.
//
// Thread: called from main.
#pragma once

#include <iosfwd>
#include <string>

#include "absl/status/statusor.h"

namespace skein::ctl {

// The first line of standard input. A terminal is asked twice, on `err` and without echo.
absl::StatusOr<std::string> AskPassword(std::ostream& err);

}  // namespace skein::ctl
