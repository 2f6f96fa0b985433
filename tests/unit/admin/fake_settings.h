// The settings of a node, as a test wants them. Thread: the test's.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/settings/settings.h"

namespace skein::admin {

class FakeSettings final : public Settings {
 public:
  absl::StatusOr<std::vector<auth::Ban>> Bans() override { return bans; }
  absl::Status AddBan(const auth::Ban& ban) override {
    bans.push_back(ban);
    return absl::OkStatus();
  }
  absl::Status RemoveBan(auth::BanKind, const std::string&) override {
    return absl::NotFoundError("there is no ban");
  }
  std::vector<ops::ConfigValue> Config() override { return {{"shards", "2", "default"}}; }
  config::Digests Digests() override { return digests; }
  absl::Status Reload() override { return reload; }
  LogLevel log_level() override { return level; }
  void set_log_level(LogLevel to) override { level = to; }
  absl::StatusOr<ops::BackupCopy> Backup(BackupStep, const BackupOrder&) override {
    return ops::BackupCopy{true, "/b", 1};
  }
  absl::StatusOr<std::string> ReadBackup(const std::string&, const std::string&,
                                         uint64_t) override {
    return "x";
  }
  absl::Status RemoveBackup(const std::string&) override { return absl::OkStatus(); }

  std::vector<auth::Ban> bans;
  config::Digests digests;
  absl::Status reload;
  LogLevel level = LogLevel::kInfo;
};

}  // namespace skein::admin
