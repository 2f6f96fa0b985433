// The nodes of a cluster as a configuration has them: "a=HOST:PORT,b=HOST:PORT".
//
// Purpose: reads, writes and checks them. Thread: pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/server/config/config.h"
#include "broker/server/config/problems.h"

namespace skein::config {

inline constexpr std::string_view kNodeIdAllowed = "1..64 of A-Z a-z 0-9 . _ -";

bool IsNodeId(std::string_view text);
// As long as a DNS name, and so as the name of a Kubernetes node; or empty.
bool IsMachineName(std::string_view text);
// The name of a backup, and of a file in one: neither leads out of its folder.
inline bool IsBackupName(std::string_view text) {
  return IsNodeId(text) && !text.starts_with('.');
}
inline bool IsBackupFile(std::string_view text) {
  return IsBackupName(text.substr(text.starts_with("db/") ? 3 : 0));
}

// An entry with a range, "mq-{0..2}=mq-{0..2}.mq:7883", stands for one of each number. Nothing if
// one of them is not NODE=HOST:PORT, or a node is named twice.
std::optional<std::vector<ClusterPeer>> ParsePeers(std::string_view text);
std::string FormatPeers(const std::vector<ClusterPeer>& peers);

// Whether all are http://HOST:PORT, or all https://HOST:PORT.
bool AreEndpoints(std::string_view text);
// Whether all are HOST:PORT.
bool AreAddresses(std::string_view text);

// What only shows when everything is read. named: somebody has given the node its node.id.
void CheckCluster(const Config& config, bool named, Problems* problems);

}  // namespace skein::config
