// `skeinmqctl top`: the nodes at a glance. Thread: called from main.
#pragma once

#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {

// Once a second until the process is ended; once: one look, which needs no terminal.
int Top(AskedNode& node, bool once);

}  // namespace skein::ctl
