#include "cmd/skeinmqctl/user_lists.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <ostream>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/user_lines.h"
#include "broker/access/users/import/csv.h"
#include "broker/access/users/import/read.h"
#include "broker/base/read_file.h"
#include "broker/base/write_file.h"
#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {
namespace {

std::optional<users::SourceFile> ReadSource(const std::string& file, std::ostream& err) {
  absl::StatusOr<std::string> text =
      ReadText(file == "-" ? "/dev/stdin" : file, auth::kLargestUserFile);
  if (text.ok()) return users::SourceFile{file == "-" ? "stdin" : file, *std::move(text)};
  Fail(std::string(text.status().message()), err);
  return std::nullopt;
}

// device-0001 to device-1000: of one length, so that they sort.
users::Import NumberedUsers(const UserList& list) {
  users::Import import("--prefix", list.settings);
  const size_t digits = std::to_string(list.count).size();
  for (uint32_t i = 1; i <= list.count && import.error_count() == 0; ++i) {
    const std::string number = std::to_string(i);
    import.AddUser(0, {list.prefix + std::string(digits - number.size(), '0') + number});
  }
  import.Finish();
  return import;
}

}  // namespace

std::vector<CLI::Option*> AddImportFlags(CLI::App* command, UserList* list) {
  users::ImportSettings& settings = list->settings;
  return {
      command
          ->add_option("--format", list->format,
                       "mosquitto's password file or dynamic security, EMQX's users, CSV or JSON "
                       "Lines (default: as the file looks)")
          ->check(CLI::IsMember(users::kImportFormats)),
      command->add_flag(
          "--device-secrets", settings.device_secrets,
          "Passwords in the clear are random: those of 16 bytes or more get the quick "
          "hash, not argon2id"),
      command
          ->add_option("--hash", settings.hash,
                       "How a table's passwords were hashed (EMQX: password_hash_algorithm)")
          ->check(CLI::IsMember(users::kImportHashes)),
      command->add_option("--salt-position", settings.salt_position, "EMQX: its salt_position")
          ->check(CLI::IsMember(users::kSaltPositions)),
      command->add_option("--mac", settings.mac, "EMQX with pbkdf2: its mac_fun")
          ->check(CLI::IsMember(users::kImportMacs)),
      command->add_option("--pbkdf2-iterations", settings.iterations, "EMQX: its iterations")
          ->check(CLI::Range(1u, auth::PasswordHash::kMaxIterations))};
}

std::vector<CLI::Option*> AddGenerateFlags(CLI::App* command, UserList* list) {
  auto* const count = command->add_option("--count", list->count, "Make so many numbered users")
                          ->check(CLI::Range(1, 10'000'000));
  return {count,
          command->add_option("--prefix", list->prefix, "Of their names (default: device-)")
              ->needs(count),
          AddOption(command, "--names", "FILE", &list->file,
                    "A name on each line, or CSV with a column name; -: standard input")
              ->excludes(count),
          AddOption(command, "--output", "FILE", &list->output,
                    "Write names and passwords to this new file, not to standard output")};
}

void AddColumnFlag(CLI::App* command, UserList* list) {
  AddOption(command, "--ignore-column", "TITLE", &list->settings.ignored_columns,
            "Leave out this column of a table, which restricts no user");
}

bool ReportErrors(const users::Import& import, std::ostream& err) {
  if (import.error_count() == 0) return true;
  for (const std::string& error : import.errors())
    Fail(error, err);
  const size_t count = import.error_count();
  Fail(absl::StrCat(count, count == 1 ? " error" : " errors",
                    count > import.errors().size() ? ", not all shown" : "",
                    "; nothing was written"),
       err);
  return false;
}

std::optional<users::Import> ReadUserList(const UserList& list, std::ostream& err) {
  std::optional<users::Import> import;
  if (list.file.empty()) {
    import = NumberedUsers(list);
  } else {
    users::ImportSettings settings = list.settings;
    settings.format = users::ParseImportFormat(list.format);
    for (const std::string& file : list.emqx_rule_files) {
      std::optional<users::SourceFile> rules = ReadSource(file, err);
      if (!rules.has_value()) return std::nullopt;
      settings.emqx_rules.push_back(*std::move(rules));
    }
    const std::optional<users::SourceFile> source = ReadSource(list.file, err);
    if (!source.has_value()) return std::nullopt;
    import = users::ReadUsers(*source, settings);
  }
  if (!ReportErrors(*import, err)) return std::nullopt;
  for (const std::string& note : import->notes())
    err << "skeinmqctl: note: " << note << "\n";
  if (const size_t slow = import->CountSlowHashes(); slow > 100) {
    err << "skeinmqctl: note: " << slow
        << " passwords in the clear get argon2id, which is slow now "
        << "and at each login; if they are random, use --device-secrets\n";
  }
  return import;
}

bool WriteSecrets(const users::Import& import, const std::string& output, std::ostream& out,
                  std::ostream& err) {
  std::string text = "name,password\n";
  size_t formulas = 0;
  for (const users::ImportedUser& user : import.users()) {
    absl::StrAppend(&text, users::CsvCell(user.name), ",", user.password, "\n");
    if (users::MayBeFormula(user.name)) ++formulas;
  }
  absl::Status status;
  if (std::error_code error; output.empty()) {
    if (!(out << text << std::flush)) status = absl::UnavailableError("standard output has failed");
  } else if (std::filesystem::exists(output, error)) {
    status = absl::AlreadyExistsError(output + ": it exists, and may hold other passwords");
  } else {
    status = EditFile(output, 0600, text);
  }
  if (!status.ok()) Fail(absl::StrCat(status.message(), "; no user was added"), err);
  if (status.ok()) NoteFormulas(formulas, err);
  return status.ok();
}

void NoteFormulas(size_t count, std::ostream& err) {
  if (count == 0) return;
  err << "skeinmqctl: note: a spreadsheet may run " << count
      << " of these names as a formula; import the CSV there as text, and do not open it\n";
}

void Progress::Reach(size_t done) {
  const Clock::time_point now = Clock::now();
  if (now - told_ < std::chrono::seconds(2) || done == 0) return;
  told_ = now;
  const double seconds = std::chrono::duration<double>(now - began_).count();
  const double left = seconds * static_cast<double>(total_ - done) / static_cast<double>(done);
  err_ << "skeinmqctl: " << done << " of " << total_ << " users, about "
       << static_cast<uint64_t>(left) + 1 << " s left" << std::endl;
}

}  // namespace skein::ctl
