// `skeinmqctl roles`, and the rights that a change takes away; see users_command.h.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/rights.h"
#include "broker/admin/users/user_values.h"
#include "broker/base/status.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/users_command.h"

namespace skein::ctl {
namespace {

constexpr int kRoleEditAttempts = 30;

struct RoleLine {
  UserOptions role;  // its name, rules and note
  bool dry_run = false;
};

// What a dry run prints with --json.
struct RolePreview {
  SKEIN_LOCAL_STRUCT(RolePreview, kAnswer);
  SKEIN_FIELD(uint64_t, users);
  SKEIN_FIELD(ops::Texts, lost);
};

ops::Texts RightsLostByRole(const ops::UserRole& before, const ops::Any& new_rules) {
  std::vector<auth::Rule> earlier;
  std::vector<auth::Rule> later;
  AppendRules(ops::ToAny(before.rules), &earlier).IgnoreError();
  AppendRules(new_rules, &later).IgnoreError();
  return users::LostRights(earlier, later);
}

// In the order in which the broker asks them. A tenant's token cannot read those of roles.
std::vector<auth::Rule> AllRulesOfUser(const AskedNode& node, const ops::User& user) {
  std::vector<auth::Rule> rules;
  AppendRules(ops::ToAny(user.rules), &rules).IgnoreError();
  for (const std::string& name : user.roles) {
    if (const auto role = node.Peek<ops::GetRole>({{name}}))
      AppendRules(ops::ToAny(role->rules), &rules).IgnoreError();
  }
  return rules;
}

std::string UsersOfRole(const ops::UserRole& role) {
  return absl::StrCat(role.users, role.users == 1 ? " user" : " users");
}

std::string RoleLossText(const ops::UserRole& role, const char* verb, const ops::Texts& lost) {
  return absl::StrCat("role '", CellOf(role.name), "', with ", UsersOfRole(role), ", ", verb,
                      lost.empty() ? " nothing" : ":\n  ", absl::StrJoin(lost, "\n  "));
}

// Nothing: the node's `code` is set.
std::optional<ops::RoleFields> FieldsOfRole(AskedNode& node, const UserOptions& role) {
  const std::optional<ops::UserFields> given = FieldsOfUser(node, role);
  if (given && given->rules)
    return ops::RoleFields{.rules = *given->rules, .note = ops::OrNull(role.note.value_or(""))};
  if (given)
    node.Fail("give the rules: --file, --publish, --read, --share or --no-rules", kExitUsage);
  return std::nullopt;
}

int AddRole(AskedNode& node, const RoleLine& line) {
  const std::optional<ops::RoleFields> body = FieldsOfRole(node, line.role);
  if (!body) return node.code;
  const ops::OfEntry entry{line.role.name};
  const std::string what = "role " + auth::Quoted(entry.name);
  if (node.Peek<ops::GetRole>({entry}))
    return node.Fail("the " + what + " exists already", kExitRefused);
  const auto added = node.Ask<ops::PutRole>({{entry}, *body, /*if_match=*/"0"});
  return added ? ReportChange(node, {added->http, added->silent_nodes}, what + " added")
               : node.code;
}

int PreviewNewRole(AskedNode& node, const std::string& name) {
  if (const absl::Status valid = users::Check(users::Role{name}); !valid.ok())
    return node.Fail(std::string(valid.message()), kExitUsage);
  // A wrong address is answered with 404, too.
  if (!node.Ask<ops::ListRoles>({{{.limit = 1}}})) return node.code;
  return node.Print(ops::Encode(RolePreview()),
                    "dry run: role " + auth::Quoted(name) + " would be added");
}

int PreviewRole(AskedNode& node, const std::string& name, const ops::Any& new_rules) {
  std::vector<auth::Rule> rules;
  if (const absl::Status read = AppendRules(new_rules, &rules); !read.ok())
    return node.Fail(std::string(read.message()), kExitUsage);
  const auto answer = node.Try<ops::GetRole>({{name}});
  if (!answer.ok()) return node.Fail(answer.status());
  if (answer->status == 404) return PreviewNewRole(node, name);
  if (answer->status != 200) return node.Refuse(*answer);
  const auto before = ops::Decode<ops::UserRole>(answer->body);
  if (!before.ok()) return node.NotUnderstood(before.status());
  const RolePreview preview{before->users, RightsLostByRole(*before, new_rules)};
  return node.Print(EscapeControlsInJson(ops::Encode(preview)),
                    "dry run: " + RoleLossText(*before, "would lose", preview.lost));
}

int SetRole(AskedNode& node, const RoleLine& line) {
  const std::optional<ops::RoleFields> body = FieldsOfRole(node, line.role);
  if (!body) return node.code;
  const ops::OfEntry entry{line.role.name};
  if (line.dry_run) return PreviewRole(node, entry.name, body->rules);
  const auto before = node.Peek<ops::GetRole>({entry});
  const auto after = node.Ask<ops::PutRole>({{entry}, *body});
  if (!after) return node.code;
  const ops::Texts lost = RightsLostByRole(before.value_or(*after), ops::ToAny(after->rules));
  if (!lost.empty()) {
    node.Warn(RoleLossText(*after, "has lost", lost) +
              "\n`roles set` replaces all rules; `roles grant` adds a right and keeps the others");
  }
  return ReportChange(node, {after->http, after->silent_nodes},
                      "role " + auth::Quoted(entry.name) + " set");
}

// Returns the body that replaces the role.
absl::StatusOr<ops::RoleFields> EditedRole(const ops::UserRole& role, const RuleOptions& rights,
                                           bool grant) {
  std::vector<auth::Rule> rules;
  RETURN_IF_ERROR(AppendRules(ops::ToAny(role.rules), &rules));
  for (users::Right& right : RightsOf(rights)) {
    right.filter = auth::WithOurPlaceholders(right.filter);
    ASSIGN_OR_RETURN(rules,
                     grant ? users::WithRight(rules, right) : users::WithoutRight(rules, right));
  }
  return ops::RoleFields{.rules = ops::ToAny(admin::DeclaredRules(rules)), .note = role.note};
}

// Reads the role again if another caller has changed it meanwhile.
int EditRole(AskedNode& node, const UserOptions& role, bool grant) {
  if (RightsOf(role.rules).empty())
    return node.Fail("give the rights: --publish, --read or --share", kExitUsage);
  if (grant) NoteSubscribeRights(node, role.rules);
  const std::string what = "role " + auth::Quoted(role.name);
  for (int attempt = 1;; ++attempt) {
    const auto before = node.Ask<ops::GetRole>({{role.name}});
    if (!before) return node.code;
    const absl::StatusOr<ops::RoleFields> body = EditedRole(*before, role.rules, grant);
    if (!body.ok()) {
      return node.Fail(
          absl::StrCat(what, " is unchanged: ", body.status().message(), "; see `roles show`"),
          kExitRefused);
    }
    const auto answer =
        node.Try<ops::PutRole>({{{role.name}}, *body, absl::StrCat(before->revision)});
    if (!answer.ok()) return node.Fail(answer.status());
    if (answer->status == 412 && attempt < kRoleEditAttempts) continue;
    if (answer->status / 100 != 2) return node.Refuse(*answer);
    const auto after = ops::Decode<ops::UserRole>(answer->body);
    if (!after.ok()) return node.NotUnderstood(after.status());
    return ReportChange(node, {*answer, after->silent_nodes},
                        grant ? what + ": granted to " + UsersOfRole(*after)
                              : RoleLossText(*after, "has lost",
                                             RightsLostByRole(*before, ops::ToAny(after->rules))));
  }
}

int ShowRole(AskedNode& node, const RoleLine& line) {
  return node.Show<ops::GetRole>({{line.role.name}}, [&node](const ops::UserRole& role) {
    PrintWithRules(FieldRows(ops::ToAny(role)), role.rules, node.out);
  });
}

int DeleteRole(AskedNode& node, const RoleLine& line) {
  const auto deleted = node.Ask<ops::DeleteRole>({{line.role.name}});
  if (!deleted) return node.code;
  return ReportChange(node, {deleted->http, deleted->silent_nodes},
                      "role " + auth::Quoted(line.role.name) + " deleted");
}

int ListRoles(AskedNode& node, const ops::ListRoles::Parameters& query, RowLimit limit) {
  using Row = ops::UserRole;
  return ShowPages<ops::ListRoles>(
      node, query, &ops::Roles::roles, limit,
      {{"ROLE", &Row::name}, {"USERS", &Row::users}, {"NOTE", &Row::note}});
}

}  // namespace

absl::Status AppendRules(const ops::Any& given, std::vector<auth::Rule>* rules) {
  users::Role role{"role"};
  const absl::Status read = admin::ApplyFields({.rules = given}, &role);
  rules->insert(rules->end(), role.rules.begin(), role.rules.end());
  return read;
}

void WarnOfUsersLoss(AskedNode& node, const ops::User& before, const ops::User& after) {
  if (after.superuser) return;
  std::vector<std::string> lost =
      users::LostRights(AllRulesOfUser(node, before), AllRulesOfUser(node, after));
  for (const std::string& role : before.roles) {
    if (std::ranges::count(after.roles, role) == 0)
      lost.push_back("the role " + auth::Quoted(role));
  }
  if (before.superuser) lost.emplace_back("the rights of a superuser");
  if (FollowsNodeRules(before) && !FollowsNodeRules(after))
    lost.emplace_back("whatever the node's rules allowed it");
  if (!lost.empty())
    node.Warn(
        absl::StrCat("user '", CellOf(after.name), "' has lost:\n  ", absl::StrJoin(lost, "\n  ")));
}

void AddRoleCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const roles = AddGroup(app, "roles", "Access rules that built-in users share");
  const auto query = std::make_shared<ops::ListRoles::Parameters>();
  const auto limit = std::make_shared<RowLimit>();
  CLI::App* const listing =
      commands->Add(roles, "list", "Show roles, and how many users have each",
                    [query, limit](AskedNode& node) { return ListRoles(node, *query, *limit); });
  AddOption(listing, "--prefix", "TEXT", &query->prefix, "Only names that begin with it");
  limit->AddTo(listing);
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
    AddRightFlags(command, &line->role.rules);
  }
  add("delete", "Remove a role that no user has", DeleteRole);
}

}  // namespace skein::ctl
