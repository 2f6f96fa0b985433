// `skeinmqctl users rotate --role` and `users rotations`.
//
// Purpose: changes the passwords of a fleet without locking a device out. Thread: called once, at
// start. Errors: lines on `err`; kExitRefused when the node says no.
#pragma once

#include <string>

#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

struct RotationOptions {
  std::string role;    // for ListRotations(), empty means all users
  std::string action;  // start, finish or cancel
  bool force = false;
  std::string output;  // a new file for the passwords; empty: standard output
};

// Finishing or cancelling returns kExitProblem while rotations of the role stay open.
int RotateRole(AskedNode& node, const RotationOptions& options);

// Counts the open rotations, and lists the users that are not known to use their new password.
int ListRotations(AskedNode& node, const RotationOptions& options);

}  // namespace skein::ctl
