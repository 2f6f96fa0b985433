#include "cmd/skeinmqctl/users_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/rules_file.h"
#include "broker/admin/users/user_values.h"
#include "broker/base/read_file.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/password_prompt.h"

namespace skein::ctl {
namespace {

constexpr std::chrono::seconds kSilencePatience(60);

// typed: "GROUP/FILTER", with or without "$share/".
users::Right RightOfGroup(std::string_view typed) {
  constexpr std::string_view kPrefix = "$share/";
  if (typed.starts_with(kPrefix)) typed.remove_prefix(kPrefix.size());
  const size_t slash = typed.find('/');
  return {auth::kAnySubscribe, std::string(slash == typed.npos ? "" : typed.substr(slash + 1)),
          std::string(typed.substr(0, slash))};
}

std::string CheckGroupAndFilter(const std::string& typed) {
  const users::Right right = RightOfGroup(typed);
  if (right.group == "$queue") return "name a declared queue as NAME/FROM, without $queue/";
  if (right.group != "" && !right.filter.empty()) return "";
  return auth::Quoted(typed) + " is not GROUP/FILTER, such as jobs/fleet/+/job";
}

// Sets the rules if any are given. False: the node's `code` is set.
bool AddRules(AskedNode& node, const RuleOptions& options, ops::UserFields* fields) {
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
  const size_t from_file = rules->size();
  for (const users::Right& right : RightsOf(options)) {
    auth::Rule rule = users::RuleOfRight(right);
    if (rules->size() > from_file && rules->back().actions == rule.actions &&
        rules->back().groups == rule.groups) {
      rules->back().filters.push_back(right.filter);
    } else {
      rules->push_back(std::move(rule));
    }
  }
  NoteSubscribeRights(node, options);
  if (!rules->empty() || options.none) fields->rules = ops::ToAny(admin::DeclaredRules(*rules));
  return true;
}

// Reads the password if --password-stdin is given. False: the node's `code` is set.
bool AddPassword(AskedNode& node, const UserOptions& user, std::optional<std::string>* chosen) {
  if (!user.password_stdin) return true;
  absl::StatusOr<std::string> password = AskPassword(node.err);
  if (password.ok() && ops::Decode<std::string>(ops::Encode(*password)) != password)
    password = absl::InvalidArgumentError("the password is not UTF-8");
  if (!password.ok()) return node.Fail(std::string(password.status().message())), false;
  *chosen = *password;
  return true;
}

void NoteNodeRules(AskedNode& node, const ops::User& user) {
  if (!user.warnings && FollowsNodeRules(user))
    node.Note(
        "the user has no role and no rule, so the node's rules decide; without a rule file it may "
        "do nothing");
}

int ReportUser(AskedNode& node, const Answered<ops::User>& user, const std::string& name,
               const char* done) {
  return ReportChange(node, {user.http, user.silent_nodes, user.warnings, user.password},
                      "user " + auth::Quoted(name) + done);
}

int AddUser(AskedNode& node, const UserOptions& user) {
  const std::optional<ops::UserFields> fields = FieldsOfUser(node, user);
  if (!fields) return node.code;
  ops::NewUser body{*fields, user.name, {}, node.tenant.name};
  if (!AddPassword(node, user, &body.password)) return node.code;
  // JSON would replace what is not UTF-8.
  if (const std::string flaw = users::FlawOfName(user.name); !flaw.empty())
    return node.Fail("the name " + auth::Quoted(user.name) + " " + flaw, kExitUsage);
  const auto added = node.Ask<ops::CreateUser>({.body = body});
  if (!added) return node.code;
  NoteNodeRules(node, *added);
  return ReportUser(node, *added, node.tenant.UserName(user.name), " added");
}

int ShowUser(AskedNode& node, const std::string& name) {
  return node.Show<ops::GetUser>({{node.tenant.UserName(name)}}, [&node](const ops::User& user) {
    std::vector<TextRow> fields = FieldRows(ops::ToAny(user));
    fields.push_back({"roles", CellOf(user.roles)});
    fields.push_back({"passwords", CellOf(user.passwords)});
    PrintWithRules(fields, user.rules, node.out);
  });
}

int ChangeUser(AskedNode& node, const UserOptions& user) {
  const std::optional<ops::UserFields> body = FieldsOfUser(node, user);
  if (!body) return node.code;
  if (ops::ToAny(*body).json().empty())
    return node.Fail("nothing is to be changed; see --help", kExitUsage);
  const ops::OfEntry entry{node.tenant.UserName(user.name)};
  const bool replaces_rights = body->roles || body->rules || body->superuser.has_value();
  const auto before = replaces_rights ? node.Peek<ops::GetUser>({entry}) : std::nullopt;
  const auto after = node.Ask<ops::UpdateUser>({entry, *body});
  if (!after) return node.code;
  if (before) WarnOfUsersLoss(node, *before, *after);
  if (!user.disabled) NoteNodeRules(node, *after);
  const char* const done = !user.disabled ? " changed" : *user.disabled ? " disabled" : " enabled";
  return ReportUser(node, *after, entry.name, done);
}

int DeleteUser(AskedNode& node, const std::string& name) {
  const auto deleted = node.Ask<ops::DeleteUser>({{name}});
  if (!deleted) return node.code;
  return ReportChange(node, {deleted->http, deleted->silent_nodes},
                      "user " + auth::Quoted(name) + " deleted");
}

int ListUsers(AskedNode& node, ops::ListUsers::Parameters query, RowLimit limit) {
  if (const std::string name = node.tenant.name.value_or("");
      !name.empty() && LacksTenant(node, name))
    node.err << "skeinmqctl: note: there is no tenant " << auth::Quoted(name) << "\n";
  query.tenant = node.tenant.name;
  return ShowPages<ops::ListUsers>(node, query, &ops::Users::users, limit,
                                   {{"USER", &ops::User::name},
                                    {"ROLES", &ops::User::roles},
                                    {"CLIENT", &ops::User::client_id},
                                    {"PASSWORDS", &ops::User::passwords},
                                    {"DISABLED", &ops::User::disabled},
                                    {"SUPERUSER", &ops::User::superuser},
                                    {"NOTE", &ops::User::note}});
}

CLI::Option* AddUserFlags(CLI::App* command, UserOptions* user) {
  AddRuleFlags(command, &user->rules);
  AddOption(command, kClientFlag, "ID", &user->client_id,
            "Its client id, which no other user may use; '': any");
  AddOption(command, "--certificate", "NAME", &user->certificate,
            "The name in its only certificate, on any listener; '': the user's own name");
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
    return commands->SetScope(sub, Scope::kUsers);
  };
  CLI::App* const create = add("add", "Add a user, and print its generated password",
                               [user](AskedNode& node) { return AddUser(node, *user); });
  AddUserFlags(create, user.get());
  commands->SetScope(create, Scope::kAsGiven);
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
      [user](AskedNode& node) { return DeleteUser(node, node.tenant.UserName(user->name)); });
}

}  // namespace

std::vector<users::Right> RightsOf(const RuleOptions& options) {
  std::vector<users::Right> rights;
  for (const std::string& filter : options.publish)
    rights.push_back({auth::kAnyPublish, filter});
  for (const std::string& filter : options.subscribe)
    rights.push_back({auth::kAnySubscribe, filter});
  for (const std::string& filter : options.read)
    rights.push_back({auth::kSubscribe, filter, ""});
  for (const std::string& filter : options.history)
    rights.push_back({auth::kHistory, filter});
  for (const std::string& typed : options.share)
    rights.push_back(RightOfGroup(typed));
  return rights;
}

void NoteSubscribeRights(AskedNode& node, const RuleOptions& options) {
  for (const users::Right& right : RightsOf(options)) {
    const std::string& filter = right.filter;
    if (right.actions == auth::kAnyPublish || right.actions == auth::kHistory) continue;
    if (filter.starts_with("$queue/")) {
      node.Warn(auth::Quoted(filter) +
                " lets no worker into a declared queue; allow the topics of its `from` with "
                "--share NAME/FROM");
    } else if (!right.group && filter.find("%u") == filter.npos &&
               filter.find("%c") == filter.npos) {
      node.err << "skeinmqctl: note: users with this rule can join any shared group on "
               << auth::Quoted(filter)
               << " and take its messages, but no declared queue; --read allows no group, and "
                  "--share allows one group or queue\n";
    }
  }
}

std::optional<ops::UserFields> FieldsOfUser(AskedNode& node, const UserOptions& user) {
  ops::UserFields fields{.superuser = user.superuser, .disabled = user.disabled};
  if (!user.roles.empty() || user.no_roles) fields.roles = user.roles;
  if (user.client_id) fields.client_id.emplace(*user.client_id);
  if (user.certificate) fields.certificate.emplace(*user.certificate);
  if (user.note) fields.note.emplace(*user.note);
  if (user.no_password) fields.password_hashes.emplace();
  if (!AddRules(node, user.rules, &fields)) return std::nullopt;
  return fields;
}

void PrintWithRules(std::vector<TextRow> fields, const std::vector<ops::Rule>& rules,
                    std::ostream& out) {
  std::ranges::sort(fields);
  PrintRows(fields, out);
  // JSON is YAML, so these lines can go back in with --file.
  if (!rules.empty()) out << "\nrules:\n";
  for (const ops::Rule& rule : rules) {
    const nlohmann::json sorted(ops::ToAny(rule).json());
    out << "  - " << sorted.dump(-1, ' ', /*ensure_ascii=*/true) << "\n";
  }
}

std::vector<CLI::Option*> AddRightFlags(CLI::App* command, RuleOptions* rules) {
  return {AddOption(command, "--publish", "FILTER", &rules->publish,
                    "The right to publish there, also retained and as a will; %u is the user name"),
          AddOption(command, "--read", "FILTER", &rules->read,
                    "The right to subscribe there, but in no shared group"),
          AddOption(command, "--share", "GROUP/FILTER", &rules->share,
                    "The right to join $share/GROUP/FILTER, as a queue's workers do")
              ->check(CheckGroupAndFilter),
          AddOption(command, "--history", "FILTER", &rules->history,
                    "The right to read its past from a stream; needed besides --read"),
          AddOption(command, "--subscribe", "FILTER", &rules->subscribe,
                    "The right to subscribe there, also in any shared group")};
}

void AddRuleFlags(CLI::App* command, RuleOptions* rules) {
  auto* const file =
      AddOption(command, "--file", "FILE", &rules->file, "Rules as in acl.yaml; -: standard input");
  file->check(RefuseEmptyValue);
  const std::vector<CLI::Option*> rights = AddRightFlags(command, rules);
  auto* const none = command->add_flag("--no-rules", rules->none, "Remove all rules");
  none->excludes(file);
  for (CLI::Option* const right : rights)
    none->excludes(right);
}

bool FollowsNodeRules(const ops::User& user) {
  return user.roles.empty() && user.rules.empty() && !user.superuser;
}

int ReportChange(AskedNode& node, const ChangeAnswer& answer, const std::string& done) {
  const bool secret = answer.password.has_value();
  if (node.json) node.out << EscapeControlsInJson(answer.http.body);
  if (!node.json && secret) node.out << *answer.password << std::endl;
  for (const std::string& warning : answer.warnings.value_or(ops::Texts()))
    node.Warn(warning);
  const int code = AwaitAllNodes(node, answer.silent_nodes.value_or(ops::Texts()));
  if (code == kExitOk && !node.json)
    (secret ? node.err : node.out)
        << done << (secret ? "; the password is shown only once\n" : "\n");
  return code;
}

int AwaitAllNodes(AskedNode& node, ops::Texts silent) {
  if (silent.empty()) return kExitOk;
  node.err << "skeinmqctl: the change is stored; waiting for the nodes " << CellOf(silent) << "\n";
  for (const auto until = std::chrono::steady_clock::now() + kSilencePatience;
       std::chrono::steady_clock::now() < until;
       std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
    const auto again = node.Try<ops::ChangeUsers>();
    if (again.ok() && again->status == 200) return kExitOk;
    if (!again.ok() || again->status != 202) continue;
    if (const auto done = ops::Decode<ops::UserChangesDone>(again->body); done.ok())
      silent = done->silent_nodes;
  }
  return node.Fail(absl::StrCat("the change is stored, but the nodes ", CellOf(silent),
                                " have not confirmed it and may still go by the old users; see "
                                "`skeinmqctl cluster status`"));
}

int RotatePassword(AskedNode& node, const UserOptions& user) {
  ops::Rotation body{.keep_old = user.keep_old, .finish = user.finish};
  if (!AddPassword(node, user, &body.password)) return node.code;
  const char* const done = user.finish     ? " has only its newest password now"
                           : user.keep_old ? " has a new password, and the old one until --finish"
                                           : " has a new password";
  const std::string name = node.tenant.UserName(user.name);
  const auto rotated = node.Ask<ops::RotatePassword>({{name}, body});
  return rotated ? ReportUser(node, *rotated, name, done) : node.code;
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
  const auto query = std::make_shared<ops::ListUsers::Parameters>();
  const auto limit = std::make_shared<RowLimit>();
  CLI::App* const listing =
      commands->Add(users, "list", "Show users, by name",
                    [query, limit](AskedNode& node) { return ListUsers(node, *query, *limit); });
  AddOption(listing, "--prefix", "TEXT", &query->prefix, "Only names that begin with it");
  AddOption(listing, "--role", "TEXT", &query->role, "Only users with this role");
  commands->SetScope(listing, Scope::kAsGiven);
  limit->AddTo(listing);
  AddSingleUserCommands(users, commands);
  AddRotationCommands(users, commands);
  AddBulkUserCommands(users, commands);
}

}  // namespace skein::ctl
