// What skeinmqctl says about its own command line.
//
// Purpose: `--help` in plain words, with an example for each command; and for a mistyped command or
// option the nearest one. Thread: called once, at start.
#pragma once

namespace CLI {
class App;
}  // namespace CLI

namespace skein::ctl {

// Call it after all commands have been added to `app`.
void DescribeUsage(CLI::App* app);

}  // namespace skein::ctl
