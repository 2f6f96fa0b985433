// How the node is set up, as the admin API sees it.
//
// Purpose: bans, configuration, log level and backup, over the parts that have them. Thread: any of
// the admin API's. Life: Attach() when the broker runs; what it names outlives the API. Errors: as
// Settings has them.
#pragma once

#include <string>
#include <vector>

#include "broker/admin/backend/ban_book.h"
#include "broker/admin/backend/config_board.h"
#include "broker/admin/settings/settings.h"
#include "broker/base/mutex.h"

namespace skein::admin {

class AdminSettings final : public Settings {
 public:
  struct Parts {
    auth::Bans* bans = nullptr;
    BanBook* book = nullptr;
    BackupStore* backup = nullptr;  // null: there is no store
  };

  AdminSettings(const config::Config& config, ConfigBoard* board, Logger* log)
      : config_(config), board_(*board), log_(*log) {}

  void Attach(Parts parts);

  absl::StatusOr<std::vector<auth::Ban>> Bans() override;
  absl::Status AddBan(const auth::Ban& ban) override;
  absl::Status RemoveBan(auth::BanKind kind, const std::string& who) override;
  std::vector<ops::ConfigValue> Config() override { return board_.Values(); }
  config::Digests Digests() override { return board_.Digests(); }
  absl::Status Reload() override { return board_.Reload(); }
  LogLevel log_level() override { return log_.level(); }
  void set_log_level(LogLevel level) override { log_.set_level(level); }
  absl::StatusOr<ops::BackupCopy> Backup(BackupStep step, const BackupOrder& order) override;
  absl::StatusOr<std::string> ReadBackup(const std::string& name, const std::string& file,
                                         uint64_t offset) override;
  absl::Status RemoveBackup(const std::string& name) override;

 private:
  absl::Status PrepareBackup(const BackupOrder& order, BackupStore* store);
  absl::StatusOr<ops::BackupCopy> FinishBackup(uint64_t id, BackupStore* store);

  const config::Config& config_;
  ConfigBoard& board_;
  Logger& log_;
  Guarded<Parts> parts_;
};

}  // namespace skein::admin
