// The bans of the configuration, as auth::Bans takes them. Thread: pure.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "broker/access/auth/bans.h"
#include "broker/server/config/config.h"

namespace skein::security {

inline auth::Bans::Options BanOptionsOf(const config::Config& config) {
  auth::Bans::Options options;
  options.flapping_connects = config.flapping_connects;
  options.flapping_window_ms = TimeMs{config.flapping_window} * 1'000;
  options.flapping_ban_ms = TimeMs{config.flapping_ban} * 1'000;
  return options;
}

inline std::vector<auth::Ban> BansOf(const config::Config& config) {
  std::vector<auth::Ban> bans;
  for (const config::Ban& each : config.bans) {
    auth::Ban ban;
    ban.kind = !each.client_id.empty()   ? auth::BanKind::kClientId
               : !each.user_name.empty() ? auth::BanKind::kUserName
                                         : auth::BanKind::kAddress;
    ban.who = each.client_id + each.user_name + each.address;
    absl::Time until;
    std::string error;
    if (absl::ParseTime(absl::RFC3339_full, each.until, &until, &error))
      ban.until = absl::ToUnixMillis(until);
    ban.note = each.note;
    bans.push_back(std::move(ban));
  }
  return bans;
}

}  // namespace skein::security
