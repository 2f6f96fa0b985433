#include "cmd/skeinmqctl/flags.h"

#include <CLI/CLI.hpp>
#include <ostream>

#include "absl/time/clock.h"
#include "cmd/commit.h"
#include "cmd/skeinmqctl/completion.h"
#include "cmd/skeinmqctl/formats_command.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/usage.h"

namespace skein::ctl {
namespace {

constexpr char kFooter[] =
    "\nEnvironment: SKEINMQCTL_SERVER, _TOKEN, _TOKEN_FILE, _CA, _CERT, _KEY, _TENANT and _CONTEXT."
    "\nExit codes: 0 done and nothing wrong, 1 something cannot be read, written or reached or has "
    "problems, 2 wrong command line, 3 the node refuses.";

void Declare(CLI::App* app, NodeCommands* commands) {
  CLI::App* const store = AddGroup(
      app, "store", "Look into the store of a stopped or running node; nothing is changed");
  AddInspectCommand(store, commands);
  AddVerifyCommand(store, commands);
  AddExportCommand(store, commands);
  AddPasswdCommand(app, commands);
  AddImportCommand(app, commands);
  AddRestoreCommand(app, commands);
  AddClusterCommands(app, commands);
  AddBackupCommand(app, commands);
  AddClientCommands(app, commands);
  AddMessageCommands(app, commands);
  AddSubscribeCommand(app, commands);
  AddRequestCommand(app, commands);
  AddPendingCommands(app, commands);
  AddStreamCommands(app, commands);
  AddDecommissionCommand(app, commands);
  AddAuthCommands(app, commands);
  AddBanCommands(app, commands);
  AddConnectorCommands(app, commands);
  AddRuleCommands(app, commands);
  AddFormatCommands(app, commands);
  AddDefinitionCommands(app, commands);
  AddSettingsCommands(app, commands);
  AddUserCommands(app, commands);
  AddRoleCommands(app, commands);
  AddTenantCommands(app, commands);
  AddTraceCommands(app, commands);
  AddUpgradeCheckCommand(app, commands);
  AddContextCommands(app, commands);
}

}  // namespace

int Run(int argc, const char* const* argv, std::ostream& out, std::ostream& err,
        const Transport& transport) {
  bool version = false;
  CLI::App app("skeinmqctl, the operator's command line of SkeinMQ", "skeinmqctl");
  app.add_flag("--version", version, "Print the version and exit");
  app.require_subcommand(0, 1);
  app.footer(kFooter);
  NodeCommands node(&app);
  Declare(&app, &node);
  std::string shell;
  CLI::App* const completion =
      app.add_subcommand("completion", "Print a script for the completion of this command line");
  completion->add_option("SHELL", shell, "bash or zsh")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh"}));
  int seconds = 0;
  CLI::App* const delay = app.add_subcommand(
      "sleep", "Wait; for a preStop hook, since the image has no other programs");
  delay->add_option("SECONDS", seconds, "How long")->required()->transform(AsSeconds(0, 86'400));
  DescribeUsage(&app);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    const bool help = error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success);
    app.exit(error, out, err);
    return help ? kExitOk : kExitUsage;
  }
  if (version) {
    out << "skeinmqctl " << SKEIN_VERSION << " (commit " << Commit() << ")\n";
    return kExitOk;
  }
  if (const std::optional<int> code = node.Run(transport, out, err)) return *code;
  if (completion->parsed()) {
    PrintCompletion(app, shell, out);
    return kExitOk;
  }
  if (delay->parsed()) {
    absl::SleepFor(absl::Seconds(seconds));
    return kExitOk;
  }
  err << app.help();
  return kExitUsage;
}

}  // namespace skein::ctl
