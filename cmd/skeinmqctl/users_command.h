// `skeinmqctl users` and `skeinmqctl roles`: one built-in user or role at a time.
//
// Purpose: one function a command, over the admin API. A change returns when all nodes have applied
// it. Thread: called once, at start. Errors: one line on `err`; kExitRefused when the node says no.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/access/users/rights.h"
#include "broker/admin/operations/users.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {

// Rules from a file, followed by those of the flags for rights.
struct RuleOptions {
  std::string file;  // "-": standard input
  std::vector<std::string> publish;
  std::vector<std::string> subscribe;
  std::vector<std::string> read;
  std::vector<std::string> share;  // "GROUP/FILTER"
  std::vector<std::string> history;
  bool none = false;
};

struct UserOptions {
  std::string name;
  std::vector<std::string> roles;
  bool no_roles = false;
  RuleOptions rules;
  std::optional<std::string> client_id;
  std::optional<std::string> certificate;
  std::optional<std::string> note;
  std::optional<bool> superuser;
  std::optional<bool> disabled;
  bool password_stdin = false;
  bool no_password = false;
  bool keep_old = false;
  bool finish = false;
};

// What users and roles share.
void AddRuleFlags(CLI::App* command, RuleOptions* rules);
// --publish, --read, --share and --subscribe, and what they name.
std::vector<CLI::Option*> AddRightFlags(CLI::App* command, RuleOptions* rules);
std::vector<users::Right> RightsOf(const RuleOptions& options);
// The fields that the options give. Nothing: the node's `code` is set.
std::optional<ops::UserFields> FieldsOfUser(AskedNode& node, const UserOptions& user);
// Says where a right to subscribe allows more, or less, than it seems to.
void NoteSubscribeRights(AskedNode& node, const RuleOptions& options);
// The rules are appended even if today's checks refuse them.
absl::Status AppendRules(const ops::Any& given, std::vector<auth::Rule>* rules);
void PrintWithRules(std::vector<TextRow> fields, const std::vector<ops::Rule>& rules,
                    std::ostream& out);

// What the answer to a change of a user, a role or a tenant has to tell.
struct ChangeAnswer {
  const HttpAnswer& http;
  std::optional<ops::Texts> silent_nodes;
  std::optional<ops::Texts> warnings = {};
  std::optional<std::string> password = {};
};
// Prints the answer to a change, and waits for all nodes. A generated password is all that goes to
// `out`, so that a script can take it.
int ReportChange(AskedNode& node, const ChangeAnswer& answer, const std::string& done);

bool FollowsNodeRules(const ops::User& user);
void WarnOfUsersLoss(AskedNode& node, const ops::User& before, const ops::User& after);

// The commands of `users` that change many users at a time.
void AddRotationCommands(CLI::App* users, NodeCommands* commands);
void AddBulkUserCommands(CLI::App* users, NodeCommands* commands);

// The check for an option that restricts a user. An unset shell variable must not remove it.
std::string RefuseEmptyValue(const std::string& value);

CLI::Option* AddPasswordFlag(CLI::App* command, UserOptions* user);
int RotatePassword(AskedNode& node, const UserOptions& user);

// Returns false also if the node does not tell, as to a token that cannot read tenants.
bool LacksTenant(const AskedNode& node, const std::string& name);
// Creates the tenant if it does not exist. False: the node's `code` is set.
bool ProvideTenant(AskedNode& node, const std::string& name);

// Waits until the silent nodes of a change's answer have applied the change. Returns the exit code.
int AwaitAllNodes(AskedNode& node, ops::Texts silent);

}  // namespace skein::ctl
