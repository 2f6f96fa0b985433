// `skeinmqctl passwd`. The file is replaced as a whole, so that a broker never reads half of it,
// and under a lock, so that no run undoes another. The password is asked for before that.
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "broker/auth/password_file.h"
#include "broker/auth/password_hash.h"
#include "broker/auth/scram_conversation.h"
#include "broker/auth/scram_file.h"
#include "broker/auth/user_lines.h"
#include "broker/base/read_file.h"
#include "broker/base/write_file.h"
#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/commands.h"

namespace skein::ctl {
namespace {

// No echo while it lives, if standard input is a terminal.
class Silence {
 public:
  Silence() {
    terminal_ = tcgetattr(STDIN_FILENO, &before_) == 0;
    if (!terminal_) return;
    termios now = before_;
    now.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &now);
  }
  ~Silence() {
    if (terminal_) tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
  }
  bool terminal() const { return terminal_; }

 private:
  termios before_{};
  bool terminal_ = false;
};

std::optional<std::string> AskPassword(std::ostream& err) {
  const Silence silence;
  std::string password;
  std::string again;
  const auto read = [&](const char* prompt, std::string* line) {
    if (silence.terminal()) err << prompt << std::flush;
    const bool good = std::getline(std::cin, *line).good() || !line->empty();
    if (silence.terminal()) err << "\n";
    if (!good) err << "skeinmqctl: no password was given\n";
    return good;
  };
  if (!read("Password: ", &password)) return std::nullopt;
  if (!silence.terminal()) return DecodeSecret(password);  // a pipe on Windows adds CR and a BOM
  if (!read("Again: ", &again)) return std::nullopt;
  if (again == password) return password;
  err << "skeinmqctl: the two differ\n";
  return std::nullopt;
}

std::optional<std::string> GetPassword(const PasswdOptions& options, std::ostream& err) {
  if (options.password_file.empty()) return AskPassword(err);
  const absl::StatusOr<std::string> text = ReadLine(options.password_file);
  if (!text.ok()) {
    Fail(std::string(text.status().message()), err);
    return std::nullopt;
  }
  if (std::string_view lines = *text; !lines.empty()) return std::string(TakeLine(&lines));
  err << "skeinmqctl: " << options.password_file << ": has no first line\n";
  return std::nullopt;
}

// The user's first line becomes `line`, and all others go: a file may have a user twice. Comments
// and order stay. True if the user was there.
bool SetUser(const std::string& user, const std::string& line, std::string* text) {
  std::string changed;
  changed.reserve(text->size() + line.size() + 2);
  bool known = false;
  const auto add = [&changed](absl::string_view each) { absl::StrAppend(&changed, each, "\n"); };
  for (absl::string_view rest = *text; !rest.empty();) {
    const absl::string_view each = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(rest.size(), each.size() + 1));
    if (auth::UserOfLine({each.data(), each.size()}) != user) {
      add(each);
    } else if (!std::exchange(known, true) && !line.empty()) {
      add(line);
    }
  }
  if (!known && !line.empty()) add(line);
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
    const auto file =
        text == nullptr ? auth::ScramFile::Load(read) : auth::ScramFile::Parse(read, *text);
    if (!file.ok()) return file.status();
    return (*file)->size();
  }
  auth::PasswordFileOptions read;
  read.file = options.file;
  Remarks skipped;  // by a node, so they do not hold up a removal
  const auto file = text == nullptr
                        ? auth::PasswordFile::Load(read, nullptr, nullptr)
                        : auth::PasswordFile::Parse(read, *text, nullptr, nullptr,
                                                    options.remove ? &skipped : nullptr);
  if (!file.ok()) return file.status();
  return (*file)->size();
}

int Check(const PasswdOptions& options, std::ostream& out, std::ostream& err) {
  const absl::StatusOr<size_t> users = CountUsers(options, nullptr);
  if (!users.ok()) return Fail(std::string(users.status().message()), err);
  out << options.file << ": " << *users << (*users == 1 ? " user" : " users")
      << (*users == 0 ? ": no client can log in with it" : "") << "\n";
  return kExitOk;
}

// "user:hash". Nothing: the reason is on err.
std::optional<std::string> MakeLine(const PasswdOptions& options, std::ostream& err) {
  const std::optional<std::string> password = GetPassword(options, err);
  if (!password.has_value()) return std::nullopt;
  std::optional<std::string> hash;
  if (password->empty()) {
    err << "skeinmqctl: an empty password is not taken\n";
    return std::nullopt;
  }
  if (options.scram && !auth::ScramPasswordFits(*password)) {
    err << "skeinmqctl: a password for SCRAM is printable ASCII of at most 1024 characters\n";
    return std::nullopt;
  }
  if (options.scram) {
    const auto made = auth::ScramCredential::Make(*password, options.iterations);
    if (made.has_value()) hash = made->ToString();
  } else {
    hash = auth::PasswordHash::Make(*password);
  }
  if (!hash.has_value()) {
    err << "skeinmqctl: the password cannot be hashed\n";
    return std::nullopt;
  }
  return options.user + ":" + *hash;
}

// line: empty to remove the user. Says what was done on out.
absl::Status EditUsers(const PasswdOptions& options, const std::string& line, std::ostream& out) {
  std::error_code error;
  const bool is_new = !std::filesystem::exists(options.file, error) && !error;
  absl::StatusOr<std::string> text =
      is_new ? std::string() : ReadText(options.file, auth::kLargestUserFile);
  if (!text.ok()) return text.status();
  const bool known = SetUser(options.user, line, &*text);
  if (options.remove && !known)
    return absl::NotFoundError("no user '" + options.user + "' in " + options.file);
  absl::Status readable = CountUsers(options, &*text).status();
  if (text->size() > auth::kLargestUserFile) {
    readable = absl::OutOfRangeError(absl::StrCat(options.file, ": would be larger than ",
                                                  auth::kLargestUserFile >> 20, " MiB"));
  }
  // To remove a user is allowed in a damaged file: it may be the damage.
  if (!options.remove && !readable.ok())
    return absl::InvalidArgumentError(absl::StrCat("nothing changed: ", readable.message()));
  if (absl::Status written = EditFile(options.file, 0600, *text); !written.ok()) return written;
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

}  // namespace

int ChangePassword(const PasswdOptions& options, std::ostream& out, std::ostream& err) {
  if (options.check) return Check(options, out, err);
  if (options.user.empty() || !ValidUser(options.user)) {
    err << "skeinmqctl: a user name is UTF-8 of 1 to 1024 bytes without ':' and control "
           "characters, does not begin with '#' or a blank, and does not end with one\n";
    return kExitUsage;
  }
  std::optional<std::string> line = "";
  if (!options.remove) line = MakeLine(options, err);
  if (!line.has_value()) return kExitProblem;
  const absl::Status edited =
      WithFileLocked(options.file, [&] { return EditUsers(options, *line, out); });
  return edited.ok() ? kExitOk : Fail(std::string(edited.message()), err);
}

}  // namespace skein::ctl
