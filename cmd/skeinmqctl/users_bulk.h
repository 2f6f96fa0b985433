// `skeinmqctl users import`, `generate` and `export`.
//
// Purpose: many built-in users at once. A file is judged whole before anything is written; then it
// goes to the node in batches, and a run that broke off can be repeated with --merge. Thread:
// called once, at start. Errors: lines on `err`; kExitRefused when the node says no.
#pragma once

#include <string>

#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/user_lists.h"

namespace skein::ctl {

struct BulkOptions {
  UserList list;
  bool dry_run = false;
  bool merge = false;      // the cluster may have users; those stay as they are
  bool overwrite = false;  // the same, but the file's replace them
  std::string try_user;    // whose password is checked first; it is read from standard input
};

int ImportUsers(AskedNode& node, const BulkOptions& options);
int GenerateUsers(AskedNode& node, BulkOptions options);
// JSON Lines with the hashes. output: empty: `out`.
int ExportUsers(AskedNode& node, const std::string& output);

}  // namespace skein::ctl
