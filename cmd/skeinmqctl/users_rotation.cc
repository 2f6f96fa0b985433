// `skeinmqctl users rotate --role` and `users rotations`.
//
// Purpose: changes the passwords of a fleet without locking a device out. Thread: called once, at
// start. Errors: lines on `err`; kExitRefused when the node says no.
#include <CLI/CLI.hpp>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <set>

#include "absl/strings/str_cat.h"
#include "broker/access/users/import/csv.h"
#include "broker/base/json_text.h"
#include "broker/base/write_file.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/user_lists.h"
#include "cmd/skeinmqctl/users_command.h"

namespace skein::ctl {
namespace {

struct RotationOptions {
  std::string role;    // for ListRotations(), empty means all users
  std::string action;  // start, finish or cancel
  bool force = false;
  std::string output;  // a new file for the passwords; empty: standard output
};

using RotationJson = nlohmann::ordered_json;

constexpr char kRotationsRoute[] = "/api/v1/user-rotations";

struct RotationTotals {
  uint64_t changed = 0;
  uint64_t skipped = 0;
  size_t formulas = 0;
};

// Changes the role's users page by page, and waits for all nodes. New passwords go to `secrets`
// before the next page is asked for. Returns the exit code.
int RotatePages(AskedNode& node, const RotationOptions& options, std::ostream& secrets,
                RotationTotals* totals) {
  RotationJson body = {
      {"role", options.role}, {"action", options.action}, {"force", options.force}};
  if (node.tenant) body["prefix"] = node.tenant.UserPrefix();
  for (;;) {
    auto page = node.AskJson({"POST", kRotationsRoute, {}, JsonText(body)});
    if (!page) return node.code;
    for (const RotationJson& row : (*page)["passwords"]) {
      const std::string name = row.value("name", "");
      secrets << users::CsvCell(name) << "," << row.value("password", "") << "\n";
      if (users::MayBeFormula(name)) ++totals->formulas;
    }
    if (!secrets.flush()) return node.Fail("the passwords cannot be written");
    totals->changed += page->value("changed", uint64_t{0});
    totals->skipped += page->value("skipped", uint64_t{0});
    if (!(*page)["next"].is_string()) return AwaitAllNodes(node, *page);
    body["cursor"] = (*page)["next"];
  }
}

int StartRoleRotation(AskedNode& node, const RotationOptions& options) {
  // A wrong role or an older node must not leave an empty file behind.
  if (!node.Ask({"GET", kRotationsRoute, {{"role", options.role}, {"limit", "1"}}}))
    return node.code;
  std::ofstream file;
  if (!options.output.empty()) {
    if (std::error_code error; std::filesystem::exists(options.output, error))
      return node.Fail(options.output + ": it exists, and may hold other passwords");
    if (const absl::Status made = EditFile(options.output, 0600, ""); !made.ok())
      return node.Fail(std::string(made.message()));
    file.open(options.output);
  }
  std::ostream& secrets = options.output.empty() ? node.out : file;
  if (!(secrets << "name,password\n" << std::flush))
    return node.Fail("the passwords cannot be written");
  RotationTotals totals;
  const int code = RotatePages(node, options, secrets, &totals);
  node.err << totals.changed << " users have a new password, and the old one until --finish\n";
  NoteFormulas(totals.formulas, node.err);
  if (totals.skipped > 0)
    node.err << "skeinmqctl: note: " << totals.skipped
             << " users were skipped, since they have no password or two already\n";
  if (code != kExitOk)
    node.err << "skeinmqctl: the old passwords still work; --cancel --force revokes all new ones\n";
  return code;
}

// Finishing or cancelling returns kExitProblem while rotations of the role stay open.
int RotateRole(AskedNode& node, const RotationOptions& options) {
  if (options.action == "start") return StartRoleRotation(node, options);
  RotationTotals totals;
  const int code = RotatePages(node, options, node.out, &totals);
  if (code != kExitOk && totals.changed == 0) return code;
  const char* const kept = options.action == "finish" ? "new" : "old";
  node.Print(JsonLine({{"changed", totals.changed}, {"skipped", totals.skipped}}),
             absl::StrCat(totals.changed, " users have only their ", kept, " password now"));
  if (code != kExitOk || totals.skipped == 0) return code;
  return node.Fail(absl::StrCat(
      totals.skipped, " users keep both passwords, since they are not known to use only the ", kept,
      " one; see `users rotations`, or add --force"));
}

// Counts the open rotations, and lists the users that are not known to use their new password.
int ListRotations(AskedNode& node, const RotationOptions& options) {
  std::map<std::string, uint64_t> counts = {{"new", 0}, {"old", 0}, {"unknown", 0}};
  RotationJson pending = RotationJson::array();
  std::set<RotationJson> silent;
  for (RotationJson next = ""; next.is_string();) {
    auto page = node.AskJson({"GET",
                              kRotationsRoute,
                              {{"role", options.role},
                               {"prefix", node.tenant.UserPrefix()},
                               {"cursor", next.get<std::string>()}}});
    if (!page) return node.code;
    for (const RotationJson& row : (*page)["users"]) {
      const std::string uses = row.value("uses", "unknown");
      ++counts[uses];
      if (uses != "new") pending.push_back(row);
    }
    for (const RotationJson& name : (*page)["silent_nodes"])
      silent.insert(name);
    next = (*page)["next"];
  }
  if (node.json) {
    node.out << JsonLine({{"counts", counts}, {"users", pending}, {"silent_nodes", silent}});
    return kExitOk;
  }
  if (!pending.empty()) {
    PrintTable({{"USER", "name"},
                {"USES", "uses"},
                {"OLD-SESSIONS", "old_sessions"},
                {"OLD-CLIENT", "old_client_id"},
                {"OLD-LOGIN", "old_login_at"}},
               nlohmann::json(pending), node.out);
  }
  node.out << "password in use: " << counts["new"] << " new, " << counts["old"] << " old, "
           << counts["unknown"] << " unknown\n";
  for (const RotationJson& name : silent)
    node.err << "skeinmqctl: node " << JsonText(name)
             << " does not answer, and its clients may use old passwords\n";
  return kExitOk;
}

}  // namespace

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
  AddOption(rotate, "--output", "FILE", &many->output, "Write names and passwords to this new file")
      ->needs(role, keep);
  commands
      ->Add(users, "rotations", "Show who has two passwords and may still use the old one",
            [many](AskedNode& node) { return ListRotations(node, *many); })
      ->add_option("--role", many->role, "Only users with this role");
}

}  // namespace skein::ctl
