#include "cmd/skeinmqctl/users_command.h"

#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/rules_file.h"
#include "broker/access/users/user_json.h"
#include "broker/base/json_text.h"
#include "broker/base/read_file.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/password_prompt.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

using UserBody = nlohmann::ordered_json;

constexpr std::chrono::seconds kSilencePatience(60);

std::string UserPath(const std::string& name) {
  return "/api/v1/users/" + EscapeSegment(name);
}

std::string RolePath(const std::string& name) {
  return "/api/v1/roles/" + EscapeSegment(name);
}

// Adds "rules" if any are given. False: the node's `code` is set.
bool AddRules(AskedNode& node, const RuleOptions& options, UserBody* body) {
  absl::StatusOr<std::vector<auth::Rule>> rules = std::vector<auth::Rule>();
  if (!options.file.empty()) {
    const auto text = ReadFile(options.file == "-" ? "/dev/stdin" : options.file);
    Remarks remarks;
    rules = text.ok() ? auth::ParseRuleList(options.file, *text, &remarks) : text.status();
    if (rules.ok() && rules->empty())
      rules = absl::InvalidArgumentError(options.file + ": it has no rules; --no-rules means that");
    if (!rules.ok()) return node.Fail(std::string(rules.status().message())), false;
    for (const std::string& warning : remarks.warnings)
      node.err << "skeinmqctl: warning: " << warning << "\n";
  }
  for (const auto& [actions, filters] : {std::pair(auth::kAnyPublish, &options.publish),
                                         std::pair(auth::kAnySubscribe, &options.subscribe)}) {
    if (filters->empty()) continue;
    auth::Rule& rule = rules->emplace_back();
    rule.allow = true;
    rule.actions = actions;
    rule.filters = *filters;
  }
  for (const std::string& filter : options.subscribe) {
    if (filter.find("%u") != filter.npos || filter.find("%c") != filter.npos) continue;
    node.err << "skeinmqctl: note: users with this rule can join any shared group on "
             << auth::Quoted(filter)
             << " and take its messages; {allow: subscribe} in --file grants no groups\n";
  }
  if (!rules->empty() || options.none) (*body)["rules"] = users::RulesJson(*rules);
  return true;
}

// The fields that the options give. Nothing: the node's `code` is set.
std::optional<UserBody> BodyOfUser(AskedNode& node, const UserOptions& user) {
  UserBody body = UserBody::object();
  if (!user.roles.empty() || user.no_roles) body["roles"] = user.roles;
  if (user.client_id) body["client_id"] = *user.client_id;
  if (user.note) body["note"] = *user.note;
  if (user.superuser) body["superuser"] = *user.superuser;
  if (user.disabled) body["disabled"] = *user.disabled;
  if (user.no_password) body["password_hashes"] = UserBody::array();
  if (user.keep_old) body["keep_old"] = true;
  if (user.finish) body["finish"] = true;
  if (!AddRules(node, user.rules, &body)) return std::nullopt;
  if (!user.password_stdin) return body;
  absl::StatusOr<std::string> password = AskPassword(node.err);
  if (password.ok() && UserBody::parse(JsonText(UserBody(*password))) != *password)
    password = absl::InvalidArgumentError("the password is not UTF-8");
  if (!password.ok()) return node.Fail(std::string(password.status().message())), std::nullopt;
  body["password"] = *password;
  return body;
}

// A generated password is all that goes to `out`, so that a script can take it.
int SendChange(AskedNode& node, const char* method, const std::string& path, const UserBody& body,
               const std::string& done) {
  const auto answer = node.AskJson({method, path, {}, body.is_null() ? "" : JsonText(body)});
  if (!answer) return node.code;
  const bool secret = answer->contains("password") && (*answer)["password"].is_string();
  if (node.json) node.out << JsonLine(*answer);
  if (!node.json && secret) node.out << (*answer)["password"].get<std::string>() << std::endl;
  for (const UserBody& warning : answer->value("warnings", UserBody::array()))
    node.err << "skeinmqctl: warning: " << (warning.is_string() ? warning.get<std::string>() : "")
             << "\n";
  // Taking its last role away can give a user more rights.
  if (!answer->contains("warnings") && answer->contains("roles") && (*answer)["roles"].empty() &&
      !body.contains("disabled") && answer->value("rules", UserBody()).empty() &&
      !answer->value("superuser", false) && !path.ends_with("/rotate"))
    node.err << "skeinmqctl: note: the user has no role and no rule, so the node's rules decide\n";
  const int code = AwaitAllNodes(node, *answer);
  if (code == kExitOk && !node.json)
    (secret ? node.err : node.out)
        << done << (secret ? "; the password is shown only once\n" : "\n");
  return code;
}

bool PrintWithRules(const nlohmann::json& object, std::ostream& out) {
  if (!object.contains("rules")) return false;
  nlohmann::json fields = object;
  for (const char* const list : {"roles", "passwords"}) {
    if (fields.contains(list)) fields[list] = JsonText(object[list]);
  }
  PrintFields(fields, out);
  // JSON is YAML, so these lines can go back in with --file.
  if (!object["rules"].empty()) out << "\nrules:\n";
  for (const nlohmann::json& rule : object["rules"])
    out << "  - " << rule.dump(-1, ' ', /*ensure_ascii=*/true) << "\n";
  return true;
}

int AddUser(AskedNode& node, const UserOptions& user) {
  std::optional<UserBody> body = BodyOfUser(node, user);
  if (!body) return node.code;
  // JSON would replace what is not UTF-8.
  if (const std::string flaw = users::FlawOfName(user.name); !flaw.empty())
    return node.Fail("the name " + auth::Quoted(user.name) + " " + flaw, kExitUsage);
  (*body)["name"] = user.name;
  if (user.tenant) (*body)["tenant"] = *user.tenant;
  users::User added{.name = user.name, .tenant = user.tenant.value_or("")};
  users::AddTenant(&added);
  return SendChange(node, "POST", "/api/v1/users", *body,
                    "user " + auth::Quoted(added.name) + " added");
}

int ChangeUser(AskedNode& node, const UserOptions& user) {
  const std::optional<UserBody> body = BodyOfUser(node, user);
  if (!body) return node.code;
  if (body->empty()) return node.Fail("nothing is to be changed; see --help", kExitUsage);
  const char* const done = !user.disabled ? " changed" : *user.disabled ? " disabled" : " enabled";
  return SendChange(node, "PATCH", UserPath(user.name), *body,
                    "user " + auth::Quoted(user.name) + done);
}

int ShowWithRules(AskedNode& node, const std::string& path) {
  return node.Show({"GET", path},
                   [&](const nlohmann::json& entry) { return PrintWithRules(entry, node.out); });
}

int DeleteUser(AskedNode& node, const std::string& name) {
  return SendChange(node, "DELETE", UserPath(name), nullptr,
                    "user " + auth::Quoted(name) + " deleted");
}

// role: its name, rules and note.
int SetRole(AskedNode& node, const UserOptions& role) {
  const std::optional<UserBody> body = BodyOfUser(node, role);
  if (!body) return node.code;
  if (!body->contains("rules"))
    return node.Fail("give the rules: --file, --publish, --subscribe or --no-rules", kExitUsage);
  return SendChange(node, "PUT", RolePath(role.name), *body,
                    "role " + auth::Quoted(role.name) + " set");
}

int DeleteRole(AskedNode& node, const std::string& name) {
  return SendChange(node, "DELETE", RolePath(name), nullptr,
                    "role " + auth::Quoted(name) + " deleted");
}

int ListUsers(AskedNode& node, const ListOptions& list) {
  return ShowList(node, "/api/v1/users", "users", list,
                  {{"USER", "name"},
                   {"ROLES", "roles"},
                   {"CLIENT", "client_id"},
                   {"PASSWORDS", "passwords"},
                   {"DISABLED", "disabled"},
                   {"SUPERUSER", "superuser"},
                   {"NOTE", "note"}});
}

int ListRoles(AskedNode& node, const ListOptions& list) {
  return ShowList(node, "/api/v1/roles", "roles", list,
                  {{"ROLE", "name"}, {"USERS", "users"}, {"NOTE", "note"}});
}

void AddRuleFlags(CLI::App* command, RuleOptions* rules) {
  auto* const file =
      AddOption(command, "--file", "FILE", &rules->file, "Rules as in acl.yaml; -: standard input");
  auto* const publish =
      AddOption(command, "--publish", "FILTER", &rules->publish,
                "Allow to publish there, also retained and as a will; %u is the user name");
  auto* const subscribe = AddOption(command, "--subscribe", "FILTER", &rules->subscribe,
                                    "Allow to subscribe there, also in any shared group");
  file->check(RefuseEmptyValue);
  command->add_flag("--no-rules", rules->none, "Remove all rules")
      ->excludes(file, publish, subscribe);
}

CLI::Option* AddUserFlags(CLI::App* command, UserOptions* user) {
  AddRuleFlags(command, &user->rules);
  AddOption(command, "--client-id", "ID", &user->client_id,
            "Its client id, which no other user may use; '': any");
  command->add_option("--note", user->note, "For people");
  command->add_flag_function(
      "--superuser,!--no-superuser", [user](int64_t count) { user->superuser = count > 0; },
      "No rule is asked about it");
  return AddOption(command, "--role", "ROLE", &user->roles,
                   "Its roles, asked in this order after its own rules");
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
  AddOption(create, "--tenant", "TENANT", &user->tenant,
            "Its tenant; the user is then called TENANT:USER");
  create->add_flag("--no-password", user->no_password, "It logs in by its certificate")
      ->excludes(AddPasswordFlag(create, user.get()));
  add("show", "Show a user and its own rules",
      [user](AskedNode& node) { return ShowWithRules(node, UserPath(user->name)); });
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

void AddRoleCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const roles = AddGroup(app, "roles", "Access rules that built-in users share");
  const auto list = std::make_shared<ListOptions>();
  CLI::App* const listing =
      commands->Add(roles, "list", "Show roles, and how many users have each",
                    [list](AskedNode& node) { return ListRoles(node, *list); });
  list->AddQuery(listing, "--prefix", "prefix", "TEXT", "Only names that begin with it");
  list->AddRows(listing);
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
      [role](AskedNode& node) { return ShowWithRules(node, RolePath(role->name)); });
  add("delete", "Remove a role that no user has",
      [role](AskedNode& node) { return DeleteRole(node, role->name); });
}

}  // namespace

int AwaitAllNodes(AskedNode& node, const nlohmann::ordered_json& answer) {
  UserBody silent = answer.value("silent_nodes", UserBody::array());
  if (silent.empty()) return kExitOk;
  node.err << "skeinmqctl: the change is stored; waiting for the nodes " << JsonText(silent)
           << "\n";
  for (const auto until = std::chrono::steady_clock::now() + kSilencePatience;
       std::chrono::steady_clock::now() < until;
       std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
    const auto again = AskServer(node.server, {"POST", "/api/v1/user-changes", {}, "{}"});
    if (again.ok() && again->status == 200) return kExitOk;
    if (!again.ok() || again->status != 202) continue;
    const UserBody json = UserBody::parse(again->body, nullptr, false);
    if (json.contains("silent_nodes")) silent = json["silent_nodes"];
  }
  return node.Fail(absl::StrCat("the change is stored, but the nodes ", JsonText(silent),
                                " have not confirmed it and may still go by the old users; see "
                                "`skeinmqctl cluster status`"));
}

int RotatePassword(AskedNode& node, const UserOptions& user) {
  const std::optional<UserBody> body = BodyOfUser(node, user);
  if (!body) return node.code;
  const char* const done = user.finish     ? " has only its newest password now"
                           : user.keep_old ? " has a new password, and the old one until --finish"
                                           : " has a new password";
  return SendChange(node, "POST", UserPath(user.name) + "/rotate", *body,
                    "user " + auth::Quoted(user.name) + done);
}

std::string RefuseEmptyValue(const std::string& value) {
  return value.empty() ? "the value is empty; give one, or leave the option out" : "";
}

CLI::Option* AddPasswordFlag(CLI::App* command, UserOptions* user) {
  return command->add_flag("--password-stdin", user->password_stdin,
                           "Take the password from standard input; it gets the slow hash argon2id");
}

void AddUserCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const users = AddGroup(app, "users", "The built-in users of the cluster");
  const auto list = std::make_shared<ListOptions>();
  CLI::App* const listing =
      commands->Add(users, "list", "Show users, by name",
                    [list](AskedNode& node) { return ListUsers(node, *list); });
  list->AddQuery(listing, "--prefix", "prefix", "TEXT", "Only names that begin with it");
  list->AddQuery(listing, "--role", "role", "TEXT", "Only users with this role");
  list->AddQuery(listing, "--tenant", "tenant", "TEXT", "Only users of this tenant");
  list->AddRows(listing);
  AddSingleUserCommands(users, commands);
  AddRotationCommands(users, commands);
  AddBulkUserCommands(users, commands);
  AddRoleCommands(app, commands);
}

}  // namespace skein::ctl
