// skeinmqctl diff and apply; and definitions: list, show, export, pause, resume and delete.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <iterator>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/json_text.h"
#include "broker/base/read_file.h"
#include "broker/server/config/definition_rules.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/differences.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

constexpr const char* kDefinitions = "/api/v1/definitions";

struct DefinitionOptions {
  std::string file;
  std::string kind;
  std::string name;
  std::string owner;
  bool prune = false;
  bool force = false;
};

struct DefinitionVerb {
  const char* name;
  const char* help;
  const char* method;
  const char* path;  // below the definition's
  const char* done;
};

constexpr DefinitionVerb kDefinitionVerbs[] = {
    {"pause", "Stop it from acting; a connector or a queue goes on collecting", "POST", "/pause",
     "paused"},
    {"resume", "Let it act again", "POST", "/resume", "resumed"},
    {"delete", "Remove it, with its backlog and dead letters", "DELETE", "", ""}};

HttpRequest ChangeRequest(const char* method, std::string path, const DefinitionOptions& options) {
  HttpRequest request{method, std::move(path)};
  if (!options.owner.empty()) request.query.emplace_back("owner", options.owner);
  if (options.prune) request.query.emplace_back("prune", "true");
  if (options.force) request.query.emplace_back("force", "true");
  return request;
}

// Returns nothing if the node has refused.
std::optional<nlohmann::json> AskForChanges(AskedNode& node, const HttpRequest& request,
                                            bool with_lines) {
  const auto ordered = node.AskJson(request);
  if (!ordered) return std::nullopt;
  nlohmann::json answer(*ordered);
  if (ListOf(answer, "changes") == nullptr) {
    node.NotUnderstood();
    return std::nullopt;
  }
  for (const nlohmann::json& warning : answer.value("warnings", nlohmann::json::array()))
    node.err << "skeinmqctl: warning: " << EscapeControls(TextOf({{"text", warning}}, "text"))
             << "\n";
  if (node.json) {
    node.out << JsonLine(*ordered);
    return answer;
  }
  for (const nlohmann::json& change : answer["changes"]) {
    node.out << TextOf(change, "action") << " " << TextOf(change, "kind") << "/"
             << TextOf(change, "name") << "\n";
    if (with_lines)
      PrintLineDiff(RawTextOf(change, "before"), RawTextOf(change, "after"), node.out);
  }
  return answer;
}

int CommitChanges(AskedNode& node, const HttpRequest& request, const char* if_none) {
  const std::optional<nlohmann::json> answer = AskForChanges(node, request, /*with_lines=*/false);
  if (!answer) return node.code;
  if (!node.json && answer->at("changes").empty()) node.out << if_none << "\n";
  for (const char* const list : {"silent_nodes", "pending"}) {
    if (answer->contains(list) && !answer->at(list).empty())
      return node.Fail("the change is stored, but still waits for " + TextOf(*answer, list) +
                       "; see `skeinmqctl definitions list`");
  }
  return kExitOk;
}

int SendDocument(AskedNode& node, const DefinitionOptions& options, bool dry_run) {
  const bool piped = options.file == "-";
  const absl::StatusOr<std::string> text =
      piped ? std::string(std::istreambuf_iterator<char>(std::cin), {}) : ReadText(options.file);
  if (!text.ok()) return node.Fail(std::string(text.status().message()), kExitUsage);
  HttpRequest request = ChangeRequest("POST", "/api/v1/definition-changes", options);
  request.body =
      JsonText(nlohmann::json{{"document", *text}, {"source", piped ? "stdin" : options.file}});
  if (!dry_run) return CommitChanges(node, request, "no changes");
  request.query.emplace_back("dry_run", "true");
  const std::optional<nlohmann::json> answer = AskForChanges(node, request, /*with_lines=*/true);
  if (!answer) return node.code;
  return answer->at("changes").empty() ? kExitOk : kExitProblem;
}

int ListDefinitions(AskedNode& node) {
  return node.Show({"GET", kDefinitions}, [&node](const nlohmann::json& answer) {
    const nlohmann::json* const rows = ListOf(answer, "definitions");
    if (rows == nullptr) return false;
    PrintTable({{"KIND", "kind"},
                {"NAME", "name"},
                {"SOURCE", "source"},
                {"STATE", "state"},
                {"OWNER", "owner"},
                {"REVISION", "revision"}},
               *rows, node.out);
    for (const nlohmann::json& row : *rows) {
      for (const nlohmann::json& each : row.value("errors", nlohmann::json::array()))
        Fail(TextOf(row, "name") + " on " + TextOf(each, "node") + ": " + TextOf(each, "error"),
             node.err);
    }
    for (const nlohmann::json& each : answer.value("nodes", nlohmann::json::array())) {
      if (each.value("revision", nlohmann::json()) < answer.value("revision", nlohmann::json()))
        Fail("node " + TextOf(each, "node") + " has not applied the last change yet", node.err);
    }
    TellSilent(answer, node.err);
    return true;
  });
}

// The entries of a kind follow each other.
int ExportDefinitions(AskedNode& node, const std::string& owner) {
  return node.Show({"GET", kDefinitions}, [&](const nlohmann::json& answer) {
    const nlohmann::json* const rows = ListOf(answer, "definitions");
    if (rows == nullptr) return false;
    std::string kind;
    for (const nlohmann::json& row : *rows) {
      const std::string yaml = RawTextOf(row, "yaml");
      if (yaml.empty() || (!owner.empty() && RawTextOf(row, "owner") != owner)) continue;
      if (kind != TextOf(row, "kind")) node.out << TextOf(row, "kind") << ":\n";
      kind = TextOf(row, "kind");
      node.out << EscapeControlsInLines(yaml);
    }
    if (kind.empty()) node.out << "{}\n";
    return true;
  });
}

// A name has two rows if a file shadows a stored definition.
int ShowDefinition(AskedNode& node, const DefinitionOptions& options) {
  auto answer = node.AskJson({"GET", kDefinitions});
  if (!answer) return node.code;
  bool found = false;
  for (const nlohmann::ordered_json& each : (*answer)["definitions"]) {
    nlohmann::json row(each);
    if (RawTextOf(row, "kind") != options.kind || RawTextOf(row, "name") != options.name) continue;
    found = true;
    const std::string yaml = RawTextOf(row, "yaml");
    row.erase("yaml");
    if (!node.json) PrintFields(row, node.out);
    node.out << (node.json ? JsonLine(each) : "\n" + EscapeControlsInLines(yaml));
  }
  if (found) return kExitOk;
  return node.Fail("there is no definition " + options.kind + "/" + options.name, kExitRefused);
}

// Asks for the kind too, unless `options` has one.
void AddDefinitionName(CLI::App* command, DefinitionOptions* options) {
  if (options->kind.empty()) {
    command->add_option("KIND", options->kind, "connectors, checks, queues, receipts or stamps")
        ->required()
        ->check(CLI::IsMember(std::vector<std::string>(config::kDefinitionKinds.begin(),
                                                       config::kDefinitionKinds.end())));
  }
  command->add_option("NAME", options->name, "Its name")->required();
}

void AddOwnerOptions(CLI::App* command, DefinitionOptions* options) {
  AddOption(command, "--owner", "NAME", &options->owner,
            "Who manages these definitions; others then need --force to change them");
  command->add_flag("--force", options->force,
                    "Also if it has another owner, or a backlog that is lost or redirected");
}

void AddDocumentCommands(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<DefinitionOptions>();
  const auto add = [&](const char* name, const char* help, bool dry_run) {
    CLI::App* const command = commands->Add(app, name, help, [options, dry_run](AskedNode& node) {
      return SendDocument(node, *options, dry_run);
    });
    AddOption(command, "-f,--file", "FILE", &options->file,
              "YAML with connectors, checks, queues, receipts and stamps; - for standard input")
        ->required();
    AddOwnerOptions(command, options.get());
    command->add_flag("--prune", options->prune, "Delete the owner's definitions that FILE lacks")
        ->needs("--owner");
  };
  add("diff", "Show what `apply` would change; exit code 1 if anything", /*dry_run=*/true);
  add("apply", "Create or change definitions on all nodes, all or none", /*dry_run=*/false);
}

}  // namespace

void AddDefinitionCommands(CLI::App* app, NodeCommands* commands) {
  AddDocumentCommands(app, commands);
  const auto options = std::make_shared<DefinitionOptions>();
  CLI::App* const group =
      AddGroup(app, "definitions", "Connectors, checks, queues, receipts and stamps");
  commands->Add(group, "list", "Show those of the files and of the API", ListDefinitions);
  CLI::App* const exporting =
      commands->Add(group, "export", "Print those of the API, as a file for `apply`",
                    [options](AskedNode& node) { return ExportDefinitions(node, options->owner); });
  AddOption(exporting, "--owner", "NAME", &options->owner, "Only this owner's");
  AddDefinitionName(
      commands->Add(group, "show", "Show one, with its fields if the API has made it",
                    [options](AskedNode& node) { return ShowDefinition(node, *options); }),
      options.get());
  AddDefinitionVerbs(group, commands, "", {"pause", "resume", "delete"});
}

void AddDefinitionVerbs(CLI::App* group, NodeCommands* commands, const char* kind,
                        const std::vector<std::string_view>& verbs, FindDefinition find) {
  const auto options = std::make_shared<DefinitionOptions>();
  options->kind = kind;
  for (const DefinitionVerb& verb : kDefinitionVerbs) {
    if (std::ranges::count(verbs, std::string_view(verb.name)) == 0) continue;
    CLI::App* const command = commands->Add(group, verb.name, verb.help, [=](AskedNode& node) {
      const auto name = find == nullptr ? options->name : find(node, options->name);
      if (!name) return node.code;
      const std::string path =
          absl::StrCat(kDefinitions, "/", options->kind, "/", EscapeSegment(*name), verb.path);
      return CommitChanges(node, ChangeRequest(verb.method, path, *options), verb.done);
    });
    AddDefinitionName(command, options.get());
    if (std::string_view(verb.name) == "delete") AddOwnerOptions(command, options.get());
  }
}

}  // namespace skein::ctl
