// Files of pre-shared keys: a line each, IDENTITY:HEX, as in mosquitto and EMQX.
//
// Thread: any. Limits: those of user_lines.h; an identity and a key have up to 256 bytes each.
// Errors: a wrong line is skipped with a warning, so that it holds up no revocation. A file that
// has only wrong lines is refused. Messages name file and line, and never quote the line.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "broker/base/preshared_keys.h"
#include "broker/base/typed_text.h"

namespace skein::auth {

// Returns null if `file` is empty.
absl::StatusOr<PresharedKeysPtr> ReadPskFile(const std::string& file, Remarks* remarks);

}  // namespace skein::auth
