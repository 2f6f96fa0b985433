// The command line of what asks a running node.
//
// Purpose: declares the commands, each with the options that say which node, and runs the one that
// was given. Thread: called once, at start.
#pragma once

#include <functional>
#include <iosfwd>
#include <optional>
#include <utility>
#include <vector>

#include "cmd/skeinmqctl/ask.h"

namespace CLI {
class App;
}  // namespace CLI

namespace skein::ctl {

class NodeCommands {
 public:
  // app: of skeinmqctl; it outlives this.
  explicit NodeCommands(CLI::App* app);

  // A command below `to`. It keeps alive what its options are read into.
  using Command = std::function<int(AskedNode& node)>;
  CLI::App* Add(CLI::App* to, const char* name, const char* help, Command command);

  // The exit code; nothing if the command line names another command.
  std::optional<int> Run(std::ostream& out, std::ostream& err) const;

 private:
  // They may stand before the command, too.
  void AddServerOptions(CLI::App* sub);

  ServerOptions server_;
  bool json_ = false;
  std::vector<std::pair<CLI::App*, Command>> commands_;
};

// Clients, messages, bans and settings.
void AddAdminCommands(CLI::App* app, NodeCommands* commands);
// `skeinmqctl cluster`.
void AddClusterCommands(CLI::App* app, NodeCommands* commands);
// `skeinmqctl users` and `skeinmqctl roles`.
void AddUserCommands(CLI::App* app, NodeCommands* commands);
// `skeinmqctl trace` and `skeinmqctl explain`.
void AddTraceCommands(CLI::App* app, NodeCommands* commands);

}  // namespace skein::ctl
