// The commands `users` and `roles`, see node_commands.h.
#include <CLI/CLI.hpp>
#include <memory>

#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/users_bulk.h"
#include "cmd/skeinmqctl/users_command.h"
#include "cmd/skeinmqctl/users_rotation.h"

namespace skein::ctl {
namespace {

// Each use of the option takes one value, so that a name may follow it.
CLI::Option* AddRepeated(CLI::App* command, const char* flag, std::vector<std::string>* values,
                         const char* type, const char* help) {
  return command->add_option(flag, *values, help)->type_name(type)->allow_extra_args(false);
}

void AddRuleFlags(CLI::App* command, RuleOptions* rules) {
  auto* const file =
      command->add_option("--file", rules->file, "Rules as in acl.yaml; -: standard input")
          ->type_name("FILE");
  auto* const publish =
      AddRepeated(command, "--publish", &rules->publish, "FILTER",
                  "Allow to publish there, also retained and as a will; %u is the user name");
  auto* const subscribe = AddRepeated(command, "--subscribe", &rules->subscribe, "FILTER",
                                      "Allow to subscribe there, also in any shared group");
  command->add_flag("--no-rules", rules->none, "Remove all rules")
      ->excludes(file)
      ->excludes(publish)
      ->excludes(subscribe);
}

CLI::Option* AddUserFlags(CLI::App* command, UserOptions* user) {
  AddRuleFlags(command, &user->rules);
  command
      ->add_option("--client-id", user->client_id,
                   "Its client id, which no other user may use; '': any")
      ->type_name("ID");
  command->add_option("--note", user->note, "For people");
  command->add_flag_function(
      "--superuser,!--no-superuser", [user](int64_t count) { user->superuser = count > 0; },
      "No rule is asked about it");
  return AddRepeated(command, "--role", &user->roles, "ROLE",
                     "Its roles, asked in this order after its own rules");
}

void AddListFlags(CLI::App* command, ListOptions* list, bool by_role) {
  const auto query = [&](const char* flag, const char* name, const char* help) {
    command->add_option_function<std::string>(
        flag, [list, name](const std::string& text) { list->query.emplace_back(name, text); },
        help);
  };
  query("--prefix", "prefix", "Only names that begin with it");
  if (by_role) query("--role", "role", "Only users with this role");
  auto* const limit =
      command->add_option("--limit", list->rows, "Show at most N rows (default: 100)")
          ->check(CLI::Range(1, 10'000'000));
  command->add_flag("--all", list->all, "Show all rows")->excludes(limit);
}

CLI::Option* AddPasswordFlag(CLI::App* command, UserOptions* user) {
  return command->add_flag("--password-stdin", user->password_stdin,
                           "Take the password from standard input; it gets the slow hash argon2id");
}

void AddRotationCommands(CLI::App* users, NodeCommands* commands) {
  const auto user = std::make_shared<UserOptions>();
  const auto many = std::make_shared<RotationOptions>();
  const auto run = [user, many](AskedNode& node) {
    if (!user->name.empty()) return RotatePassword(node, *user);
    if (many->role.empty()) return node.Fail("give a USER or --role", kExitUsage);
    if (user->keep_old) many->action = "start";
    if (user->finish) many->action = "finish";
    if (many->action.empty())
      return node.Fail("--role needs --keep-old, --finish or --cancel", kExitUsage);
    return RotateRole(node, *many);
  };
  CLI::App* const rotate = commands->Add(
      users, "rotate", "Give a user, or each user of a role, a new password, and print it", run);
  auto* const name = rotate->add_option("USER", user->name, "The user name");
  auto* const chosen = AddPasswordFlag(rotate, user.get());
  auto* const role =
      rotate->add_option("--role", many->role, "All users with this role")->excludes(name, chosen);
  auto* const keep =
      rotate->add_flag("--keep-old", user->keep_old, "The old password holds, too, until --finish");
  auto* const finish =
      rotate
          ->add_flag("--finish", user->finish,
                     "Revoke the old password; with --role, of users that use the new one")
          ->excludes(keep, chosen);
  rotate
      ->add_flag_callback(
          "--cancel", [many] { many->action = "cancel"; },
          "Revoke the new password of users that use only the old one")
      ->needs(role)
      ->excludes(keep, finish);
  rotate
      ->add_flag("--force", many->force,
                 "Finish or cancel for all users, even if that locks devices out")
      ->needs(role)
      ->excludes(keep);
  rotate->add_option("--output", many->output, "Write names and passwords to this new file")
      ->type_name("FILE")
      ->needs(role, keep);
  commands
      ->Add(users, "rotations", "Show who has two passwords and may still use the old one",
            [many](AskedNode& node) { return ListRotations(node, *many); })
      ->add_option("--role", many->role, "Only users with this role");
}

void AddSingleUserCommands(CLI::App* users, NodeCommands* commands) {
  const auto user = std::make_shared<UserOptions>();
  const auto add = [&](const char* name, const char* help, const NodeCommands::Command& command) {
    CLI::App* const sub = commands->Add(users, name, help, command);
    sub->add_option("USER", user->name, "The user name")->required();
    return sub;
  };
  CLI::App* const create = add("add", "Add a user, and print its generated password",
                               [user](AskedNode& node) { return AddUser(node, *user); });
  AddUserFlags(create, user.get());
  create->add_flag("--no-password", user->no_password, "It logs in by its certificate")
      ->excludes(AddPasswordFlag(create, user.get()));
  add("show", "Show a user and its own rules",
      [user](AskedNode& node) { return ShowUser(node, user->name); });
  CLI::App* const set = add("set", "Replace what is given of a user; connected clients follow",
                            [user](AskedNode& node) { return ChangeUser(node, *user); });
  set->add_flag("--no-roles", user->no_roles, "Remove all roles")
      ->excludes(AddUserFlags(set, user.get()));
  for (const bool disabled : {true, false}) {
    add(disabled ? "disable" : "enable",
        disabled ? "Disconnect a user and refuse it; its sessions stay" : "Let a user in again",
        [user, disabled](AskedNode& node) {
          user->disabled = disabled;
          return ChangeUser(node, *user);
        });
  }
  add("delete", "Disconnect a user and remove it; no client gets its sessions",
      [user](AskedNode& node) { return DeleteUser(node, user->name); });
}

void AddBulkUserCommands(CLI::App* users, NodeCommands* commands) {
  const auto bulk = std::make_shared<BulkOptions>();
  users::ImportSettings* const settings = &bulk->list.settings;
  const auto add_for_all = [&](CLI::App* to) {
    AddRepeated(to, "--role", &settings->roles, "ROLE", "Give each user this role, too");
    to->add_flag("--tie-client-id", settings->tie_client_id,
                 "A user has its name as client id, and no other client may use that");
    AddColumnFlag(to, &bulk->list);
  };
  CLI::App* const generate =
      commands->Add(users, "generate", "Add many users, and print their passwords as CSV",
                    [bulk](AskedNode& node) { return GenerateUsers(node, *bulk); });
  AddGenerateFlags(generate, &bulk->list);
  add_for_all(generate);
  CLI::App* const importer =
      commands->Add(users, "import", "Add the users and roles of a file, with their passwords",
                    [bulk](AskedNode& node) { return ImportUsers(node, *bulk); });
  importer->add_option("FILE", bulk->list.file, "The file; -: standard input")
      ->required()
      ->check([](const std::string& file) { return file.empty() ? "the name is empty" : ""; });
  AddImportFlags(importer, &bulk->list);
  AddRepeated(importer, "--rules", &bulk->list.emqx_rule_files, "FILE",
              "EMQX: an answer of its API with rules of users, of clients or of all");
  add_for_all(importer);
  importer->add_flag_callback(
      "--no-password",
      [settings] { settings->passwords = users::ImportSettings::Passwords::kNone; },
      "Rows may have no password: those users log in by certificate");
  importer->add_flag("--dry-run", bulk->dry_run, "Check everything, and write nothing");
  importer
      ->add_option("--try", bulk->try_user,
                   "First try this user's login; the password is read from standard input")
      ->type_name("USER");
  auto* const merge = importer->add_flag("--merge", bulk->merge,
                                         "The cluster may have users; they stay as they are");
  importer->add_flag("--overwrite", bulk->overwrite, "The file's users and roles replace others")
      ->excludes(merge);
  commands
      ->Add(users, "export", "Print all users and roles as JSON Lines, with the hashes",
            [bulk](AskedNode& node) { return ExportUsers(node, bulk->list.output); })
      ->add_option("--output", bulk->list.output, "Write this file, for its owner only")
      ->type_name("FILE");
}

void AddRoleCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const roles = app->add_subcommand("roles", "Access rules that built-in users share");
  roles->require_subcommand(1);
  const auto list = std::make_shared<ListOptions>();
  AddListFlags(commands->Add(roles, "list", "Show roles, and how many users have each",
                             [list](AskedNode& node) { return ListRoles(node, *list); }),
               list.get(), false);
  const auto role = std::make_shared<UserOptions>();
  const auto add = [&](const char* name, const char* help, const NodeCommands::Command& command) {
    CLI::App* const sub = commands->Add(roles, name, help, command);
    sub->add_option("ROLE", role->name, "Its name")->required();
    return sub;
  };
  CLI::App* const set = add("set", "Add or replace a role; connected clients follow",
                            [role](AskedNode& node) { return SetRole(node, *role); });
  AddRuleFlags(set, &role->rules);
  set->add_option("--note", role->note, "For people");
  add("show", "Show a role's rules",
      [role](AskedNode& node) { return ShowRole(node, role->name); });
  add("delete", "Remove a role that no user has",
      [role](AskedNode& node) { return DeleteRole(node, role->name); });
}

}  // namespace

void AddUserCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const users = app->add_subcommand("users", "The built-in users of the cluster");
  users->require_subcommand(1);
  const auto list = std::make_shared<ListOptions>();
  AddListFlags(commands->Add(users, "list", "Show users, by name",
                             [list](AskedNode& node) { return ListUsers(node, *list); }),
               list.get(), true);
  AddSingleUserCommands(users, commands);
  AddRotationCommands(users, commands);
  AddBulkUserCommands(users, commands);
  AddRoleCommands(app, commands);
}

}  // namespace skein::ctl
