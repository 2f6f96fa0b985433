#include "cmd/skeinmqctl/node_commands.h"

#include <CLI/CLI.hpp>
#include <algorithm>

namespace skein::ctl {

void NodeCommands::AddServerOptions(CLI::App* sub) {
  AddOption(sub, "--server", "URL", &server_.url,
            "The node's admin.listen (default: http://127.0.0.1:9883)");
  AddOption(sub, "--token-file", "FILE", &server_.token_file,
            "File whose first line is the token, as in admin.token_file or admin.tokens "
            "(default, without --server: /etc/skeinmq/admin-token if it may be read)");
  AddOption(sub, "--ca", "FILE", &server_.ca_file,
            "With https: the authority of the node's certificate (default: the system's)");
  auto* const cert =
      AddOption(sub, "--cert", "FILE", &server_.cert_file, "PEM: the client certificate");
  auto* const key = AddOption(sub, "--key", "FILE", &server_.key_file, "Its key");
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
    const auto is_command = [](const CLI::App* below) { return !below->get_name().empty(); };
    if (!app->parsed() || std::ranges::any_of(app->get_subcommands(), is_command)) continue;
    AskedNode node{server_, json_, out, err};
    return command(node);
  }
  return std::nullopt;
}

void AddDataDir(CLI::App* command, std::string* data_dir) {
  AddOption(command, "--data-dir", "DIR", data_dir, "The data directory of the node")->required();
}

CLI::App* AddGroup(CLI::App* to, const char* name, const char* help) {
  return to->add_subcommand(name, help)->require_subcommand(1);
}

}  // namespace skein::ctl
