// `skeinmqctl users rotate --role` and `users rotations`.
//
// Purpose: changes the passwords of a fleet without locking a device out. Thread: called once, at
// start. Errors: lines on `err`; kExitRefused when the node says no.
#include <CLI/CLI.hpp>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <memory>
#include <ostream>
#include <set>

#include "absl/strings/str_cat.h"
#include "broker/access/users/import/csv.h"
#include "broker/admin/operations/users_bulk.h"
#include "broker/base/write_file.h"
#include "cmd/skeinmqctl/terminal_text.h"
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

// This and PendingRotations are printed with --json.
struct RotationTotals {
  SKEIN_LOCAL_STRUCT(RotationTotals, kAnswer);
  SKEIN_FIELD(uint64_t, changed);
  SKEIN_FIELD(uint64_t, skipped);
  size_t formulas = 0;
};

struct PendingRotations {
  SKEIN_LOCAL_STRUCT(PendingRotations, kAnswer);
  SKEIN_FIELD(ops::Map<uint64_t>, counts);
  SKEIN_FIELD(std::vector<ops::OpenRotation>, users);
  SKEIN_FIELD(ops::Texts, silent_nodes);
};

// Changes the role's users page by page, and waits for all nodes. New passwords go to `secrets`
// before the next page is asked for. Returns the exit code.
int RotatePages(AskedNode& node, const RotationOptions& options, std::ostream& secrets,
                RotationTotals* totals) {
  ops::RoleRotation body{.role = options.role,
                         .action = options.action,
                         .force = options.force,
                         .prefix = ops::OrNull(node.tenant.UserPrefix())};
  for (;;) {
    const auto page = node.Ask<ops::ChangeRotations>({.body = body});
    if (!page) return node.code;
    for (const ops::GeneratedPassword& row : page->passwords) {
      secrets << users::CsvCell(row.name) << "," << row.password << "\n";
      if (users::MayBeFormula(row.name)) ++totals->formulas;
    }
    if (!secrets.flush()) return node.Fail("the passwords cannot be written");
    totals->changed += page->changed;
    totals->skipped += page->skipped;
    if (!page->next) return AwaitAllNodes(node, page->silent_nodes);
    body.cursor = page->next;
  }
}

int StartRoleRotation(AskedNode& node, const RotationOptions& options) {
  // A wrong role must not leave an empty file behind.
  if (!node.Ask<ops::ListRotations>({{{.limit = 1}, /*prefix=*/"", options.role}}))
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
  if (options.action == ops::kStartRotation) return StartRoleRotation(node, options);
  RotationTotals totals;
  const int code = RotatePages(node, options, node.out, &totals);
  if (code != kExitOk && totals.changed == 0) return code;
  const char* const kept = options.action == ops::kFinishRotation ? "new" : "old";
  node.Print(ops::Encode(totals),
             absl::StrCat(totals.changed, " users have only their ", kept, " password now"));
  if (code != kExitOk || totals.skipped == 0) return code;
  return node.Fail(absl::StrCat(
      totals.skipped, " users keep both passwords, since they are not known to use only the ", kept,
      " one; see `users rotations`, or add --force"));
}

// Counts the open rotations, and lists the users that are not known to use their new password.
int ListRotations(AskedNode& node, const RotationOptions& options) {
  using Row = ops::OpenRotation;
  PendingRotations pending;
  for (const std::string_view uses : ops::kPasswordsInUse)
    pending.counts.emplace(uses, 0);
  std::set<std::string> silent;
  ops::ListRotations::Parameters query{{}, node.tenant.UserPrefix(), options.role};
  do {
    const auto page = node.Ask<ops::ListRotations>({query});
    if (!page) return node.code;
    for (const Row& row : page->users) {
      ++pending.counts[row.uses];
      if (row.uses != ops::kUsesNewPassword) pending.users.push_back(row);
    }
    silent.insert(page->silent_nodes.begin(), page->silent_nodes.end());
    query.cursor = page->next.value_or("");
  } while (!query.cursor.empty());
  pending.silent_nodes.assign(silent.begin(), silent.end());
  if (node.json) return node.Print(EscapeControlsInJson(ops::Encode(pending)), {});
  if (!pending.users.empty()) {
    PrintTable(pending.users,
               {{"USER", &Row::name},
                {"USES", &Row::uses},
                {"OLD-SESSIONS", &Row::old_sessions},
                {"OLD-CLIENT", &Row::old_client_id},
                {"OLD-LOGIN", &Row::old_login_at}},
               node.out);
  }
  node.out << "password in use: " << pending.counts[ops::kUsesNewPassword] << " new, "
           << pending.counts[ops::kUsesOldPassword] << " old, "
           << pending.counts[ops::kUsesUnknownPassword] << " unknown\n";
  for (const std::string& name : silent)
    node.err << "skeinmqctl: node " << std::quoted(name)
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
    if (user->keep_old) many->action = ops::kStartRotation;
    if (user->finish) many->action = ops::kFinishRotation;
    if (many->action.empty())
      return node.Fail("--role needs --keep-old, --finish or --cancel", kExitUsage);
    return RotateRole(node, *many);
  };
  CLI::App* const rotate = commands->Add(
      users, "rotate", "Give a user, or each user of a role, a new password, and print it", run);
  commands->SetScope(rotate, Scope::kUsers);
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
          "--cancel", [many] { many->action = ops::kCancelRotation; },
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
  CLI::App* const open =
      commands->Add(users, "rotations", "Show who has two passwords and may still use the old one",
                    [many](AskedNode& node) { return ListRotations(node, *many); });
  commands->SetScope(open, Scope::kUsers)
      ->add_option("--role", many->role, "Only users with this role");
}

}  // namespace skein::ctl
