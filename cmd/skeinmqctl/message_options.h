// The options that describe a message: of `publish`, `connectors try` and `rules try`.
//
// Thread: called from main.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/connectors.h"
#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {

struct MessageOptions {
  // Declares all but the topic.
  void AddTo(CLI::App* command, const char* payload_names = "-m,--message");
  // Returns false if the node's `code` is set.
  bool Fill(AskedNode& node, ops::Publish* body) const;

  std::string topic;
  std::optional<std::string> payload;
  std::string file;  // "-": standard input
  uint32_t qos = 1;
  bool retain = false;
  std::string content_type;
  std::optional<uint32_t> expiry_seconds;
  std::vector<std::string> user_properties;  // NAME=VALUE
};

struct TrialOptions {
  // Declares all but the topic.
  void AddTo(CLI::App* command);
  // Keeps the body's client id and user name, unless the command line has them.
  void FillPublisher(const AskedNode& node, ops::TrialMessage* body) const;

  MessageOptions message;
  std::string client_id;
  std::string user_name;
};

}  // namespace skein::ctl
