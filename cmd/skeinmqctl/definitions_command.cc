// skeinmqctl diff and apply; and definitions: list, show, export, pause, resume and delete.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <iostream>
#include <iterator>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "broker/admin/operations/definitions.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/server/config/definition_rules.h"
#include "cmd/skeinmqctl/differences.h"
#include "cmd/skeinmqctl/formats_command.h"
#include "cmd/skeinmqctl/message_lists.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

struct DefinitionOptions {
  std::vector<std::string> files;
  std::string kind;
  std::string name;
  std::string owner;
  bool prune = false;
  bool force = false;
};

using AnsweredChanges = std::optional<Answered<ops::DefinitionChanges>>;

void PrintChanges(AskedNode& node, const Answered<ops::DefinitionChanges>& answer,
                  bool with_lines) {
  for (const std::string& warning : answer.warnings)
    node.Warn(EscapeControls(warning));
  if (node.json) {
    node.out << answer.http.body;
    return;
  }
  for (const ops::DefinitionChange& change : answer.changes) {
    node.out << CellOf(change.action) << " " << CellOf(change.kind) << "/" << CellOf(change.name)
             << "\n";
    if (with_lines) PrintLineDiff(change.before.value_or(""), change.after.value_or(""), node.out);
  }
}

// Returns the exit code.
int ReportCommit(AskedNode& node, const AnsweredChanges& answer, const char* if_none) {
  if (!answer) return node.code;
  PrintChanges(node, *answer, /*with_lines=*/false);
  if (!node.json && answer->changes.empty()) node.out << if_none << "\n";
  for (const std::optional<ops::Texts>& awaited : {answer->silent_nodes, answer->pending}) {
    if (awaited && !awaited->empty())
      return node.Fail("the change is stored, but still waits for " + CellOf(awaited) +
                       "; see `skeinmqctl definitions list`");
  }
  return kExitOk;
}

// A folder stands for its files of YAML and JSON, but not for hidden ones or those of its
// subfolders.
absl::StatusOr<std::vector<std::string>> DocumentFilesOf(const std::string& path) {
  std::error_code error;
  if (path == "-" || !std::filesystem::is_directory(path, error)) return std::vector{path};
  std::vector<std::string> files;
  for (std::filesystem::directory_iterator each(path, error), end; !error && each != end;
       each.increment(error)) {
    const std::string extension = absl::AsciiStrToLower(each->path().extension().string());
    if ((extension == ".yaml" || extension == ".yml" || extension == ".json") &&
        !each->path().filename().string().starts_with('.'))
      files.push_back(each->path().string());
  }
  if (error) return absl::InvalidArgumentError(path + ": " + error.message());
  if (files.empty())
    return absl::InvalidArgumentError(path + ": the folder has no .yaml, .yml or .json file");
  std::ranges::sort(files);
  return files;
}

absl::StatusOr<ops::DefinitionDocument> ReadDocumentFiles(const std::vector<std::string>& paths) {
  std::vector<ops::FurtherDocument> texts;
  for (const std::string& path : paths) {
    ASSIGN_OR_RETURN(const std::vector<std::string> files, DocumentFilesOf(path));
    for (const std::string& file : files) {
      const bool piped = file == "-";
      ASSIGN_OR_RETURN(
          std::string text,
          piped ? std::string(std::istreambuf_iterator<char>(std::cin), {}) : ReadText(file));
      ASSIGN_OR_RETURN(const ops::Map<std::string> protos, ReadProtoFiles(file, text));
      texts.push_back({std::move(text), piped ? "stdin" : file, ops::UnlessEmpty(protos)});
    }
  }
  return ops::DefinitionDocument{texts[0].document,
                                 ops::ToAny(texts[0].source),
                                 {texts.begin() + 1, texts.end()},
                                 texts[0].files};
}

int SendDocument(AskedNode& node, const DefinitionOptions& options, bool dry_run) {
  const absl::StatusOr<ops::DefinitionDocument> body = ReadDocumentFiles(options.files);
  if (!body.ok()) return node.Fail(std::string(body.status().message()), kExitUsage);
  const AnsweredChanges answer = node.Ask<ops::ChangeDefinitions>(
      {.parameters = {dry_run, options.owner, options.prune, options.force}, .body = *body});
  if (!dry_run) return ReportCommit(node, answer, "no changes");
  if (!answer) return node.code;
  PrintChanges(node, *answer, /*with_lines=*/true);
  return answer->changes.empty() ? kExitOk : kExitProblem;
}

// kind: empty for all.
void PrintUndeclared(const ops::Definitions& all, std::string_view kind, std::ostream& out) {
  if (!all.undeclared) return;
  for (const ops::Undeclared& each : *all.undeclared) {
    if (!kind.empty() && each.kind != kind) continue;
    out << CellOf(each.kind) << "/" << CellOf(each.name) << " is not declared, and keeps "
        << CountedAs(each.messages, "message") << "; declare it again, or run `skeinmqctl "
        << CellOf(each.kind) << " delete " << CellOf(each.name) << " --force`\n";
  }
}

int ListDefinitions(AskedNode& node) {
  using Row = ops::Definition;
  return node.Show<ops::ListDefinitions>({}, [&node](const ops::Definitions& answer) {
    PrintTable(answer.definitions,
               {{"KIND", &Row::kind},
                {"NAME", &Row::name},
                {"SOURCE", &Row::source},
                {"STATE", &Row::state},
                {"OWNER", &Row::owner},
                {"REVISION", &Row::revision}},
               node.out);
    PrintUndeclared(answer, {}, node.out);
    for (const Row& row : answer.definitions) {
      for (const ops::DefinitionError& each : row.errors)
        Fail(row.name + " on " + each.node + ": " + EscapeControls(each.error), node.err);
    }
    for (const ops::DefinitionsOfNode& each : answer.nodes) {
      if (each.revision < answer.revision)
        Fail("node " + each.node + " has not applied the last change yet", node.err);
    }
    node.TellSilent(answer.silent_nodes);
  });
}

// The entries of a kind follow each other.
int ExportDefinitions(AskedNode& node, const std::string& owner) {
  return node.Show<ops::ListDefinitions>({}, [&](const ops::Definitions& answer) {
    std::string kind;
    for (const ops::Definition& row : answer.definitions) {
      if (!row.yaml || (!owner.empty() && row.owner.value_or("") != owner)) continue;
      if (std::exchange(kind, row.kind) != row.kind) node.out << CellOf(kind) << ":\n";
      node.out << EscapeControlsInLines(*row.yaml);
    }
    if (kind.empty()) node.out << "{}\n";
  });
}

// A name has two rows if a file shadows a stored definition.
int ShowDefinition(AskedNode& node, const DefinitionOptions& options) {
  const auto answer = node.Ask<ops::ListDefinitions>();
  if (!answer) return node.code;
  bool found = false;
  for (const ops::Definition& row : answer->definitions) {
    if (row.kind != options.kind || row.name != options.name) continue;
    found = true;
    if (node.json) {
      node.out << EscapeControlsInJson(ops::Encode(row));
      continue;
    }
    PrintFieldsOf<ops::DefinitionHead>(row, node.out);
    node.out << "\n" << EscapeControlsInLines(row.yaml.value_or(""));
  }
  if (found) return kExitOk;
  return node.Fail("there is no definition " + options.kind + "/" + options.name, kExitRefused);
}

int PauseDefinition(AskedNode& node, const DefinitionOptions& options) {
  const auto answer = node.Ask<ops::PauseDefinition>({{options.kind, options.name}});
  return ReportCommit(node, answer, "paused");
}

int ResumeDefinition(AskedNode& node, const DefinitionOptions& options) {
  const auto answer = node.Ask<ops::ResumeDefinition>({{options.kind, options.name}});
  return ReportCommit(node, answer, "resumed");
}

int DeleteDefinition(AskedNode& node, const DefinitionOptions& options) {
  const ops::OfOwnedDefinition which{{options.kind, options.name}, {options.owner, options.force}};
  return ReportCommit(node, node.Ask<ops::DeleteDefinition>({which}), "");
}

struct DefinitionVerb {
  const char* name;
  const char* help;
  int (*run)(AskedNode& node, const DefinitionOptions& options);
};

constexpr DefinitionVerb kDefinitionVerbs[] = {
    {"pause", "Stop it from acting; a connector or a queue goes on collecting", PauseDefinition},
    {"resume", "Let it act again", ResumeDefinition},
    {"delete", "Remove it, with its backlog and dead letters", DeleteDefinition}};

// Asks for the kind too, unless `options` has one.
void AddDefinitionName(CLI::App* command, DefinitionOptions* options) {
  if (options->kind.empty()) {
    command
        ->add_option("KIND", options->kind,
                     "connectors, checks, queues, receipts, stamps, formats or streams")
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
    AddOption(command, "-f,--file", "FILE", &options->files,
              "YAML with definitions, such as connectors or queues, or a folder of such files; - "
              "for standard input; repeatable")
        ->allow_extra_args()
        ->required();
    AddOwnerOptions(command, options.get());
    command
        ->add_flag("--prune", options->prune, "Delete the owner's definitions that the files lack")
        ->needs("--owner");
  };
  add("diff", "Show what `apply` would change; exit code 1 if anything", /*dry_run=*/true);
  add("apply", "Create or change definitions on all nodes, all or none", /*dry_run=*/false);
}

}  // namespace

void TellUndeclared(AskedNode& node, std::string_view kind) {
  if (node.json || node.tenant) return;
  if (const auto all = node.Peek<ops::ListDefinitions>()) PrintUndeclared(*all, kind, node.out);
}

void AddDefinitionCommands(CLI::App* app, NodeCommands* commands) {
  AddDocumentCommands(app, commands);
  const auto options = std::make_shared<DefinitionOptions>();
  CLI::App* const group = AddGroup(
      app, "definitions", "Connectors, checks, queues, receipts, stamps, formats and streams");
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
                        const std::vector<std::string_view>& verbs, FindDefinition find,
                        Scope scope) {
  const auto options = std::make_shared<DefinitionOptions>();
  options->kind = kind;
  for (const DefinitionVerb& verb : kDefinitionVerbs) {
    if (std::ranges::count(verbs, std::string_view(verb.name)) == 0) continue;
    CLI::App* const command = commands->Add(group, verb.name, verb.help, [=](AskedNode& node) {
      const auto name = find == nullptr ? options->name : find(node, options->name);
      if (!name) return node.code;
      options->name = *name;
      return verb.run(node, *options);
    });
    AddDefinitionName(commands->SetScope(command, scope), options.get());
    if (std::string_view(verb.name) == "delete") AddOwnerOptions(command, options.get());
  }
}

}  // namespace skein::ctl
