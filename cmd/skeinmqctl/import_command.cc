// `skeinmqctl import`: the files around broker/server/mosquitto/import.h.
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <ostream>
#include <utility>

#include "absl/strings/ascii.h"
#include "broker/access/auth/password_file.h"
#include "broker/access/auth/psk_file.h"
#include "broker/access/users/import/initial_users.h"
#include "broker/base/read_file.h"
#include "broker/base/write_file.h"
#include "broker/server/config/node_rules.h"
#include "broker/server/mosquitto/import.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/user_lists.h"

namespace skein::ctl {
namespace {

// mosquitto.conf as our configuration, on `out` or in a file. What differs and what has no
// counterpart is told on `err`, a line each.
struct ImportOptions {
  std::string file;
  std::string output;  // empty: `out`
  bool force = false;  // replaces the output if it is there
};

using mosquitto::SourceFile;

namespace fs = std::filesystem;

// A before a before B, whatever the locale.
bool InMosquittosOrder(const SourceFile& a, const SourceFile& b) {
  const std::string left = absl::AsciiStrToLower(a.name);
  const std::string right = absl::AsciiStrToLower(b.name);
  return left != right ? left < right : a.name < b.name;
}

absl::StatusOr<std::vector<SourceFile>> ReadConfFolder(const std::string& path) {
  std::vector<SourceFile> files;
  std::error_code error;
  fs::directory_iterator each(path, error);
  for (; !error && each != fs::directory_iterator(); each.increment(error)) {
    const fs::path& file = each->path();
    if (file.extension() != ".conf") continue;
    absl::StatusOr<std::string> text = ReadFile(file.string());
    if (!text.ok()) return text.status();
    files.push_back({file.string(), std::move(*text)});
  }
  if (error) return absl::NotFoundError(path + ": cannot be read: " + error.message());
  std::sort(files.begin(), files.end(), InMosquittosOrder);
  return files;
}

// About the files that the result names. They may be on another machine, so nothing is an error.
std::vector<std::string> WarningsOfFiles(const config::Config& config) {
  Remarks remarks;
  const auto check = [&](const absl::Status& status) {
    if (!status.ok()) remarks.Warn("skeinmqd will not start", std::string(status.message()));
  };
  const config::NodeRules rules = config::LoadNodeRules(config, {}, &remarks);
  std::for_each(rules.mistakes.begin(), rules.mistakes.end(), check);
  for (const config::Authenticator& each : config.authentication) {
    if (each.type == config::AuthenticatorType::kPasswordFile)
      check(auth::PasswordFile::Load({.file = each.file}, nullptr, nullptr, &remarks).status());
  }
  std::vector<std::string> files;
  for (const config::Listener& each : config.listeners) {
    files.insert(files.end(), each.cert_files.begin(), each.cert_files.end());
    files.insert(files.end(), each.key_files.begin(), each.key_files.end());
    files.insert(files.end(), {each.client_ca_file, each.crl_file});
    check(auth::ReadPskFile(each.psk_file, &remarks).status());
  }
  for (const connectors::Spec& each : config.connectors)
    files.insert(files.end(), {each.ca_file, each.cert_file, each.key_file});
  for (const std::string& file : files) {
    if (!file.empty()) check(ReadText(file).status());
  }
  return remarks.warnings;
}

// Says now what the node will make of the file at its first start. Returns false if it has errors.
bool ReviewInitialUsers(const std::string& file, std::ostream& err) {
  if (file.empty()) return true;
  if (access(file.c_str(), R_OK) != 0) {
    err << "skeinmqctl: warning: " << file
        << ": cannot be read here, so its users are not checked; skeinmqd needs it at its first "
           "start\n";
    return true;
  }
  const users::Import import = users::ReadInitialUsers(file);
  if (!ReportErrors(import, err)) return false;
  for (const std::string& note : import.notes())
    err << note << "\n";
  err << file << ": " << import.users().size() << " users and " << import.roles().size()
      << " roles will be imported\n";
  return true;
}

int ImportConfiguration(const ImportOptions& options, std::ostream& out, std::ostream& err) {
  absl::StatusOr<std::string> text = ReadFile(options.file);
  if (!text.ok()) return Fail(std::string(text.status().message()), err);
  char host[256] = "";
  gethostname(host, sizeof host - 1);
  const mosquitto::MosquittoImport import =
      mosquitto::ImportMosquitto({options.file, std::move(*text)}, &ReadConfFolder, host,
                                 access(kPackageToken, F_OK) == 0 ? kPackageToken : "");
  for (const std::string& note : import.notes)
    err << note << "\n";
  for (const std::string& error : import.errors)
    err << "skeinmqctl: error: " << error << "\n";
  if (!import.errors.empty()) return Fail("nothing is written", err);
  if (!ReviewInitialUsers(import.config.initial_users_file, err)) return kExitProblem;
  for (const std::string& warning : WarningsOfFiles(import.config))
    err << "skeinmqctl: warning: " << warning << "\n";
  if (options.output.empty()) {
    out << import.yaml;
    return kExitOk;
  }
  struct stat known {};
  if (!options.force && lstat(options.output.c_str(), &known) == 0)
    return Fail(options.output + ": is there already; --force replaces it", err);
  if (const absl::Status written = EditFile(options.output, 0644, import.yaml); !written.ok())
    return Fail(std::string(written.message()), err);
  out << options.output << ": written; check it with skeinmqd --check-config --config "
      << options.output << "\n";
  return kExitOk;
}

}  // namespace

void AddImportCommand(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<ImportOptions>();
  CLI::App* const command = commands->AddLocal(
      app, "import", "Write the configuration of a mosquitto.conf, and say what has no counterpart",
      options, ImportConfiguration);
  command->add_option("FILE", options->file, "The mosquitto.conf")->required();
  auto* const output = AddOption(command, "--output", "FILE", &options->output,
                                 "Write this file, not standard output");
  command->add_flag("--force", options->force, "Replace the file if it is there")->needs(output);
}

}  // namespace skein::ctl
