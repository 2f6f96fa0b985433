// `skeinmqctl contexts`; see contexts.h.
#include <CLI/CLI.hpp>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "broker/access/auth/rule_text.h"
#include "broker/base/status.h"
#include "cmd/skeinmqctl/contexts.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

int RefuseContext(AskedNode& node, const absl::Status& why) {
  return node.Fail(std::string(why.message()),
                   absl::IsInvalidArgument(why) ? kExitUsage : kExitProblem);
}

nlohmann::ordered_json ContextJson(const std::string& name, const Context& context) {
  nlohmann::ordered_json json = {{"name", nullptr}};
  if (!name.empty()) json["name"] = name;
  for (const ContextField& field : kContextFields) {
    json[field.key] = nullptr;
    if (context.*field.value) json[field.key] = *(context.*field.value);
  }
  return json;
}

int ListContexts(AskedNode& node) {
  const absl::StatusOr<SavedContexts> saved = ReadContexts();
  if (!saved.ok()) return RefuseContext(node, saved.status());
  auto rows = nlohmann::ordered_json::array();
  std::vector<TextRow> table = {{"CONTEXT", "CURRENT", "TENANT", "SERVER"}};
  for (const auto& [name, context] : saved->by_name) {
    const bool current = name == saved->current;
    rows.emplace_back(ContextJson(name, context))["current"] = current;
    table.push_back({CellOf(ops::OrNull(name)), CellOf(current), CellOf(context.tenant),
                     CellOf(context.server)});
  }
  if (node.json) return node.Print(JsonLine({{"contexts", rows}}), {});
  PrintRows(table, node.out);
  return kExitOk;
}

int ShowContext(AskedNode& node, CommonFlags flags, const std::string& name) {
  if (!name.empty()) flags.context = name;
  const absl::StatusOr<ResolvedContext> resolved = ResolveContext(flags);
  if (!resolved.ok()) return RefuseContext(node, resolved.status());
  nlohmann::ordered_json json = ContextJson(resolved->name, resolved->values);
  json["server"] = resolved->ToServer().url;
  if (!resolved->token.empty()) json["token"] = "from SKEINMQCTL_TOKEN";
  if (node.json) return node.Print(JsonLine(json), {});
  PrintRows(FieldRows(ops::Any(json)), node.out);
  return kExitOk;
}

absl::Status SetContext(const CommonFlags& flags, const std::string& name, SavedContexts* saved) {
  if (flags.context) {
    ASSIGN_OR_RETURN(saved->by_name[name], saved->Find(*flags.context));
  }
  Context& context = saved->by_name[name];
  context.Overlay(flags.given);
  if (flags.no_tenant) context.tenant.reset();
  for (const ContextField& field : kContextFields) {
    std::optional<std::string>& value = context.*field.value;
    if (!field.is_file() || !value) continue;
    if (std::error_code error; value->empty()) {
      value.reset();
    } else {
      value = std::filesystem::absolute(*value, error).string();
    }
  }
  return absl::OkStatus();
}

absl::Status AddContext(const CommonFlags& flags, const std::string& name, SavedContexts* saved) {
  if (!saved->by_name.contains(name)) return SetContext(flags, name, saved);
  return absl::InvalidArgumentError("the context " + auth::Quoted(name) +
                                    " exists already; `contexts set` changes it");
}

absl::Status UseContext(const CommonFlags& /*flags*/, const std::string& name,
                        SavedContexts* saved) {
  saved->current = name;
  return saved->Find(name).status();
}

absl::Status DeleteContext(const CommonFlags& /*flags*/, const std::string& name,
                           SavedContexts* saved) {
  RETURN_IF_ERROR(saved->Find(name).status());
  saved->by_name.erase(name);
  if (saved->current == name) saved->current.clear();
  return absl::OkStatus();
}

int CommitContexts(AskedNode& node, const std::string& done,
                   const std::function<absl::Status(SavedContexts*)>& change) {
  const absl::Status changed = ChangeContexts(change);
  return changed.ok() ? node.Print("{\"saved\":true}\n", done) : RefuseContext(node, changed);
}

void WarnOfVariables(AskedNode& node) {
  for (const char* variable : {"SKEINMQCTL_SERVER", "SKEINMQCTL_CONTEXT", "SKEINMQCTL_TENANT"}) {
    if (std::getenv(variable) != nullptr)
      node.err << "warning: a variable overrides the current context; run `unset " << variable
               << "`\n";
  }
}

int UseNoContext(AskedNode& node) {
  return CommitContexts(node, "no context is current", [](SavedContexts* saved) {
    saved->current.clear();
    return absl::OkStatus();
  });
}

}  // namespace

void AddContextCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const group =
      AddGroup(app, "contexts", "Saved servers, with their tokens and tenants")->alias("context");
  const auto name = std::make_shared<std::string>();
  const CommonFlags* const flags = &commands->flags();
  commands->SetScope(commands->Add(group, "list", "Show the saved contexts", ListContexts),
                     Scope::kLocal);
  commands
      ->SetScope(commands->Add(
                     group, "show", "Show one, or what commands would use now",
                     [name, flags](AskedNode& node) { return ShowContext(node, *flags, *name); }),
                 Scope::kFlags)
      ->add_option("NAME", *name, "Of the context");
  const auto add = [&](const char* verb, const char* help, auto change, const char* done) {
    CLI::App* const command = commands->Add(group, verb, help, [=](AskedNode& node) {
      if (change == UseContext) WarnOfVariables(node);
      return CommitContexts(node, "context " + auth::Quoted(*name) + done,
                            [&](SavedContexts* saved) { return change(*flags, *name, saved); });
    });
    command->add_option("NAME", *name, "Of the context")->required();
    return commands->SetScope(command, Scope::kLocal);
  };
  commands->SetScope(
      add("add", "Save the given --server and other options under a name", AddContext, " added"),
      Scope::kFlags);
  commands->SetScope(add("set", "Add a context, or change what is given of it", SetContext, " set"),
                     Scope::kFlags);
  add("use", "Make it the current one, for commands that name no server", UseContext,
      " is current");
  commands->SetScope(
      commands->Add(group, "reset", "Go back to the node of this machine; the contexts stay",
                    UseNoContext),
      Scope::kLocal);
  add("delete", "Remove a context", DeleteContext, " deleted");
}

}  // namespace skein::ctl
