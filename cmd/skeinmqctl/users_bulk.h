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
  bool overwrite = false;  // like `merge`, but the file's users replace existing ones
  std::string try_user;    // the user whose password, from standard input, is checked first
};

int ImportUsers(AskedNode& node, const BulkOptions& options);
int GenerateUsers(AskedNode& node, BulkOptions options);
// JSON Lines with the hashes. If `output` is empty, writes to node.out.
int ExportUsers(AskedNode& node, const std::string& output);

}  // namespace skein::ctl
