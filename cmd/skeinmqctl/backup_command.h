// `skeinmqctl backup --to` and `skeinmqctl restore`.
//
// Purpose: a backup in an Archive is NAME/NODE/ for each node, a data directory, and then
// NAME/manifest.json with the checksum of each file: without that it is incomplete. Thread: called
// from main. Limits: a mebibyte in memory; three tries a file. Errors: one line, and an exit code.
#pragma once

#include <cstddef>
#include <iosfwd>
#include <string>

#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

struct BackupOptions {
  std::string name;  // empty: the time
  std::string to;    // empty: it stays on the nodes
  size_t keep = 0;   // so many of those in a folder that are named by their time; 0: all
};
int MakeBackup(AskedNode& node, BackupOptions options);

struct RestoreOptions {
  std::string from;  // with the name of the backup
  std::string node;
  std::string data_dir;
  bool if_empty = false;  // a data directory that is in use is no error
};
int RestoreBackup(const RestoreOptions& options, std::ostream& out, std::ostream& err);

}  // namespace skein::ctl
