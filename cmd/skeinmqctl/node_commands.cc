#include "cmd/skeinmqctl/node_commands.h"

#include <CLI/CLI.hpp>

namespace skein::ctl {

NodeCommands::NodeCommands(CLI::App* app) {
  AddServerOptions(app);
  AddClusterCommands(app, this);
  AddAdminCommands(app, this);
  AddUserCommands(app, this);
  AddTraceCommands(app, this);
}

void NodeCommands::AddServerOptions(CLI::App* sub) {
  sub->add_option("--server", server_.url,
                  "The node's admin.listen (default: http://127.0.0.1:9883)")
      ->type_name("URL");
  sub->add_option("--token-file", server_.token_file,
                  "File whose first line is the token, as in admin.token_file or admin.tokens "
                  "(default, without --server: /etc/skeinmq/admin-token if it may be read)")
      ->type_name("FILE");
  sub->add_option("--ca", server_.ca_file,
                  "With https: the authority of the node's certificate (default: the system's)")
      ->type_name("FILE");
  auto* const cert = sub->add_option("--cert", server_.cert_file, "PEM: the client certificate")
                         ->type_name("FILE");
  auto* const key = sub->add_option("--key", server_.key_file, "Its key")->type_name("FILE");
  cert->needs(key);
  key->needs(cert);
  sub->add_flag("--json", json_, "Print what the node answers");
}

CLI::App* NodeCommands::Add(CLI::App* to, const char* name, const char* help, Command command) {
  CLI::App* const sub = to->add_subcommand(name, help);
  AddServerOptions(sub);
  commands_.emplace_back(sub, std::move(command));
  return sub;
}

std::optional<int> NodeCommands::Run(std::ostream& out, std::ostream& err) const {
  for (const auto& [app, command] : commands_) {
    if (!app->parsed()) continue;
    AskedNode node{server_, json_, out, err};
    return command(node);
  }
  return std::nullopt;
}

}  // namespace skein::ctl
