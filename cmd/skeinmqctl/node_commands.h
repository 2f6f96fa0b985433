// The commands of skeinmqctl.
//
// Purpose: keeps the commands that each *_command.cc declares, and runs the one that was given.
// Thread: called once, at start.
#pragma once

#include <functional>
#include <iosfwd>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/contexts.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace skein::ctl {

// What a command does with the selected tenant.
enum class Scope : uint8_t {
  kCluster,  // refuses --tenant; with the tenant of a context it only reads, and says so
  kTenant,   // works inside the tenant, which must exist
  kUsers,    // needs only the tenant's name, so it works with a token that cannot read tenants
  kAsGiven,  // passes even an empty name to the node, as earlier releases did
  kLocal,    // asks no node, and refuses --tenant
  kFlags,    // asks no node, and reads NodeCommands::flags() itself
};

class NodeCommands {
 public:
  // app: of skeinmqctl; it outlives this.
  explicit NodeCommands(CLI::App* app) { AddServerOptions(app); }

  // A command below `to` that asks a node. It keeps alive what its options are read into.
  using Command = std::function<int(AskedNode& node)>;
  CLI::App* Add(CLI::App* to, const char* name, const char* help, Command command);
  // A command that works on local files: run(*options, out, err).
  CLI::App* AddLocal(auto* to, const char* name, const char* help, const auto& options, auto run) {
    const auto command = [=](AskedNode& node) { return run(*options, node.out, node.err); };
    return SetScope(commands_.emplace_back(to->add_subcommand(name, help), command).first,
                    Scope::kLocal);
  }
  // The default is kCluster, also below a command with another scope: only a command that applies
  // the tenant may claim it. Returns `command`.
  CLI::App* SetScope(CLI::App* command, Scope scope);

  const CommonFlags& flags() const { return flags_; }

  // The exit code; nothing if the command line names another command.
  std::optional<int> Run(const Transport& transport, std::ostream& out, std::ostream& err) const;

 private:
  // They may stand before the command, too.
  void AddServerOptions(CLI::App* sub);
  // Gives the node its server and its tenant. Returns an exit code.
  int Prepare(Scope scope, const Transport& transport, AskedNode& node) const;

  CommonFlags flags_;
  std::map<const CLI::App*, Scope> scopes_;
  std::vector<std::pair<CLI::App*, Command>> commands_;
};

// type: what --help calls the value. Each use takes one value, so that a name may follow it.
CLI::Option* AddOption(auto* command, const char* flag, const char* type, auto* value,
                       const char* help) {
  return command->add_option(flag, *value, help)->type_name(type)->allow_extra_args(false);
}
// CLI11 would read an empty value into an optional as no value.
CLI::Option* AddOption(CLI::App* command, const char* flag, const char* type,
                       std::optional<std::string>* value, const char* help);
void AddDataDir(CLI::App* command, std::string* data_dir);
// Lets a command that needs no verb take the usual one: `events list`.
void AllowVerb(CLI::App* command, const char* verb);
// A command that only has others below it.
CLI::App* AddGroup(CLI::App* to, const char* name, const char* help);

// Every command that has one of these options takes all its spellings.
inline constexpr char kClientFlag[] = "--client,--client-id";
inline constexpr char kUserFlag[] = "--user,--username,--user-name";

// Adds verbs of `definitions`, such as "delete", to the group of one kind. find() returns the name
// of the definition, or nothing if the node's `code` is set. With Scope::kTenant, it has to refuse
// what is not the selected tenant's.
using FindDefinition = std::optional<std::string> (*)(AskedNode& node, const std::string& name);
void AddDefinitionVerbs(CLI::App* group, NodeCommands* commands, const char* kind,
                        const std::vector<std::string_view>& verbs, FindDefinition find = nullptr,
                        Scope scope = Scope::kCluster);

void AddContextCommands(CLI::App* app, NodeCommands* commands);
void AddSubscribeCommand(CLI::App* app, NodeCommands* commands);
void AddRequestCommand(CLI::App* app, NodeCommands* commands);
void AddPendingCommands(CLI::App* app, NodeCommands* commands);
void AddRoleCommands(CLI::App* app, NodeCommands* commands);
void AddInspectCommand(CLI::App* store, NodeCommands* commands);
void AddVerifyCommand(CLI::App* store, NodeCommands* commands);
void AddExportCommand(CLI::App* store, NodeCommands* commands);
void AddPasswdCommand(CLI::App* app, NodeCommands* commands);
void AddImportCommand(CLI::App* app, NodeCommands* commands);
void AddRestoreCommand(CLI::App* app, NodeCommands* commands);
void AddClusterCommands(CLI::App* app, NodeCommands* commands);
void AddBackupCommand(CLI::App* app, NodeCommands* commands);
void AddClientCommands(CLI::App* app, NodeCommands* commands);
void AddQueueCommands(CLI::App* app, NodeCommands* commands);
void AddStreamCommands(CLI::App* app, NodeCommands* commands);
void AddDecommissionCommand(CLI::App* app, NodeCommands* commands);
void AddMessageCommands(CLI::App* app, NodeCommands* commands);
void AddAuthCommands(CLI::App* app, NodeCommands* commands);
void AddBanCommands(CLI::App* app, NodeCommands* commands);
void AddConnectorCommands(CLI::App* app, NodeCommands* commands);
void AddRuleCommands(CLI::App* app, NodeCommands* commands);
void AddDefinitionCommands(CLI::App* app, NodeCommands* commands);
void AddSettingsCommands(CLI::App* app, NodeCommands* commands);
void AddUserCommands(CLI::App* app, NodeCommands* commands);
void AddTenantCommands(CLI::App* app, NodeCommands* commands);
void AddTraceCommands(CLI::App* app, NodeCommands* commands);
void AddUpgradeCheckCommand(CLI::App* app, NodeCommands* commands);

// Prints a line for each definition of that kind that has vanished, below a table.
void TellUndeclared(AskedNode& node, std::string_view kind);

}  // namespace skein::ctl
