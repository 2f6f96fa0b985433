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

std::string UserPath(const AskedNode& node, const std::string& name) {
  return "/api/v1/users/" + EscapeSegment(node.tenant.UserName(name));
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
  NoteSubscribeRights(node, options.subscribe);
  if (!rules->empty() || options.none) (*body)["rules"] = users::RulesJson(*rules);
  return true;
}

int SendChange(AskedNode& node, const char* method, const std::string& path, const UserBody& body,
               const std::string& done) {
  const bool replaces_rights =
      std::string_view(method) == "PATCH" &&
      (body.contains("roles") || body.contains("rules") || body.contains("superuser"));
  const auto before = replaces_rights ? node.Peek(path) : std::nullopt;
  const auto answer = node.AskJson({method, path, {}, body.is_null() ? "" : JsonText(body)});
  if (!answer) return node.code;
  if (before) WarnOfUsersLoss(node, *before, *answer);
  // Taking its last role away can give a user more rights.
  if (!answer->contains("warnings") && FollowsNodeRules(*answer) && !body.contains("disabled") &&
      !path.ends_with("/rotate"))
    node.Note("the user has no role and no rule, so the node's rules decide");
  return ReportChange(node, *answer, done);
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
  if (node.tenant) (*body)["tenant"] = *node.tenant.name;
  return SendChange(node, "POST", "/api/v1/users", *body,
                    "user " + auth::Quoted(node.tenant.UserName(user.name)) + " added");
}

int ChangeUser(AskedNode& node, const UserOptions& user) {
  const std::optional<UserBody> body = BodyOfUser(node, user);
  if (!body) return node.code;
  if (body->empty()) return node.Fail("nothing is to be changed; see --help", kExitUsage);
  const char* const done = !user.disabled ? " changed" : *user.disabled ? " disabled" : " enabled";
  return SendChange(node, "PATCH", UserPath(node, user.name), *body,
                    "user " + auth::Quoted(node.tenant.UserName(user.name)) + done);
}

int DeleteUser(AskedNode& node, const std::string& name) {
  return SendChange(node, "DELETE", UserPath(node, name), nullptr,
                    "user " + auth::Quoted(node.tenant.UserName(name)) + " deleted");
}

int ListUsers(AskedNode& node, ListOptions list) {
  if (const std::string name = node.tenant.name.value_or("");
      !name.empty() && LacksTenant(node, name))
    node.err << "skeinmqctl: note: there is no tenant " << auth::Quoted(name) << "\n";
  if (node.tenant) list.query.emplace_back("tenant", *node.tenant.name);
  return ShowList(node, "/api/v1/users", "users", list,
                  {{"USER", "name"},
                   {"ROLES", "roles"},
                   {"CLIENT", "client_id"},
                   {"PASSWORDS", "passwords"},
                   {"DISABLED", "disabled"},
                   {"SUPERUSER", "superuser"},
                   {"NOTE", "note"}});
}

CLI::Option* AddUserFlags(CLI::App* command, UserOptions* user) {
  AddRuleFlags(command, &user->rules);
  AddOption(command, kClientFlag, "ID", &user->client_id,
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
  commands->SetScope(create, Scope::kAsGiven);
  create->add_flag("--no-password", user->no_password, "It logs in by its certificate")
      ->excludes(AddPasswordFlag(create, user.get()));
  add("show", "Show a user and its own rules",
      [user](AskedNode& node) { return ShowWithRules(node, UserPath(node, user->name)); });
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

}  // namespace

void NoteSubscribeRights(AskedNode& node, const std::vector<std::string>& filters) {
  for (const std::string& filter : filters) {
    if (filter.starts_with("$queue/")) {
      node.Warn(auth::Quoted(filter) +
                " lets no worker into a declared queue; allow the topics of its `from`");
      continue;
    }
    if (filter.find("%u") != filter.npos || filter.find("%c") != filter.npos) continue;
    node.err << "skeinmqctl: note: users with this rule can join any shared group on "
             << auth::Quoted(filter)
             << " and take its messages; {allow: subscribe} in --file grants no groups\n";
  }
}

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

int ShowWithRules(AskedNode& node, const std::string& path) {
  return node.Show({"GET", path},
                   [&](const nlohmann::json& entry) { return PrintWithRules(entry, node.out); });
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

bool FollowsNodeRules(const UserBody& user) {
  return user.contains("roles") && user["roles"].empty() &&
         user.value("rules", UserBody()).empty() && !user.value("superuser", false);
}

int ReportChange(AskedNode& node, const UserBody& answer, const std::string& done) {
  const bool secret = answer.contains("password") && answer["password"].is_string();
  if (node.json) node.out << JsonLine(answer);
  if (!node.json && secret) node.out << answer["password"].get<std::string>() << std::endl;
  for (const UserBody& warning : answer.value("warnings", UserBody::array()))
    node.Warn(warning.is_string() ? warning.get<std::string>() : "");
  const int code = AwaitAllNodes(node, answer);
  if (code == kExitOk && !node.json)
    (secret ? node.err : node.out)
        << done << (secret ? "; the password is shown only once\n" : "\n");
  return code;
}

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
  return SendChange(node, "POST", UserPath(node, user.name) + "/rotate", *body,
                    "user " + auth::Quoted(node.tenant.UserName(user.name)) + done);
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
  commands->SetScope(users, Scope::kUsers);
  commands->SetScope(listing, Scope::kAsGiven);
  list->AddRows(listing);
  AddSingleUserCommands(users, commands);
  AddRotationCommands(users, commands);
  AddBulkUserCommands(users, commands);
}

}  // namespace skein::ctl
