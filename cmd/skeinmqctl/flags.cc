// See flags.h. CLI11 is slow to compile and stays in this file.
#include "cmd/skeinmqctl/flags.h"

#include <CLI/CLI.hpp>
#include <ostream>

#include "cmd/commit.h"
#include "cmd/skeinmqctl/backup_command.h"
#include "cmd/skeinmqctl/commands.h"
#include "cmd/skeinmqctl/completion.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/usage.h"
#include "cmd/skeinmqctl/user_lists.h"

namespace skein::ctl {
namespace {

constexpr char kFooter[] =
    "\nExit codes: 0 done and nothing wrong, 1 something cannot be read, written or reached or has "
    "problems, 2 wrong command line, 3 the node refuses.";

struct CommandLine {
  bool version = false;
  InspectOptions inspect;
  VerifyOptions verify;
  ExportOptions copy;
  PasswdOptions passwd;
  UserList passwd_list;
  ImportOptions import;
  RestoreOptions restore;
  bool all = false;
};

CLI::App* AddCommand(CLI::App* to, const char* name, const char* help, std::string* data_dir) {
  CLI::App* command = to->add_subcommand(name, help);
  command->add_option("--data-dir", *data_dir, "The data directory of the node")
      ->type_name("DIR")
      ->required();
  return command;
}

struct Commands {
  CLI::App* inspect;
  CLI::App* verify;
  CLI::App* copy;
  CLI::App* passwd;
  CLI::App* import;
};

CLI::App* DeclareImport(CLI::App* app, ImportOptions* options) {
  CLI::App* const command = app->add_subcommand(
      "import", "Write the configuration of a mosquitto.conf, and say what has no counterpart");
  command->add_option("FILE", options->file, "The mosquitto.conf")->required();
  auto* const output =
      command->add_option("--output", options->output, "Write this file, not standard output")
          ->type_name("FILE");
  command->add_flag("--force", options->force, "Replace the file if it is there")->needs(output);
  return command;
}

CLI::App* DeclareRestore(CLI::App* app, RestoreOptions* options) {
  CLI::App* const command = AddCommand(
      app, "restore", "Fill an empty data directory from a backup that was made with --to",
      &options->data_dir);
  command->add_option("--from", options->from, "s3://BUCKET/PREFIX/NAME or FOLDER/NAME")
      ->type_name("BACKUP")
      ->required();
  command->add_option("--node", options->node, "The node.id")->type_name("ID")->required();
  command->add_flag("--if-empty", options->if_empty, "A directory that has data is no error");
  return command;
}

// Many users at once, beside the options for one.
void DeclareBulkPasswd(CLI::App* passwd, CommandLine* line) {
  auto* const generate = passwd->add_flag(
      "--generate", line->passwd.generate,
      "Make and print random passwords with a quick hash: for USER, --count or --names");
  auto* const import =
      passwd->add_option("--import", line->passwd_list.file, "Add or change the users of this list")
          ->type_name("LIST")
          ->excludes(generate)
          ->excludes("USER");
  for (const char* const single : {"--password-file", "--delete", "--scram", "--check"}) {
    generate->excludes(single);
    import->excludes(single);
  }
  for (CLI::Option* const each : AddGenerateFlags(passwd, &line->passwd_list))
    each->needs(generate)->excludes("USER");
  for (CLI::Option* const each : AddImportFlags(passwd, &line->passwd_list))
    each->needs(import);
  AddColumnFlag(passwd, &line->passwd_list);
  passwd->add_flag("--dry-run", line->passwd.dry_run, "Check the list, and write nothing")
      ->needs(import);
}

Commands Declare(CLI::App* app, CommandLine* line) {
  app->add_flag("--version", line->version, "Print the version and exit");
  app->require_subcommand(0, 1);
  app->footer(kFooter);
  CLI::App* store = app->add_subcommand(
      "store", "Look into the store of a stopped or running node; nothing is changed");
  store->require_subcommand(1);

  Commands commands;
  commands.inspect = AddCommand(store, "inspect", "Show what the store holds, or one session",
                                &line->inspect.data_dir);
  auto* id = commands.inspect
                 ->add_option("--client-id", line->inspect.client_id, "Show this session in detail")
                 ->type_name("ID");
  commands.inspect
      ->add_option("--partition", line->inspect.partition, "Show the sessions of this partition")
      ->type_name("N")
      ->excludes(id);
  commands.inspect->add_flag("--json", line->inspect.json, "Print one JSON object");

  commands.verify = AddCommand(store, "verify", "Read everything and check that it fits together",
                               &line->verify.data_dir);
  commands.verify->add_flag("--json", line->verify.json, "Print one JSON object");

  commands.copy =
      AddCommand(store, "export", "Print sessions, queues and retained messages as JSON lines",
                 &line->copy.data_dir);
  auto* one =
      commands.copy
          ->add_option("--client-id", line->copy.client_id, "Only this session and its queue")
          ->type_name("ID");
  auto* retained =
      commands.copy->add_flag("--retained", line->copy.only_retained, "Only the retained messages");
  auto* all = commands.copy->add_flag("--all", line->all, "Everything (the default)");
  one->excludes(retained)->excludes(all);
  retained->excludes(all);

  commands.passwd =
      app->add_subcommand("passwd", "Add, change or remove a user of a password file");
  commands.passwd->add_option("FILE", line->passwd.file, "The file; made if it is not there")
      ->required();
  auto* user = commands.passwd->add_option("USER", line->passwd.user, "The user name");
  auto* from = commands.passwd
                   ->add_option("--password-file", line->passwd.password_file,
                                "Take the password from the first line of this file")
                   ->type_name("FILE");
  auto* remove =
      commands.passwd->add_flag("--delete", line->passwd.remove, "Remove the user")->excludes(from);
  auto* scram = commands.passwd->add_flag("--scram", line->passwd.scram,
                                          "The file has credentials for SCRAM-SHA-256");
  commands.passwd
      ->add_option("--iterations", line->passwd.iterations,
                   "PBKDF2 rounds, 4096 to 10000000 (default: 65536)")
      ->type_name("N")
      ->check(CLI::Range(4096, 10'000'000))
      ->needs(scram)
      ->excludes(remove);
  commands.passwd->add_flag("--check", line->passwd.check, "Only check each line of the file")
      ->excludes(user)
      ->excludes(from)
      ->excludes(remove);
  DeclareBulkPasswd(commands.passwd, line);
  commands.import = DeclareImport(app, &line->import);
  return commands;
}

}  // namespace

int Run(int argc, const char* const* argv, std::ostream& out, std::ostream& err) {
  CommandLine line;
  CLI::App app("skeinmqctl, the operator's command line of SkeinMQ", "skeinmqctl");
  const Commands commands = Declare(&app, &line);
  const CLI::App* const restore = DeclareRestore(&app, &line.restore);
  const NodeCommands node(&app);
  std::string shell;
  CLI::App* const completion =
      app.add_subcommand("completion", "Print a script for the completion of this command line");
  completion->add_option("SHELL", shell, "bash or zsh")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh"}));
  DescribeUsage(&app);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    const bool help = error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success);
    app.exit(error, out, err);
    return help ? kExitOk : kExitUsage;
  }
  if (line.version) {
    out << "skeinmqctl " << SKEIN_VERSION << " (commit " << Commit() << ")\n";
    return kExitOk;
  }
  if (const std::optional<int> code = node.Run(out, err)) return *code;
  if (completion->parsed()) {
    PrintCompletion(app, shell, out);
    return kExitOk;
  }
  if (restore->parsed()) return RestoreBackup(line.restore, out, err);
  if (commands.inspect->parsed()) return InspectStore(line.inspect, out, err);
  if (commands.verify->parsed()) return VerifyStore(line.verify, out, err);
  if (line.passwd.user.empty() && (line.passwd.generate || !line.passwd_list.file.empty()))
    return ChangePasswords(line.passwd, line.passwd_list, out, err);
  if (commands.passwd->parsed()) return ChangePassword(line.passwd, out, err);
  if (commands.import->parsed()) return ImportConfiguration(line.import, out, err);
  if (commands.copy->parsed()) return ExportStore(line.copy, out, err);
  err << app.help();
  return kExitUsage;
}

}  // namespace skein::ctl
