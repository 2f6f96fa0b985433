// Many users at once, as the command line names them: for a node, and for a password file.
//
// Purpose: reads the list, says what is wrong with it, shows progress, and hands out generated
// passwords. Thread: called from main. Limits: a file of auth::kLargestUserFile. Errors: lines on
// `err`, and nothing is returned.
#pragma once

#include <chrono>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "broker/access/users/import/import.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace skein::ctl {

struct UserList {
  std::string file;    // "-": standard input; empty: `count` names that begin with `prefix`
  std::string format;  // empty: detected from the file
  users::ImportSettings settings;
  std::vector<std::string> emqx_rule_files;
  uint32_t count = 0;
  std::string prefix = "device-";
  std::string output;  // for generated passwords; empty: standard output
};

// --format, --device-secrets and how EMQX has hashed.
std::vector<CLI::Option*> AddImportFlags(CLI::App* command, UserList* list);
// --count, --prefix, --names and --output.
std::vector<CLI::Option*> AddGenerateFlags(CLI::App* command, UserList* list);
// --ignore-column, for importing and for generating.
void AddColumnFlag(CLI::App* command, UserList* list);

std::optional<users::Import> ReadUserList(const UserList& list, std::ostream& err);
// Prints the import's errors to `err`. Returns true if there are none.
bool ReportErrors(const users::Import& import, std::ostream& err);

// CSV with name and password. It is written before the users are, so that no password is lost.
bool WriteSecrets(const users::Import& import, const std::string& output, std::ostream& out,
                  std::ostream& err);
// `count` names in such a file are users::MayBeFormula(). They are written unchanged, because
// programs read the file, and a changed name would not log in.
void NoteFormulas(size_t count, std::ostream& err);

// A line on `err` every few seconds.
class Progress {
 public:
  Progress(size_t total, std::ostream& err) : total_(total), err_(err) {}
  void Reach(size_t done);

 private:
  using Clock = std::chrono::steady_clock;

  const size_t total_;
  std::ostream& err_;
  const Clock::time_point began_ = Clock::now();
  Clock::time_point told_ = began_;
};

}  // namespace skein::ctl
