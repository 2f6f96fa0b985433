// Commands that ask a running node about clients and messages, and about its settings.
//
// Purpose: one function a command, over the admin API; an answer covers the whole cluster. Thread:
// called once, at start. Errors: one line on `err`; kExitRefused when the node says no. Nodes that
// are silent are told on `err`, and are no error.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

// A list: its path, parameters, and how much of it.
struct ListOptions {
  std::vector<std::pair<std::string, std::string>> query;
  size_t rows = 100;
  bool all = false;
};

int ListClients(AskedNode& node, const ListOptions& list);
int ListProblems(AskedNode& node, const ListOptions& list);
int ShowClient(AskedNode& node, const std::string& client_id);
int KickClient(AskedNode& node, const std::string& client_id);
int DeleteClient(AskedNode& node, const std::string& client_id);
int DeleteClientsOf(AskedNode& node, const std::string& user_name);
int ShowQueue(AskedNode& node, const std::string& client_id, size_t limit);
int ListSubscriptions(AskedNode& node, const ListOptions& list);

int ListUsers(AskedNode& node, const ListOptions& list);
int ListRoles(AskedNode& node, const ListOptions& list);

int ListRetained(AskedNode& node, const ListOptions& list);
// The payload as it is, as far as the node gives it.
int GetRetained(AskedNode& node, const std::string& topic);
int DeleteRetained(AskedNode& node, const std::string& filter);

struct PublishOptions {
  std::string topic;
  std::optional<std::string> message;
  std::string file;  // "-": standard input
  uint32_t qos = 1;
  bool retain = false;
  std::string content_type;
  std::optional<uint32_t> expiry_seconds;
  std::vector<std::string> user_properties;  // NAME=VALUE
};
int Publish(AskedNode& node, const PublishOptions& publish);

struct BanOptions {
  std::string client_id, user_name, address;
  std::optional<uint64_t> seconds;
  std::string until;
  std::string note;
};
int ListBans(AskedNode& node);
int AddBan(AskedNode& node, const BanOptions& ban);
int RemoveBan(AskedNode& node, const BanOptions& ban);

int ListConnectors(AskedNode& node);
int ShowConnector(AskedNode& node, const std::string& name);
int ShowDeadLetters(AskedNode& node, const std::string& name, size_t limit);
struct TrialOptions {
  PublishOptions message;
  std::string client_id, user_name;
};
// kExitProblem: the target would not take the message.
int TryConnector(AskedNode& node, const std::string& name, const TrialOptions& trial);
struct ConnectorOrder {
  const char* command;
  const char* help;
  const char* method;
  const char* path;  // below the connector's
  const char* done;  // $0: how many dead letters
};
int OrderConnector(AskedNode& node, const std::string& name, const ConnectorOrder& order);

// of: a node; empty: the one that is asked. changed: without what has its default.
int ShowConfig(AskedNode& node, const std::string& of, bool changed);
int ReloadConfig(AskedNode& node);
// level: empty: show it.
int LogLevelOf(AskedNode& node, const std::string& level);
// follow: goes on until the process is ended.
int ShowEvents(AskedNode& node, const ListOptions& list, bool follow);
int Backup(AskedNode& node, const std::string& name);

// Once a second until the process is ended; once: one look, which needs no terminal.
int Top(AskedNode& node, bool once);

}  // namespace skein::ctl
