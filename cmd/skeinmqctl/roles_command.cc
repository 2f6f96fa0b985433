// `skeinmqctl roles`, and the rights that a change takes away; see users_command.h.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/rights.h"
#include "broker/access/users/user_json.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/users_command.h"

namespace skein::ctl {
namespace {

constexpr int kRoleEditAttempts = 30;

struct RoleLine {
  UserOptions role;  // its name, rules and note
  bool dry_run = false;
};

std::string RolePath(const std::string& name) {
  return "/api/v1/roles/" + EscapeSegment(name);
}

// entry: a user or a role. The rules are read even if today's checks refuse them.
absl::Status ReadRulesOf(const users::Json& entry, std::vector<auth::Rule>* rules) {
  users::Role role{"role"};
  const absl::Status read =
      users::ReadRole({{"rules", entry.value("rules", users::Json())}}, {}, &role);
  rules->insert(rules->end(), role.rules.begin(), role.rules.end());
  return read;
}

std::vector<std::string> RightsLostByRole(const users::Json& before, const users::Json& after) {
  std::vector<auth::Rule> earlier;
  std::vector<auth::Rule> later;
  ReadRulesOf(before, &earlier).IgnoreError();
  ReadRulesOf(after, &later).IgnoreError();
  return users::LostRights(earlier, later);
}

// In the order in which the broker asks them. A tenant's token cannot read those of roles.
std::vector<auth::Rule> AllRulesOfUser(const AskedNode& node, const users::Json& user) {
  std::vector<auth::Rule> rules;
  ReadRulesOf(user, &rules).IgnoreError();
  for (const std::string& name : user.value("roles", std::vector<std::string>())) {
    if (const auto role = node.Peek(RolePath(name))) ReadRulesOf(*role, &rules).IgnoreError();
  }
  return rules;
}

std::string UsersOfRole(const users::Json& role) {
  const std::string count = TextOf(role, "users");
  return count + (count == "1" ? " user" : " users");
}

std::string RoleLossText(const users::Json& role, const char* verb,
                         const std::vector<std::string>& lost) {
  return absl::StrCat("role '", TextOf(role, "name"), "', with ", UsersOfRole(role), ", ", verb,
                      lost.empty() ? " nothing" : ":\n  ", absl::StrJoin(lost, "\n  "));
}

// Nothing: the node's `code` is set.
std::optional<users::Json> BodyOfRole(AskedNode& node, const UserOptions& role) {
  std::optional<users::Json> body = BodyOfUser(node, role);
  if (!body || body->contains("rules")) return body;
  node.Fail("give the rules: --file, --publish, --subscribe or --no-rules", kExitUsage);
  return std::nullopt;
}

int AddRole(AskedNode& node, const RoleLine& line) {
  const std::optional<users::Json> body = BodyOfRole(node, line.role);
  if (!body) return node.code;
  const std::string what = "role " + auth::Quoted(line.role.name);
  const auto answer = node.Create(RolePath(line.role.name), JsonText(*body), what);
  return answer ? ReportChange(node, *answer, what + " added") : node.code;
}

int PreviewNewRole(AskedNode& node, const std::string& name) {
  if (const absl::Status valid = users::Check(users::Role{name}); !valid.ok())
    return node.Fail(std::string(valid.message()), kExitUsage);
  // A wrong address is answered with 404, too.
  if (!node.AskJson({"GET", "/api/v1/roles", {{"limit", "1"}}})) return node.code;
  return node.Print(JsonLine({{"users", 0}, {"lost", users::Json::array()}}),
                    "dry run: role " + auth::Quoted(name) + " would be added");
}

int PreviewRole(AskedNode& node, const std::string& name, const users::Json& body) {
  std::vector<auth::Rule> rules;
  if (const absl::Status read = ReadRulesOf(body, &rules); !read.ok())
    return node.Fail(std::string(read.message()), kExitUsage);
  const auto answer = AskServer(node.server, {"GET", RolePath(name)});
  if (!answer.ok()) return node.Fail(answer.status());
  if (answer->status == 404) return PreviewNewRole(node, name);
  if (answer->status != 200) return node.Refuse(*answer);
  const users::Json before = users::Json::parse(answer->body, nullptr, false);
  if (!before.is_object()) return node.NotUnderstood();
  const std::vector<std::string> lost = RightsLostByRole(before, body);
  return node.Print(JsonLine({{"users", before.value("users", users::Json())}, {"lost", lost}}),
                    "dry run: " + RoleLossText(before, "would lose", lost));
}

int SetRole(AskedNode& node, const RoleLine& line) {
  const std::optional<users::Json> body = BodyOfRole(node, line.role);
  if (!body) return node.code;
  const std::string path = RolePath(line.role.name);
  if (line.dry_run) return PreviewRole(node, line.role.name, *body);
  const auto before = node.Peek(path);
  const auto answer = node.AskJson({"PUT", path, {}, JsonText(*body)});
  if (!answer) return node.code;
  if (const auto lost = RightsLostByRole(before.value_or(*answer), *answer); !lost.empty()) {
    node.Warn(RoleLossText(*answer, "has lost", lost) +
              "\n`roles set` replaces all rules; `roles grant` adds a right and keeps the others");
  }
  return ReportChange(node, *answer, "role " + auth::Quoted(line.role.name) + " set");
}

// Returns the body that replaces the role.
absl::StatusOr<users::Json> EditedRole(const users::Json& role, const RuleOptions& rights,
                                       bool grant) {
  std::vector<auth::Rule> rules;
  RETURN_IF_ERROR(ReadRulesOf(role, &rules));
  for (const auto& [actions, filters] : {std::pair(auth::kAnyPublish, &rights.publish),
                                         std::pair(auth::kAnySubscribe, &rights.subscribe)}) {
    for (const std::string& filter : *filters) {
      const users::Right right{actions, auth::WithOurPlaceholders(filter)};
      ASSIGN_OR_RETURN(rules,
                       grant ? users::WithRight(rules, right) : users::WithoutRight(rules, right));
    }
  }
  return users::Json{{"rules", users::RulesJson(rules)}, {"note", RawTextOf(role, "note")}};
}

// Reads the role again if another caller has changed it meanwhile.
int EditRole(AskedNode& node, const UserOptions& role, bool grant) {
  if (role.rules.publish.empty() && role.rules.subscribe.empty())
    return node.Fail("give the rights: --publish or --subscribe", kExitUsage);
  if (grant) NoteSubscribeRights(node, role.rules.subscribe);
  const std::string path = RolePath(role.name);
  const std::string what = "role " + auth::Quoted(role.name);
  for (int attempt = 1;; ++attempt) {
    const auto before = node.AskJson({"GET", path});
    if (!before) return node.code;
    const absl::StatusOr<users::Json> body = EditedRole(*before, role.rules, grant);
    if (!body.ok()) {
      return node.Fail(
          absl::StrCat(what, " is unchanged: ", body.status().message(), "; see `roles show`"),
          kExitRefused);
    }
    const auto answer =
        AskServer(node.server, {"PUT", path, {}, JsonText(*body), TextOf(*before, "revision")});
    if (!answer.ok()) return node.Fail(answer.status());
    if (answer->status == 412 && attempt < kRoleEditAttempts) continue;
    if (answer->status / 100 != 2) return node.Refuse(*answer);
    const users::Json after = users::Json::parse(answer->body, nullptr, false);
    if (!after.is_object()) return node.NotUnderstood();
    return ReportChange(node, after,
                        grant ? what + ": granted to " + UsersOfRole(after)
                              : RoleLossText(after, "has lost", RightsLostByRole(*before, after)));
  }
}

int ShowRole(AskedNode& node, const RoleLine& line) {
  return ShowWithRules(node, RolePath(line.role.name));
}

int DeleteRole(AskedNode& node, const RoleLine& line) {
  const auto answer = node.AskJson({"DELETE", RolePath(line.role.name)});
  if (!answer) return node.code;
  return ReportChange(node, *answer, "role " + auth::Quoted(line.role.name) + " deleted");
}

int ListRoles(AskedNode& node, const ListOptions& list) {
  return ShowList(node, "/api/v1/roles", "roles", list,
                  {{"ROLE", "name"}, {"USERS", "users"}, {"NOTE", "note"}});
}

}  // namespace

void WarnOfUsersLoss(AskedNode& node, const users::Json& before, const users::Json& after) {
  if (TextOf(after, "superuser") == "yes") return;
  std::vector<std::string> lost =
      users::LostRights(AllRulesOfUser(node, before), AllRulesOfUser(node, after));
  const auto kept = after.value("roles", std::vector<std::string>());
  for (const std::string& role : before.value("roles", std::vector<std::string>())) {
    if (std::ranges::count(kept, role) == 0) lost.push_back("the role " + auth::Quoted(role));
  }
  if (TextOf(before, "superuser") == "yes") lost.emplace_back("the rights of a superuser");
  if (FollowsNodeRules(before) && !FollowsNodeRules(after))
    lost.emplace_back("whatever the node's rules allowed it");
  if (!lost.empty())
    node.Warn(absl::StrCat("user '", TextOf(after, "name"), "' has lost:\n  ",
                           absl::StrJoin(lost, "\n  ")));
}

void AddRoleCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const roles = AddGroup(app, "roles", "Access rules that built-in users share");
  const auto list = std::make_shared<ListOptions>();
  CLI::App* const listing =
      commands->Add(roles, "list", "Show roles, and how many users have each",
                    [list](AskedNode& node) { return ListRoles(node, *list); });
  list->AddQuery(listing, "--prefix", "prefix", "TEXT", "Only names that begin with it");
  list->AddRows(listing);
  const auto line = std::make_shared<RoleLine>();
  const auto add = [&](const char* name, const char* help, auto run) {
    CLI::App* const sub =
        commands->Add(roles, name, help, [line, run](AskedNode& node) { return run(node, *line); });
    sub->add_option("ROLE", line->role.name, "Its name")->required();
    return sub;
  };
  add("show", "Show a role's rules", ShowRole);
  CLI::App* const create = add("add", "Add a role", AddRole);
  CLI::App* const set =
      add("set", "Add a role, or replace all its rules; connected clients follow", SetRole);
  for (CLI::App* const command : {create, set}) {
    AddRuleFlags(command, &line->role.rules);
    command->add_option("--note", line->role.note, "For people");
  }
  set->add_flag("--dry-run", line->dry_run, "Show what the role would lose, and change nothing");
  for (const bool grant : {true, false}) {
    CLI::App* const command = add(grant ? "grant" : "revoke",
                                  grant ? "Add rights to a role, and keep its others"
                                        : "Take rights from a role, and keep its others",
                                  [grant](AskedNode& node, const RoleLine& given) {
                                    return EditRole(node, given.role, grant);
                                  });
    AddOption(command, "--publish", "FILTER", &line->role.rules.publish,
              "To publish there, also retained and as a will; repeatable");
    AddOption(command, "--subscribe", "FILTER", &line->role.rules.subscribe,
              "To subscribe there, also in any shared group; repeatable");
  }
  add("delete", "Remove a role that no user has", DeleteRole);
}

}  // namespace skein::ctl
