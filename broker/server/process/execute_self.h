// Replaces the process by a new one of the same program, with the same arguments.
#pragma once

namespace skein::process {

// Every descriptor but the standard three is closed. Returns only if it has failed.
void ExecuteSelf();

}  // namespace skein::process
