// The users that a new cluster starts with (initial_users_file).
//
// Purpose: imports the file only into a catalog that was never written, so a restart brings no
// revoked user back. Each batch expects the revision that it was planned for, so all nodes may try
// at once. While batches remain, the role kProgressRole names the next user, so any node can go on
// after a crash. Owner: cmd/. Thread: one that may block; no shard. Errors: logged.
#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "broker/access/catalog/batch.h"
#include "broker/access/users/import/import.h"
#include "broker/base/log.h"

namespace skein::users {

class Directory;

inline constexpr char kProgressRole[] = "$initial-import";

// A file that cannot be read, has passwords in the clear or lacks a role is an error of the result.
Import ReadInitialUsers(const std::string& file);

bool NeedsInitialUsers(const catalog::Table& table);
// Returns the next batch for a table that NeedsInitialUsers(). Existing entries are kept.
catalog::Batch NextInitialBatch(const Import& import, const catalog::Table& table);

class InitialUsers {
 public:
  // With an empty `file` there is nothing to do. Otherwise unknown users get "server unavailable"
  // from now until the import has ended.
  InitialUsers(std::string file, Directory* directory, Logger* log);

  // The first Tick(), after the shards have started. It waits briefly for the catalog.
  void Start();
  // Writes what the catalog takes now. Call it about once a second while the shards run.
  void Tick();

 private:
  // Returns UNAVAILABLE if the next call has to go on.
  absl::Status WriteBatches();

  const std::string file_;
  Directory& directory_;
  Logger& log_;
  std::optional<Import> import_;  // read only if it is needed
};

}  // namespace skein::users
