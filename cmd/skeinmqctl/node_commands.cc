#include "cmd/skeinmqctl/node_commands.h"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "broker/access/auth/rule_text.h"
#include "broker/access/tenants/names.h"
#include "broker/admin/operations/tenants.h"
#include "cmd/skeinmqctl/users_command.h"

namespace skein::ctl {
namespace {

// Returns an exit code.
int SelectTenant(AskedNode& node, const std::string& name, Scope scope) {
  if (scope == Scope::kCluster) {
    node.Note("this command is for the whole cluster, not only for the tenant " +
              auth::Quoted(name));
    node.server.why_read_only = "nothing is changed; add --no-tenant to act on the whole cluster";
    return kExitOk;
  }
  node.tenant.name = name;
  if (scope == Scope::kAsGiven) return kExitOk;
  if (name.empty()) return node.Fail("--tenant: " + RefuseEmptyValue(name), kExitUsage);
  if (!tenants::IsPath(name))
    return node.Fail("tenant " + auth::Quoted(name) + ": allowed: " + tenants::kPathAllowed,
                     kExitUsage);
  if (scope == Scope::kUsers) return kExitOk;
  const auto tenant = node.Ask<ops::GetTenant>({{name}});
  if (!tenant) return node.code;
  node.tenant.topic_prefix = tenant->topic_prefix;
  return node.tenant.topic_prefix.empty() ? node.NotUnderstood() : kExitOk;
}

}  // namespace

void NodeCommands::AddServerOptions(CLI::App* sub) {
  constexpr char kGroup[] = "Options that most commands have";
  const auto add = [&](const std::string& flag, const char* type, std::optional<std::string>* value,
                       const char* help) {
    AddOption(sub, flag.c_str(), type, value, help)->group(kGroup);
  };
  add("--context", "NAME", &flags_.context,
      "A saved context; SKEINMQCTL_ variables are then ignored");
  for (const ContextField& field : kContextFields)
    add(field.flag(), field.type, &(flags_.given.*field.value), field.help);
  sub->get_option("--cert")->needs("--key");
  sub->get_option("--key")->needs("--cert");
  sub->add_flag("--no-tenant", flags_.no_tenant,
                "Ignore the tenant of the context or the environment")
      ->group(kGroup);
  sub->add_flag("--json", flags_.json, "Print what the node answers")->group(kGroup);
}

CLI::App* NodeCommands::SetScope(CLI::App* command, Scope scope) {
  scopes_[command] = scope;
  return command;
}

int NodeCommands::Prepare(Scope scope, const Transport& transport, AskedNode& node) const {
  if (flags_.given.tenant && flags_.no_tenant)
    return node.Fail("give either --tenant or --no-tenant", kExitUsage);
  if (flags_.given.tenant && (scope == Scope::kCluster || scope == Scope::kLocal))
    return node.Fail("--tenant: this command cannot be limited to one tenant", kExitUsage);
  if (scope == Scope::kLocal || scope == Scope::kFlags) return kExitOk;
  const absl::StatusOr<ResolvedContext> context = ResolveContext(flags_);
  if (!context.ok()) return node.Fail(std::string(context.status().message()), kExitUsage);
  node.server = context->ToServer();
  node.server.transport = transport;
  return context->values.tenant ? SelectTenant(node, *context->values.tenant, scope) : kExitOk;
}

CLI::App* NodeCommands::Add(CLI::App* to, const char* name, const char* help, Command command) {
  CLI::App* const sub = to->add_subcommand(name, help);
  AddServerOptions(sub);
  commands_.emplace_back(sub, std::move(command));
  return SetScope(sub, Scope::kCluster);
}

std::optional<int> NodeCommands::Run(const Transport& transport, std::ostream& out,
                                     std::ostream& err) const {
  for (const auto& [app, command] : commands_) {
    const auto is_command = [](const CLI::App* below) { return !below->get_name().empty(); };
    if (!app->parsed() || std::ranges::any_of(app->get_subcommands(), is_command)) continue;
    AskedNode node{{}, flags_.json, out, err};
    return Prepare(scopes_.at(app), transport, node) == kExitOk ? command(node) : node.code;
  }
  return std::nullopt;
}

CLI::Option* AddOption(CLI::App* command, const char* flag, const char* type,
                       std::optional<std::string>* value, const char* help) {
  const auto set = [value](const std::string& text) { *value = text; };
  return command->add_option_function<std::string>(flag, set, help)->type_name(type);
}

void AddDataDir(CLI::App* command, std::string* data_dir) {
  AddOption(command, "--data-dir", "DIR", data_dir, "The data directory of the node")->required();
}

void AllowVerb(CLI::App* command, const char* verb) {
  command->add_option(verb)->description("May be left out")->check(CLI::IsMember({verb}));
}

CLI::App* AddGroup(CLI::App* to, const char* name, const char* help) {
  return to->add_subcommand(name, help)->require_subcommand(1);
}

}  // namespace skein::ctl
