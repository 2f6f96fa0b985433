// A password from whoever runs the command: never from the command line, which others can see.
//
// Thread: called from main. Errors: nothing is returned, and `err` has the reason.
#pragma once

#include <iosfwd>
#include <optional>
#include <string>

namespace skein::ctl {

// The first line of standard input. A terminal is asked twice, without echo.
std::optional<std::string> AskPassword(std::ostream& err);

}  // namespace skein::ctl
