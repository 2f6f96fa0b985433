// `skeinmqctl users import`, `generate` and `export`.
//
// Purpose: many built-in users at once. A file is judged whole before anything is written; then it
// goes to the node in batches, and a run that broke off can be repeated with --merge. Thread:
// called once, at start. Errors: lines on `err`; kExitRefused when the node says no.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>
#include <fstream>
#include <memory>
#include <optional>
#include <ostream>
#include <string_view>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/import/preview.h"
#include "broker/admin/operations/tenants.h"
#include "broker/admin/users/user_values.h"
#include "broker/base/write_file.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/password_prompt.h"
#include "cmd/skeinmqctl/user_lists.h"
#include "cmd/skeinmqctl/users_command.h"

namespace skein::ctl {
namespace {

std::string CommonPrefix(std::string_view a, std::string_view b) {
  return {a.begin(), std::ranges::mismatch(a, b).in1};
}

bool IsForbidden(const absl::StatusOr<HttpAnswer>& answer) {
  return answer.ok() && answer->status == 403;
}

// Asks a node for the facts of users::Preview. A method that returns false has set its `code`.
class Previewer {
 public:
  Previewer(AskedNode& node, const users::Import& import) : node_(node), import_(import) {}

  std::optional<users::Preview> Run() {
    const auto first = node_.Ask<ops::ListUsers>({{{.limit = 1}}});
    if (!first) return std::nullopt;
    preview_.total = first->total;
    preview_.open_without_role = first->open_without_role.value_or(false);
    preview_.has_tenants = first->has_tenants.value_or(false);
    if (!FindRoles() || !FindTenants() || !FindExisting()) return std::nullopt;
    if (const auto& room = first->room) {
      if (!FindTies()) return std::nullopt;
      preview_.room = {room->users, room->roles, room->bytes};
    }
    return std::move(preview_);
  }

 private:
  // Calls visit(row) for each row of a list, without keeping its pages.
  template <class Op>
  bool ForEachRow(const typename Op::Parameters& query, auto list, auto visit) {
    const auto keep = [&visit](const auto& row) { return visit(row), false; };
    return AskPages<Op>(node_, query, list, {.all = true}, keep).has_value();
  }

  bool FindRoles() {
    // A tenant's token cannot read roles. The node refuses a missing one when it is written.
    if (node_.tenant && IsForbidden(node_.Try<ops::ListRoles>())) {
      for (const auto& [name, line] : import_.named_roles()) {
        if (!import_.roles().contains(name)) preview_.roles[name] = {};
      }
      return true;
    }
    return ForEachRow<ops::ListRoles>({}, &ops::Roles::roles, [&](const ops::UserRole& role) {
      const auto own = import_.roles().find(role.name);
      const bool differs =
          own != import_.roles().end() &&
          ops::Encode(role.rules) != ops::Encode(admin::DeclaredRules(own->second.rules));
      preview_.roles[role.name] = {role.users, differs};
    });
  }

  bool FindTenants() {
    if (!preview_.has_tenants && import_.named_tenants().empty()) return true;
    // A token with `users: true` alone may neither list nor create tenants.
    if (IsForbidden(node_.Try<ops::ListTenants>({{{.limit = 1}}}))) return true;
    preview_.creates_tenants = true;
    preview_.tenants.emplace();
    return ForEachRow<ops::ListTenants>({}, &ops::Tenants::tenants, [&](const ops::Tenant& tenant) {
      (*preview_.tenants)[tenant.name] = {tenant.state == ops::TenantState::kDeleting};
    });
  }

  bool FindExisting() {
    const std::vector<users::ImportedUser>& all = import_.users();
    if (all.empty()) return true;
    const ops::ListUsers::Parameters query{{}, CommonPrefix(all.front().name, all.back().name)};
    return ForEachRow<ops::ListUsers>(query, &ops::Users::users, [&](const ops::User& user) {
      if (import_.Find(user.name) != nullptr) preview_.existing.push_back(user.name);
    });
  }

  bool FindTies() {
    ops::ListUsers::Parameters query;
    std::optional<std::string>& prefix = query.client_id_prefix;
    for (const users::ImportedUser& user : import_.users()) {
      const std::string_view id = users::TiedIdOf(user.value);
      if (!id.empty()) prefix = prefix ? CommonPrefix(*prefix, id) : std::string(id);
    }
    if (!prefix.has_value()) return true;
    return ForEachRow<ops::ListUsers>(query, &ops::Users::users, [&](const ops::User& holder) {
      preview_.tied_users[holder.client_id.value_or("")] = holder.name;
    });
  }

  AskedNode& node_;
  const users::Import& import_;
  users::Preview preview_;
};

// Prints what users::CheckImport() says. Returns nullopt if the list is refused.
std::optional<users::Preview> PreviewImport(AskedNode& node, bool overwrite,
                                            users::Import* import) {
  std::optional<users::Preview> preview = Previewer(node, *import).Run();
  if (!preview.has_value()) return std::nullopt;
  const Remarks remarks = users::CheckImport(*preview, overwrite, import);
  if (!ReportErrors(*import, node.err)) {
    node.code = kExitProblem;
    return std::nullopt;
  }
  for (const std::string& warning : remarks.warnings)
    node.err << "skeinmqctl: warning: " << warning << "\n";
  for (const std::string& note : remarks.notes)
    node.err << "skeinmqctl: note: " << note << "\n";
  return preview;
}

struct BulkOptions {
  UserList list;
  bool dry_run = false;
  bool merge = false;      // the cluster may have users; those stay as they are
  bool overwrite = false;  // like `merge`, but the file's users replace existing ones
  std::string try_user;    // the user whose password, from standard input, is checked first
};

// These two are printed with --json.
struct ImportPlan {
  SKEIN_LOCAL_STRUCT(ImportPlan, kAnswer);
  SKEIN_FIELD(uint64_t, users);
  SKEIN_FIELD(uint64_t, existing);
  SKEIN_FIELD(uint64_t, roles);
};
struct ImportTotals {
  SKEIN_LOCAL_STRUCT(ImportTotals, kAnswer);
  SKEIN_FIELD(uint64_t, added);
  SKEIN_FIELD(uint64_t, kept);
  SKEIN_FIELD(uint64_t, replaced);
};

struct ExportedRoleLine : ops::ExportedRole {
  SKEIN_LOCAL_STRUCT(ExportedRoleLine, kAnswer);
  SKEIN_FIELD_OR(std::string, type, "role");
  SKEIN_INHERIT(ops::ExportedRole);
};

bool TryPassword(AskedNode& node, const users::Import& import, const std::string& name) {
  const absl::StatusOr<std::string> password =
      import.Find(name) == nullptr ? std::string() : AskPassword(node.err);
  if (!password.ok()) {
    node.Fail(std::string(password.status().message()));
    return node.Fail("--try needs the password on standard input"), false;
  }
  const absl::StatusOr<std::string> login = import.TryLogin(name, *password);
  if (login.ok()) {
    node.err << "skeinmqctl: " << *login << "\n";
  } else {
    node.Fail(absl::StrCat("--try: ", login.status().message(), "; nothing was written"));
  }
  return login.ok();
}

// An imported hash stays as slow as it was. One of each kind is timed.
void PrintLoginCost(const users::Import& import, std::ostream& err) {
  std::array<std::optional<double>, auth::PasswordHash::kKinds> seconds_of_kind;
  const size_t step = import.users().size() / 10'000 + 1;
  double seconds = 0;
  for (size_t i = 0; i < import.users().size(); i += step) {
    const std::optional<users::User> user = users::DecodeUser({}, import.users()[i].value);
    if (!user || user->passwords.empty() || user->passwords.front().quick()) continue;
    std::optional<double>& each = seconds_of_kind[static_cast<size_t>(user->passwords[0].kind())];
    if (!each.has_value()) {
      user->passwords.front().Verify("warms the library up");
      const std::clock_t before = std::clock();
      user->passwords.front().Verify("a wrong password");
      each = static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC;
    }
    seconds += *each * static_cast<double>(step);
  }
  if (seconds < 1) return;
  err << "skeinmqctl: note: the hashes are slow: when all users reconnect, that takes about "
      << static_cast<uint64_t>(seconds) << " s of CPU, shared by the security.worker_threads of "
      << "all nodes; `users rotate` gives a user a quick one\n";
}

// Sends rows in batches within the node's limits, and retries a batch while the node is
// unavailable.
class BatchSender {
 public:
  static constexpr size_t kBatchBytes = 400 << 10;  // and one row more: below the API's 1 MiB
  static constexpr std::chrono::seconds kPatience{60};

  BatchSender(AskedNode& node, bool overwrite) : node_(node), overwrite_(overwrite) {}

  using List = std::optional<ops::Any> ops::UserChanges::*;

  // False: the node's `code` is set.
  bool Add(List list, ops::Any row) {
    if (list != list_ && !Flush()) return false;
    list_ = list;
    bytes_ += ops::LineOf(row).size();
    rows_.push_back(std::move(row));
    return (rows_.size() < ops::kMostUserChanges && bytes_ < kBatchBytes) || Flush();
  }

  bool Flush() {
    if (rows_.empty()) return true;
    ops::UserChanges body{.existing = overwrite_ ? ops::kReplaceExisting : ops::kKeepExisting};
    body.*list_ = ops::ToAny(std::exchange(rows_, {}));
    bytes_ = 0;
    const std::optional<HttpAnswer> answer = Send(body);
    if (!answer) return false;
    const auto done = ops::Decode<ops::UserChangesDone>(answer->body);
    if (!done.ok()) return node_.NotUnderstood(done.status()), false;
    sums_ = {sums_.added + done->added, sums_.kept + done->kept, sums_.replaced + done->replaced};
    silent_nodes_ = done->silent_nodes;
    return true;
  }

  // Waits until the node has every change: a node that is catching up lists too few users.
  bool AwaitCurrent() { return Send({}).has_value(); }

  const ImportTotals& sums() const { return sums_; }
  const ops::Texts& silent_nodes() const { return silent_nodes_; }  // of the last batch
  bool repeated() const { return repeated_; }

 private:
  // Repeating does no harm, since what exists is kept or replaced by the same.
  std::optional<HttpAnswer> Send(const ops::UserChanges& body) {
    const HttpRequest request = Question<ops::ChangeUsers>{.body = body}.ToHttp();
    for (const auto until = std::chrono::steady_clock::now() + kPatience;
         std::chrono::steady_clock::now() < until;
         std::this_thread::sleep_for(std::chrono::milliseconds(250))) {
      absl::StatusOr<HttpAnswer> answer = AskServer(node_.server, request);
      if (answer.ok() && answer->status / 100 == 2) return *std::move(answer);
      if (answer.ok() && answer->status != 503) return node_.Refuse(*answer), std::nullopt;
      if (!std::exchange(repeated_, true))
        node_.err << "skeinmqctl: the node does not take changes now; trying again\n";
    }
    return node_.Ask(request);
  }

  AskedNode& node_;
  const bool overwrite_;
  List list_ = nullptr;
  std::vector<ops::Any> rows_;
  size_t bytes_ = 0;  // of rows_
  bool repeated_ = false;
  ops::Texts silent_nodes_;
  ImportTotals sums_;
};

// False: the node's `code` is set.
bool SendAll(AskedNode& node, const users::Import& import, BatchSender* sender) {
  for (const auto& [tenant, line] : import.named_tenants()) {
    if (!ProvideTenant(node, tenant)) return false;
  }
  for (const auto& [name, role] : import.roles()) {
    if (!sender->Add(&ops::UserChanges::roles, ops::ToAny(admin::ExportOf(role)))) return false;
  }
  Progress progress(import.users().size(), node.err);
  size_t done = 0;
  for (const users::ImportedUser& each : import.users()) {
    const std::optional<users::User> user = import.Complete(each);
    if (!user) return node.Fail("a password cannot be hashed"), false;
    if (!sender->Add(&ops::UserChanges::users, ops::ToAny(admin::ExportOf(*user)))) return false;
    progress.Reach(++done);
  }
  return sender->Flush();
}

int PrintDryRun(AskedNode& node, const users::Import& import, const users::Preview& preview) {
  const ImportPlan plan{import.users().size(), preview.existing.size(), import.roles().size()};
  return node.Print(ops::Encode(plan), absl::StrCat("dry run: ", plan.users, " users (",
                                                    plan.existing, " of them exist) and ",
                                                    plan.roles, " roles; nothing was written"));
}

// False: the node's `code` is set.
bool PutIntoTenant(AskedNode& node, users::ImportSettings* settings) {
  if (!node.tenant) return true;
  settings->tenant = *node.tenant.name;
  if (settings->allow_no_tenant)
    node.Fail("--allow-no-tenant: a tenant is selected; see --no-tenant", kExitUsage);
  return !settings->allow_no_tenant;
}

int ImportUsers(AskedNode& node, BulkOptions options) {
  if (!PutIntoTenant(node, &options.list.settings)) return node.code;
  options.try_user = node.tenant.UserName(options.try_user);
  if (options.list.file == "-" && !options.try_user.empty())
    return node.Fail("--try reads the password from standard input; name a file", kExitUsage);
  std::optional<users::Import> import = ReadUserList(options.list, node.err);
  if (!import) return kExitProblem;
  if (!options.try_user.empty() && !TryPassword(node, *import, options.try_user)) return node.code;
  PrintLoginCost(*import, node.err);
  BatchSender sender(node, options.overwrite);
  if (!options.dry_run && !sender.AwaitCurrent()) return node.code;
  const std::optional<users::Preview> preview = PreviewImport(node, options.overwrite, &*import);
  if (!preview) return node.code;
  if (!options.overwrite && preview->Has(options.try_user))
    node.err << "skeinmqctl: warning: " << users::kTriedUserIsKept << "\n";
  const uint64_t total = preview->total;
  if (total > 0 && !options.merge && !options.overwrite) {
    const std::string why = absl::StrCat(
        "the cluster has users already (", total,
        "), and an import brings back those of the file "
        "that were deleted; if that is meant, add --merge (existing users stay) or --overwrite");
    if (!options.dry_run) return node.Fail(why, kExitRefused);
    node.err << "skeinmqctl: note: " << why << "\n";
  }
  if (options.dry_run) return PrintDryRun(node, *import, *preview);
  const bool sent = SendAll(node, *import, &sender);
  const ImportTotals& sums = sender.sums();
  if (!sent) {
    node.err << "skeinmqctl: the import broke off after " << sums.added + sums.kept + sums.replaced
             << " users; the same command with --merge goes on\n";
    return node.code;
  }
  node.Print(ops::Encode(sums),
             absl::StrCat(sums.added, " users added, ", sums.replaced, " replaced, ", sums.kept,
                          " kept as they were; ", import->roles().size(), " roles"));
  return AwaitAllNodes(node, sender.silent_nodes());
}

int GenerateUsers(AskedNode& node, BulkOptions options) {
  UserList& list = options.list;
  if (!PutIntoTenant(node, &list.settings)) return node.code;
  if (node.tenant && LacksTenant(node, *node.tenant.name)) {
    return node.Fail("there is no tenant " + auth::Quoted(*node.tenant.name) +
                         "; create it with `skeinmqctl tenants add`",
                     kExitRefused);
  }
  if (node.json) node.Note("the passwords are CSV, also with --json");
  if (list.file.empty() && list.count == 0) return node.Fail("give --count or --names", kExitUsage);
  list.settings.passwords = users::ImportSettings::Passwords::kGenerated;
  std::optional<users::Import> import = ReadUserList(list, node.err);
  if (!import) return kExitProblem;
  const std::optional<users::Preview> preview = PreviewImport(node, false, &*import);
  if (!preview) return node.code;
  if (const std::vector<std::string>& existing = preview->existing; !existing.empty()) {
    return node.Fail(
        absl::StrCat(existing.size(), " of these users exist, such as ",
                     auth::Quoted(existing.front()), "; choose other names; no user was added"),
        kExitRefused);
  }
  // Fails now, and not after the passwords are out, if changes are not possible.
  if (!node.Ask<ops::ChangeUsers>()) return node.code;
  if (!WriteSecrets(*import, list.output, node.out, node.err)) return kExitProblem;
  BatchSender sender(node, false);
  if (!SendAll(node, *import, &sender)) {
    node.err
        << "skeinmqctl: not all users were added; `users import FILE --device-secrets --merge` "
           "with the passwords' file and the same roles and tenant adds the rest\n";
    return node.code;
  }
  if (sender.sums().kept > 0 && !sender.repeated()) {
    return node.Fail(absl::StrCat(sender.sums().kept,
                                  " of these users were added by another "
                                  "request meanwhile, and have other passwords"));
  }
  node.err << import->users().size() << " users added; their passwords are shown only once\n";
  return AwaitAllNodes(node, sender.silent_nodes());
}

// JSON Lines with the hashes. If `output` is empty, writes to node.out.
int ExportUsers(AskedNode& node, const std::string& output) {
  if (std::string first; std::getline(std::ifstream(output), first) && first == "name,password")
    return node.Fail(output +
                     " has generated passwords, which exist nowhere else; name another file");
  const auto fill = [&](const ByteSink& sink) {
    ops::ExportUsers::Parameters query;
    do {
      const auto page = node.Ask<ops::ExportUsers>({query});
      if (!page) return absl::CancelledError();
      std::string lines;
      for (const ops::ExportedRole& role : page->roles) {
        if (!node.tenant) lines += ops::Encode(ExportedRoleLine{role});  // roles have no tenant
      }
      for (const ops::ExportedUser& user : page->users) {
        if (!node.tenant || user.tenant == node.tenant.name) lines += ops::Encode(user);
      }
      if (!sink(EscapeControlsInJson(lines)))
        return absl::UnavailableError("the export cannot be written");
      query.cursor = page->next.value_or("");
    } while (!query.cursor.empty());
    return absl::OkStatus();
  };
  const absl::Status status =
      output.empty()
          ? fill([&](std::string_view text) { return !(node.out << text << std::flush).fail(); })
          : WriteFile(output, 0600, fill);
  if (status.ok() || node.code != kExitOk) return node.code;
  return node.Fail(std::string(status.message()));
}

}  // namespace

void AddBulkUserCommands(CLI::App* users, NodeCommands* commands) {
  const auto bulk = std::make_shared<BulkOptions>();
  users::ImportSettings* const settings = &bulk->list.settings;
  const auto add_for_all = [&](CLI::App* to) {
    commands->SetScope(to, Scope::kUsers);
    AddOption(to, "--role", "ROLE", &settings->roles, "Give each user this role, too");
    to->add_flag("--allow-no-tenant", settings->allow_no_tenant,
                 "Users without a tenant are meant to be outside all tenants")
        ->excludes("--tenant");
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
  AddOption(importer, "--rules", "FILE", &bulk->list.emqx_rule_files,
            "EMQX: an answer of its API with rules of users, of clients or of all");
  add_for_all(importer);
  importer->add_flag_callback(
      "--no-password",
      [settings] { settings->passwords = users::ImportSettings::Passwords::kNone; },
      "Rows may have no password: those users log in by certificate");
  importer->add_flag_callback(
      "--tie-certificate",
      [settings] {
        settings->tie_certificate = true;
        settings->passwords = users::ImportSettings::Passwords::kNone;
      },
      "The certificate with a user's name finds it on any listener; implies --no-password");
  importer->add_flag("--dry-run", bulk->dry_run, "Check everything, and write nothing");
  AddOption(importer, "--try", "USER", &bulk->try_user,
            "First try this user's login; the password is read from standard input");
  auto* const merge = importer->add_flag("--merge", bulk->merge,
                                         "The cluster may have users; they stay as they are");
  importer->add_flag("--overwrite", bulk->overwrite, "The file's users and roles replace others")
      ->excludes(merge);
  commands
      ->SetScope(
          commands->Add(users, "export", "Print all users and roles as JSON Lines, with the hashes",
                        [bulk](AskedNode& node) { return ExportUsers(node, bulk->list.output); }),
          Scope::kTenant)
      ->add_option("--output", bulk->list.output, "Write this file, for its owner only")
      ->type_name("FILE");
}

}  // namespace skein::ctl
