// The outcomes of the latest commands, by client and by publish. A command is a message that gets a
// receipt.
//
// Purpose: a client's page shows them, and a publish is followed by its id. In memory only, and
// empty unless receipts are configured. Owner and thread: Diagnostics, confined to the shard.
// Limits: kCommands of a client, and the shard's part of kClientsOfNode. The same part bounds the
// publishes. The client or publish whose last outcome is oldest is forgotten first.
#pragma once

#include <array>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/base/recent_map.h"
#include "broker/base/stats.h"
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
  std::string publish_id = {};  // the Correlation Data; empty: none, or no short text
};

struct PublishKey {
  std::string id;
  std::string topic;
  std::string id_prefix;  // of the receivers' tenant; empty: they have none

  bool operator==(const PublishKey&) const = default;
  template <class Hash>
  friend Hash AbslHashValue(
      Hash hash, const PublishKey& key) {  // NOLINT(readability-identifier-naming): Abseil's name
    return Hash::combine(std::move(hash), key.id, key.topic, key.id_prefix);
  }
};

// The receipts of the latest publish with one key.
struct PublishOutcomes {
  TimeMs received_at = 0;
  TimeMs last_at = 0;
  std::array<uint64_t, kReceiptOutcomeNames.size()> counts = {};  // by ReceiptOutcome
};

class CommandLog {
 public:
  static constexpr size_t kCommands = 10;
  static constexpr size_t kClientsOfNode = 8'192;

  explicit CommandLog(size_t max_clients) : by_client_(max_clients), by_publish_(max_clients) {}

  void Add(std::string_view client_id, CommandOutcome command) {
    if (client_id.empty() || client_id.size() > IncidentLog::kClientIdBytes) return;
    std::vector<CommandOutcome>& commands = by_client_.Touch(std::string(client_id));
    if (commands.size() == kCommands) commands.erase(commands.begin());
    commands.push_back(std::move(command));
  }
  // An id that is used again on the same topic counts anew.
  void Count(const PublishKey& key, TimeMs received_at, ReceiptOutcome outcome, TimeMs now) {
    if (by_publish_.full() && by_publish_.Find(key) == nullptr)
      forgotten_until_ = by_publish_.oldest().last_at;
    PublishOutcomes& publish = by_publish_.Touch(key);
    if (received_at > publish.received_at) publish = {received_at};
    if (received_at == publish.received_at) ++publish.counts.at(static_cast<size_t>(outcome));
    publish.last_at = now;
  }
  void EraseWithPrefix(std::string_view id_prefix) {
    by_client_.EraseIf([id_prefix](const std::string& id) { return id.starts_with(id_prefix); });
    by_publish_.EraseIf([id_prefix](const PublishKey& key) { return key.id_prefix == id_prefix; });
  }

  // Oldest first.
  std::span<const CommandOutcome> Of(const std::string& client_id) const {
    const std::vector<CommandOutcome>* const commands = by_client_.Find(client_id);
    if (commands == nullptr) return {};
    return *commands;
  }
  const auto& by_client() const { return by_client_; }
  const auto& by_publish() const { return by_publish_; }
  // The counts of a later publish are whole.
  TimeMs forgotten_until() const { return forgotten_until_; }

 private:
  RecentMap<std::string, std::vector<CommandOutcome>> by_client_;
  RecentMap<PublishKey, PublishOutcomes> by_publish_;
  TimeMs forgotten_until_ = 0;
};

}  // namespace skein::shard
