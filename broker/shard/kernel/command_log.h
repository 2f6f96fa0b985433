// The outcomes of the latest commands of each client. A command is a message that gets a receipt.
//
// Purpose: a client's page shows them. In memory only, and empty unless receipts are configured.
// Owner and thread: Diagnostics, confined to the shard. Limits: kCommands of a client, and the
// shard's part of kClientsOfNode. The client whose last outcome is oldest is forgotten first.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/base/recent_map.h"
#include "broker/base/types.h"
#include "broker/shard/kernel/incident_log.h"

namespace skein::shard {

// The fields have the meaning that they have in a receipt.
struct CommandOutcome {
  std::string id;
  std::string topic;
  std::string outcome;
  std::string reason;
  bool sent = false;
  TimeMs received_at = 0;
  TimeMs time = 0;
};

class CommandLog {
 public:
  static constexpr size_t kCommands = 10;
  static constexpr size_t kClientsOfNode = 8'192;

  explicit CommandLog(size_t max_clients) : by_client_(max_clients) {}

  void Add(std::string_view client_id, CommandOutcome command) {
    if (client_id.empty() || client_id.size() > IncidentLog::kClientIdBytes) return;
    std::vector<CommandOutcome>& commands = by_client_.Touch(std::string(client_id));
    if (commands.size() == kCommands) commands.erase(commands.begin());
    commands.push_back(std::move(command));
  }
  void EraseWithPrefix(std::string_view id_prefix) {
    by_client_.EraseIf([id_prefix](const std::string& id) { return id.starts_with(id_prefix); });
  }

  // Oldest first.
  std::span<const CommandOutcome> Of(const std::string& client_id) const {
    const std::vector<CommandOutcome>* const commands = by_client_.Find(client_id);
    if (commands == nullptr) return {};
    return *commands;
  }

 private:
  RecentMap<std::string, std::vector<CommandOutcome>> by_client_;
};

}  // namespace skein::shard
