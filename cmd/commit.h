// The commit that the programs were built from.
//
// Purpose: tells two builds with one version number apart. .cmake/commit.cmake writes the
// definition. Thread: constant data.
#pragma once

namespace skein {

// "1a2b3c4"; "1a2b3c4-modified" if tracked files differed from that commit; or "unknown".
const char* Commit();

}  // namespace skein
