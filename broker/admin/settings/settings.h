// The port to how a node is set up.
//
// Purpose: bans, configuration, log level and backup, as values. Owner: cmd/ implements it. Thread:
// any of the API's. Errors: InvalidArgument, NotFound, FailedPrecondition: not as things stand;
// Unavailable: not now.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/access/auth/bans.h"
#include "broker/admin/operations/backups.h"
#include "broker/base/backup_store.h"
#include "broker/base/log.h"
#include "broker/server/config/agreement.h"

namespace skein::admin {

inline constexpr size_t kBackupPiece = 1 << 20;

// The steps after BackupStep::kPrepare need only the id.
struct BackupOrder {
  uint64_t id = 0;
  std::string name;  // of a folder that must not be there yet, in backup.directory
  // A temporary backup is there to be fetched: it is made in data_dir, and replaces the temporary
  // one before.
  bool temporary = false;
};

class Settings {
 public:
  virtual ~Settings() = default;

  virtual absl::StatusOr<std::vector<auth::Ban>> Bans() = 0;
  // On all nodes, those that are away when they are back. Returns when it is durable here.
  virtual absl::Status AddBan(const auth::Ban& ban) = 0;
  // NotFound: there is none. FailedPrecondition: it comes from the configuration.
  virtual absl::Status RemoveBan(auth::BanKind kind, const std::string& who) = 0;

  virtual std::vector<ops::ConfigValue> Config() = 0;
  // Of the settings that must be the same on all nodes.
  virtual config::Digests Digests() { return {}; }
  // As SIGHUP does. FailedPrecondition: the new one is refused, and why.
  virtual absl::Status Reload() = 0;
  virtual LogLevel log_level() = 0;
  virtual void set_log_level(LogLevel level) = 0;
  // Only BackupStep::kFinish has a result.
  virtual absl::StatusOr<ops::BackupCopy> Backup(BackupStep step, const BackupOrder& order) = 0;
  // Of a temporary backup: at most kBackupPiece bytes of a file; and its end.
  virtual absl::StatusOr<std::string> ReadBackup(const std::string& name, const std::string& file,
                                                 uint64_t offset) = 0;
  virtual absl::Status RemoveBackup(const std::string& name) = 0;
};

}  // namespace skein::admin
