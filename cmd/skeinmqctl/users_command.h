// `skeinmqctl users` and `skeinmqctl roles`: one built-in user or role at a time.
//
// Purpose: one function a command, over the admin API. A change returns when all nodes have applied
// it. Thread: called once, at start. Errors: one line on `err`; kExitRefused when the node says no.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {

// Rules from a file, followed by those of --publish and --subscribe.
struct RuleOptions {
  std::string file;  // "-": standard input
  std::vector<std::string> publish;
  std::vector<std::string> subscribe;
  bool none = false;
};

struct UserOptions {
  std::string name;
  std::vector<std::string> roles;
  bool no_roles = false;
  RuleOptions rules;
  std::optional<std::string> client_id;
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
// The fields that the options give. Nothing: the node's `code` is set.
std::optional<nlohmann::ordered_json> BodyOfUser(AskedNode& node, const UserOptions& user);
// Says where --subscribe allows more, or less, than it seems to.
void NoteSubscribeRights(AskedNode& node, const std::vector<std::string>& filters);
int ShowWithRules(AskedNode& node, const std::string& path);
// Prints the answer to a change, and waits for all nodes. A generated password is all that goes to
// `out`, so that a script can take it.
int ReportChange(AskedNode& node, const nlohmann::ordered_json& answer, const std::string& done);

// These take users as the API shows them.
bool FollowsNodeRules(const nlohmann::ordered_json& user);
void WarnOfUsersLoss(AskedNode& node, const nlohmann::ordered_json& before,
                     const nlohmann::ordered_json& after);

// The commands of `users` that change many users at a time.
void AddRotationCommands(CLI::App* users, NodeCommands* commands);
void AddBulkUserCommands(CLI::App* users, NodeCommands* commands);

// The check for an option that restricts a user. An unset shell variable must not remove it.
std::string RefuseEmptyValue(const std::string& value);

CLI::Option* AddPasswordFlag(CLI::App* command, UserOptions* user);
int RotatePassword(AskedNode& node, const UserOptions& user);

std::string TenantPath(const std::string& name);
// Returns false also if the node does not tell, as to a token that cannot read tenants.
bool LacksTenant(const AskedNode& node, const std::string& name);
// Creates the tenant if it does not exist. False: the node's `code` is set.
bool ProvideTenant(AskedNode& node, const std::string& name);

// If the answer to a change names silent nodes, waits until they have applied the change. Returns
// the exit code.
int AwaitAllNodes(AskedNode& node, const nlohmann::ordered_json& answer);

}  // namespace skein::ctl
