// Files that are written whole and durably, or not at all.
//
// Purpose: nobody reads half a file, and a power cut does not take what was reported as written.
// Thread: any; waits for the disk. Errors: Unavailable, "PATH: cannot be written: REASON" or
// "PATH: cannot be made: REASON".
#pragma once

#include <sys/types.h>

#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace skein {

using ByteSink = std::function<bool(std::string_view)>;  // false: it failed
using FileFiller = std::function<absl::Status(const ByteSink&)>;

// For a file with one writer: a crash may leave FILE.new, until the next time. mode: less the
// umask.
absl::Status WriteFile(const std::string& file, mode_t mode, std::string_view text);
// From the pieces that fill() gives to the sink. If it fails, the file stays as it was.
absl::Status WriteFile(const std::string& file, mode_t mode, const FileFiller& fill);
// For a file that people keep: if it is there it keeps its mode and owner, and a link stays one.
// A new one has `mode` itself. The draft has a name that nobody else uses.
absl::Status EditFile(const std::string& file, mode_t mode, std::string_view text);

// Runs `edit` while no other process does so for this file: one that reads, changes and writes it
// loses no other's change. The lock is on the file's folder, since the file itself is replaced.
// Errors: "PATH: cannot be locked: REASON" after kLockSeconds, or what `edit` returns.
inline constexpr int kLockSeconds = 120;
absl::Status WithFileLocked(const std::string& file, const std::function<absl::Status()>& edit);

// Makes the folder and those above it, unless they are there.
absl::Status MakeFolders(const std::string& folder, mode_t mode);

}  // namespace skein
