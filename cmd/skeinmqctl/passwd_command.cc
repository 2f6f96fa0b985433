// `skeinmqctl passwd`. The file is replaced as a whole, so that a broker never reads half of it,
// and under a lock, so that no run undoes another. The password is asked for before that.
#include <CLI/CLI.hpp>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/password_file.h"
#include "broker/access/auth/password_hash.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/scram_conversation.h"
#include "broker/access/auth/scram_file.h"
#include "broker/access/auth/user_lines.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/base/write_file.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/password_prompt.h"
#include "cmd/skeinmqctl/user_lists.h"

namespace skein::ctl {
namespace {

// Adds, changes or removes one user of a password file. The password comes from a file or, twice
// and without echo, from the terminal, or from standard input: never from the command line, which
// others can see. A file that a node would refuse afterwards is not written; of two such commands
// at a time on one file the later one counts.
struct PasswdOptions {
  std::string file;
  std::string user;
  std::string password_file;  // first line; empty: terminal or standard input
  bool remove = false;
  bool check = false;            // only read the file as a node would; no user
  bool scram = false;            // credentials for SCRAM-SHA-256 instead of argon2id hashes
  uint32_t iterations = 65'536;  // with scram
  bool generate = false;         // random passwords with a quick hash, which are printed
  bool dry_run = false;          // of an import
  UserList list;
};

absl::StatusOr<std::string> GetPassword(const PasswdOptions& options, std::ostream& err) {
  if (options.password_file.empty()) return AskPassword(err);
  ASSIGN_OR_RETURN(const std::string text, ReadLine(options.password_file));
  if (std::string_view lines = text; !lines.empty()) return std::string(TakeLine(&lines));
  return absl::InvalidArgumentError(options.password_file + ": has no first line");
}

// By user; an empty line removes the user.
using UserLines = std::map<std::string, std::string, std::less<>>;

// A user's first line becomes the new one, and all others go: a file may have a user twice.
// Comments and order stay. Returns the users that were there.
std::set<std::string_view> SetUsers(const UserLines& lines, std::string* text) {
  std::string changed;
  changed.reserve(text->size());
  std::set<std::string_view> known;
  for (std::string_view rest = *text; !rest.empty();) {
    const std::string_view each = TakeField(&rest, '\n');
    const auto found = lines.find(auth::UserOfLine(each));
    if (found == lines.end()) {
      changed.append(each).append("\n");
    } else if (known.insert(found->first).second && !found->second.empty()) {
      changed.append(found->second).append("\n");
    }
  }
  for (const auto& [user, line] : lines) {
    if (!line.empty() && !known.contains(user)) changed.append(line).append("\n");
  }
  *text = std::move(changed);
  return known;
}

bool ValidUser(const std::string& user) {
  return user.front() != '#' && user.find(':') == user.npos && WithoutBlanks(user) == user &&
         auth::ScramUserFits(user);
}

// How many users a node would find in it.
absl::StatusOr<size_t> CountUsers(const PasswdOptions& options, const std::string* text) {
  if (options.scram) {
    const auth::ScramFileOptions read{options.file, auth::ScramFile::NewSecret()};
    ASSIGN_OR_RETURN(const auto file, text == nullptr ? auth::ScramFile::Load(read)
                                                      : auth::ScramFile::Parse(read, *text));
    return file->size();
  }
  auth::PasswordFileOptions read;
  read.file = options.file;
  Remarks skipped;  // by a node, so they do not hold up a removal
  ASSIGN_OR_RETURN(const auto file,
                   text == nullptr
                       ? auth::PasswordFile::Load(read, nullptr, nullptr)
                       : auth::PasswordFile::Parse(read, *text, nullptr, nullptr,
                                                   options.remove ? &skipped : nullptr));
  return file->size();
}

int Check(const PasswdOptions& options, std::ostream& out, std::ostream& err) {
  const absl::StatusOr<size_t> users = CountUsers(options, nullptr);
  if (!users.ok()) return Fail(std::string(users.status().message()), err);
  out << options.file << ": " << *users << (*users == 1 ? " user" : " users")
      << (*users == 0 ? ": no client can log in with it" : "") << "\n";
  return kExitOk;
}

// "user:hash".
absl::StatusOr<std::string> MakeLine(const PasswdOptions& options, std::ostream& err) {
  ASSIGN_OR_RETURN(const std::string password, GetPassword(options, err));
  if (password.empty()) return absl::InvalidArgumentError("an empty password is not taken");
  if (options.scram && !auth::ScramPasswordFits(password))
    return absl::InvalidArgumentError(
        "a password for SCRAM is printable ASCII of at most 1024 characters");
  std::optional<std::string> hash;
  if (options.scram) {
    const auto made = auth::ScramCredential::Make(password, options.iterations);
    if (made.has_value()) hash = made->ToString();
  } else {
    hash = auth::PasswordHash::Make(password);
  }
  if (!hash.has_value()) return absl::UnavailableError("the password cannot be hashed");
  return options.user + ":" + *hash;
}

absl::StatusOr<std::string> ReadUserFile(const std::string& file) {
  std::error_code error;
  const bool is_new = !std::filesystem::exists(file, error) && !error;
  return is_new ? std::string() : ReadText(file, auth::kLargestUserFile);
}

// Whether a node would take it.
absl::Status CheckUserFile(const PasswdOptions& options, const std::string& text) {
  if (text.size() <= auth::kLargestUserFile) return CountUsers(options, &text).status();
  return absl::OutOfRangeError(
      absl::StrCat(options.file, ": would be larger than ", auth::kLargestUserFile >> 20, " MiB"));
}

// line: empty to remove the user. Says what was done on out.
absl::Status EditUsers(const PasswdOptions& options, const std::string& line, std::ostream& out) {
  ASSIGN_OR_RETURN(std::string text, ReadUserFile(options.file));
  const UserLines lines = {{options.user, line}};
  const bool known = !SetUsers(lines, &text).empty();
  if (options.remove && !known)
    return absl::NotFoundError("no user '" + options.user + "' in " + options.file);
  const absl::Status readable = CheckUserFile(options, text);
  // To remove a user is allowed in a damaged file: it may be the damage.
  if (!options.remove && !readable.ok())
    return absl::InvalidArgumentError(absl::StrCat("nothing changed: ", readable.message()));
  RETURN_IF_ERROR(EditFile(options.file, 0600, text));
  if (!readable.ok()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "user '", options.user,
        "' is out of the file, but a running node keeps its old users until this is corrected: ",
        readable.message()));
  }
  out << "user '" << options.user << "' "
      << (options.remove ? "removed"
          : known        ? "changed"
                         : "added")
      << "\n";
  return absl::OkStatus();
}

// A file has a name and a hash, and nothing that could restrict a user further.
std::optional<UserLines> LinesOf(users::Import* import, std::ostream& err) {
  UserLines lines;
  Progress progress(import->users().size(), err);
  for (const users::ImportedUser& each : import->users()) {
    const std::optional<users::User> user = users::DecodeUser(each.name, each.value);
    if (!ValidUser(each.name)) {
      import->Refuse(each.line, "in a password file no name has ':' or begins with '#'");
    } else if (!user || user->disabled || user->superuser || !user->client_id.empty() ||
               !user->roles.empty() || !user->rules.empty() ||
               user->passwords.size() + (each.password.empty() ? 0 : 1) != 1) {
      import->Refuse(each.line,
                     "a password file has one password a user, and no roles, rules, client ids, "
                     "superusers or disabled users; use `skeinmqctl users import`");
    }
  }
  if (!ReportErrors(*import, err)) return std::nullopt;
  for (const users::ImportedUser& each : import->users()) {
    const std::optional<users::User> user = import->Complete(each);
    if (!user) return Fail("a password cannot be hashed", err), std::nullopt;
    lines.emplace_hint(lines.end(), each.name, each.name + ":" + user->passwords.front().ToText());
    progress.Reach(lines.size());
  }
  return lines;
}

// With --generate for one user.
int GenerateOne(const PasswdOptions& options, std::ostream& out, std::ostream& err) {
  const std::optional<auth::GeneratedPassword> made = auth::GeneratePassword();
  if (!made.has_value()) return Fail("there are no random numbers", err);
  const std::string line = options.user + ":" + made->hash.ToText();
  const absl::Status edited =
      WithFileLocked(options.file, [&] { return EditUsers(options, line, err); });
  if (!edited.ok()) return Fail(std::string(edited.message()), err);
  out << made->password << "\n";
  return kExitOk;
}

// Changes all users of a list in one step: they are imported, or get generated passwords.
int ChangePasswords(const PasswdOptions& options, UserList list, std::ostream& out,
                    std::ostream& err) {
  if (list.file.empty() && list.count == 0)
    return Fail("--generate needs a USER, --count or --names", err, kExitUsage);
  std::error_code error;
  const auto canonical = [&error](const std::string& path) {
    return std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error);
  };
  if (!list.output.empty() && canonical(list.output) == canonical(options.file) && !error)
    return Fail("--output names the password file; the passwords need another one", err,
                kExitUsage);
  if (options.generate) list.settings.passwords = users::ImportSettings::Passwords::kGenerated;
  std::optional<users::Import> import = ReadUserList(list, err);
  const std::optional<UserLines> lines = import ? LinesOf(&*import, err) : std::nullopt;
  if (!lines.has_value()) return kExitProblem;
  const absl::Status edited = WithFileLocked(options.file, [&]() -> absl::Status {
    ASSIGN_OR_RETURN(std::string text, ReadUserFile(options.file));
    const std::set<std::string_view> known = SetUsers(*lines, &text);
    if (options.generate && !known.empty()) {
      return absl::AlreadyExistsError(absl::StrCat("nothing changed: ", known.size(),
                                                   " of these users are in the file, such as ",
                                                   auth::Quoted(*known.begin())));
    }
    if (const absl::Status readable = CheckUserFile(options, text); !readable.ok())
      return absl::InvalidArgumentError(absl::StrCat("nothing changed: ", readable.message()));
    if (options.generate && !WriteSecrets(*import, list.output, out, err))
      return absl::CancelledError("nothing changed");
    if (!options.dry_run) RETURN_IF_ERROR(EditFile(options.file, 0600, text));
    (options.generate ? err : out)
        << (options.dry_run ? "dry run: " : "") << lines->size() - known.size() << " users added, "
        << known.size() << " changed\n";
    return absl::OkStatus();
  });
  return edited.ok() ? kExitOk : Fail(std::string(edited.message()), err);
}

int ChangePassword(const PasswdOptions& options, std::ostream& out, std::ostream& err) {
  if (options.user.empty() && (options.generate || !options.list.file.empty()))
    return ChangePasswords(options, options.list, out, err);
  if (options.check) return Check(options, out, err);
  if (options.user.empty() || !ValidUser(options.user)) {
    err << "skeinmqctl: a user name is UTF-8 of 1 to 1024 bytes without ':' and control "
           "characters, does not begin with '#' or a blank, and does not end with one\n";
    return kExitUsage;
  }
  if (options.generate) return GenerateOne(options, out, err);
  const absl::StatusOr<std::string> line = options.remove ? std::string() : MakeLine(options, err);
  if (!line.ok()) return Fail(std::string(line.status().message()), err);
  const absl::Status edited =
      WithFileLocked(options.file, [&] { return EditUsers(options, *line, out); });
  return edited.ok() ? kExitOk : Fail(std::string(edited.message()), err);
}

// Many users at once, beside the options for one.
void DeclareBulkPasswd(CLI::App* passwd, PasswdOptions* options) {
  auto* const generate = passwd->add_flag(
      "--generate", options->generate,
      "Make and print random passwords with a quick hash: for USER, --count or --names");
  auto* const import = AddOption(passwd, "--import", "LIST", &options->list.file,
                                 "Add or change the users of this list")
                           ->excludes(generate)
                           ->excludes("USER");
  for (const char* const single : {"--password-file", "--delete", "--scram", "--check"}) {
    generate->excludes(single);
    import->excludes(single);
  }
  for (CLI::Option* const each : AddGenerateFlags(passwd, &options->list))
    each->needs(generate)->excludes("USER");
  for (CLI::Option* const each : AddImportFlags(passwd, &options->list))
    each->needs(import);
  AddColumnFlag(passwd, &options->list);
  passwd->add_flag("--dry-run", options->dry_run, "Check the list, and write nothing")
      ->needs(import);
}

}  // namespace

void AddPasswdCommand(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<PasswdOptions>();
  CLI::App* const command = commands->AddLocal(
      app, "passwd", "Add, change or remove a user of a password file", options, ChangePassword);
  command->add_option("FILE", options->file, "The file; made if it is not there")->required();
  auto* user = command->add_option("USER", options->user, "The user name");
  auto* from = AddOption(command, "--password-file", "FILE", &options->password_file,
                         "Take the password from the first line of this file");
  auto* remove = command->add_flag("--delete", options->remove, "Remove the user")->excludes(from);
  auto* scram =
      command->add_flag("--scram", options->scram, "The file has credentials for SCRAM-SHA-256");
  AddOption(command, "--iterations", "N", &options->iterations,
            "PBKDF2 rounds, 4096 to 10000000 (default: 65536)")
      ->check(CLI::Range(4096, 10'000'000))
      ->needs(scram)
      ->excludes(remove);
  command->add_flag("--check", options->check, "Only check each line of the file")
      ->excludes(user, from, remove);
  DeclareBulkPasswd(command, options.get());
}

}  // namespace skein::ctl
