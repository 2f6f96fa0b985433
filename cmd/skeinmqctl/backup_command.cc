// `skeinmqctl backup` and `skeinmqctl restore`.
//
// Purpose: a backup in an Archive is NAME/NODE/ for each node, a data directory, and then
// NAME/manifest.json with the checksum of each file: without that it is incomplete. Thread: called
// from main. Limits: a mebibyte in memory; three tries a file. Errors: one line, and an exit code.

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "broker/admin/operations/backups.h"
#include "broker/base/hash.h"
#include "broker/base/json_text.h"
#include "broker/base/random.h"
#include "broker/base/status.h"
#include "broker/server/config/cluster_peers.h"
#include "cmd/skeinmqctl/archive.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/outcomes.h"
#include "storage/rocksdb/verify.h"

namespace skein::ctl {
namespace {

struct BackupOptions {
  std::string name;  // empty: the time
  std::string to;    // empty: it stays on the nodes
  size_t keep = 0;   // so many of those in a folder that are named by their time; 0: all
};

struct RestoreOptions {
  std::string from;  // with the name of the backup
  std::string node;
  std::string data_dir;
  bool if_empty = false;  // a data directory that is in use is no error
};

namespace fs = std::filesystem;
using Json = nlohmann::json;
using Checksums = std::map<std::string, std::string>;  // by file
using Manifest = std::map<std::string, Checksums>;     // by node

constexpr const char* kManifest = "manifest.json";
constexpr const char* kClusterFile = "cluster.backup";
constexpr const char* kTimeAsName = "%E4Y%m%dT%H%M%SZ";

// As `xxhsum` prints it.
class Checksum {
 public:
  Checksum() { XXH64_reset(&state_, 0); }
  void Add(std::string_view bytes) { XXH64_update(&state_, bytes.data(), bytes.size()); }
  std::string text() const {
    return absl::StrCat(absl::Hex(XXH64_digest(&state_), absl::kZeroPad16));
  }

 private:
  XXH64_state_t state_;
};

constexpr absl::Duration kPatienceWithNodes = absl::Seconds(3);

// patience: the sum of the pauses.
absl::Status Retry(absl::Duration patience, const std::function<absl::Status()>& attempt) {
  absl::Status status = attempt();
  for (absl::Duration pause = absl::Milliseconds(250);
       patience > absl::ZeroDuration() && absl::IsUnavailable(status);
       pause = std::min(2 * pause, absl::Seconds(8))) {
    // Two backups that have failed each other must not try again at the same moment.
    absl::SleepFor(std::min(pause, patience) + absl::Milliseconds(RandomUint64() % 200));
    patience -= pause;
    status = attempt();
  }
  return status;
}

absl::Status StrangeBackupAnswer() {
  return absl::InternalError("the answer is not understood");
}

// Returns the table of partitions in a node's kClusterFile.
absl::StatusOr<std::string> TableInClusterFile(const std::string& file) {
  try {
    return Json::parse(Json::parse(file).value("state", "")).value("rows", "");
  } catch (const Json::exception&) {
    return StrangeBackupAnswer();
  }
}

// Copies a temporary backup of all nodes to an archive.
class BackupCopier {
 public:
  BackupCopier(const AskedNode& node, Archive* archive) : node_(node), archive_(*archive) {}
  ~BackupCopier() { node_.Try<ops::DeleteBackup>({{name_}}).IgnoreError(); }

  // Returns the bytes of each node.
  absl::StatusOr<std::map<std::string, uint64_t>> Run() {
    absl::StatusOr<ops::Backup> backup;
    RETURN_IF_ERROR(Retry(kPatienceWithNodes, [&] { return (backup = Make()).status(); }));
    std::map<std::string, uint64_t> sizes;
    Manifest manifest;
    for (const ops::NodeBackup& made : backup->nodes) {
      for (const auto& file : *made.files) {
        RETURN_IF_ERROR(Retry(archive_.patience(), [&] {
          return Copy(made.node, file.first, file.second, &manifest[made.node]);
        }));
        sizes[made.node] += file.second;
      }
    }
    const std::string text = Json{{"format", 1}, {"xxh64", manifest}}.dump(1) + "\n";
    const absl::Status status = Retry(archive_.patience(), [&] {
      return archive_.Put(kManifest, text.size(), [&](uint64_t at) { return text.substr(at); });
    });
    if (!status.ok()) return status;
    return sizes;
  }

 private:
  template <class Op>
  absl::StatusOr<std::string> Ask(const Question<Op>& question) {
    ASSIGN_OR_RETURN(HttpAnswer answer, node_.Try(question));
    if (answer.status == 200) return std::move(answer.body);
    const absl::StatusOr<ops::Error> error = ops::Decode<ops::Error>(answer.body);
    std::string why = error.ok() ? error->error : absl::StrCat("status ", answer.status);
    const ops::Backup backup = ops::Decode<ops::Backup>(answer.body).value_or(ops::Backup());
    for (const ops::NodeBackup& each : backup.nodes) {
      if (each.error) why += "; " + each.node + ": " + *each.error;
    }
    return absl::UnavailableError(why);
  }

  absl::StatusOr<std::string> Fetch(const std::string& node, const std::string& file, uint64_t at) {
    return Ask<ops::ReadBackup>({{name_, node, file, at}});
  }

  // Each node of the result has `files`.
  absl::StatusOr<ops::Backup> Make() {
    ASSIGN_OR_RETURN(const std::string answer,
                     Ask<ops::CreateBackup>({.body = {.name = name_, .temporary = true}}));
    absl::StatusOr<ops::Backup> made = ops::Decode<ops::Backup>(answer);
    if (!made.ok()) return StrangeBackupAnswer();
    if (!made->silent_nodes.empty())
      return absl::UnavailableError("nodes do not answer: " + CellOf(made->silent_nodes));
    // A restore believes one node's table of who has what.
    std::set<std::string> tables;
    for (const ops::NodeBackup& each : made->nodes) {
      if (!each.files) return StrangeBackupAnswer();
      if (!each.files->contains(kClusterFile)) continue;
      ASSIGN_OR_RETURN(const std::string file, Fetch(each.node, kClusterFile, 0));
      ASSIGN_OR_RETURN(const std::string table, TableInClusterFile(file));
      tables.insert(table);
    }
    if (tables.size() > 1) return absl::UnavailableError("partitions are moving; try again");
    if (made->warning) node_.Warn(*made->warning);
    return made;
  }

  absl::Status Copy(const std::string& node, const std::string& file, uint64_t bytes,
                    Checksums* sums) {
    if (!config::IsBackupName(node) || !config::IsBackupFile(file))
      return absl::InvalidArgumentError(
          absl::StrCat("no name of a backup's file: ", node, "/", file));
    Checksum sum;
    absl::Status status;
    const auto source = [&](uint64_t at) -> std::optional<std::string> {
      if (at == 0) sum = Checksum();
      absl::StatusOr<std::string> piece = Fetch(node, file, at);
      status =
          piece.ok() && piece->empty() ? absl::DataLossError(file + " ends early") : piece.status();
      if (!status.ok()) return std::nullopt;
      sum.Add(*piece);
      return *std::move(piece);
    };
    status.Update(archive_.Put(node + "/" + file, bytes, source));
    (*sums)[file] = sum.text();
    return status;
  }

  const AskedNode& node_;
  Archive& archive_;
  // On the nodes. No two runs share it: the earlier one fails instead of mixing files.
  const std::string name_ = std::to_string(absl::GetCurrentTimeNanos());
};

absl::StatusOr<Manifest> ReadManifest(Archive* archive) {
  std::string text;
  const absl::Status status = Retry(archive->patience(), [&] {
    text.clear();
    return archive->Get(
        kManifest, [&](std::string_view piece) { return text.append(piece).size() < (64u << 20); });
  });
  if (!status.ok()) return status;
  try {
    const Json json = Json::parse(text);
    if (json.at("format") == 1 && !json.at("xxh64").empty())
      return json.at("xxh64").get<Manifest>();
  } catch (const Json::exception&) {  // said below
  }
  return absl::DataLossError("manifest.json is damaged, or of a newer version");
}

// A node's tables are copied as they are, also if the node has not noticed their damage yet.
absl::Status CheckTables(const std::string& folder, const std::map<std::string, uint64_t>& nodes) {
  for (const auto& [node, bytes] : nodes) {
    const storage::VerifyReport report = storage::VerifyTables(absl::StrCat(folder, "/", node));
    if (report.problems.empty()) continue;
    return absl::DataLossError(absl::StrCat(
        "the backup is damaged, and no older one was removed: ", report.problems.front(),
        ". Run `skeinmqctl store verify` on node ", node));
  }
  return absl::OkStatus();
}

// Those that were never completed do not count.
absl::Status Prune(const std::string& folder, size_t keep) {
  std::set<fs::path, std::greater<>> newest_first;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(folder, error)) {
    absl::Time time;
    if (absl::ParseTime(kTimeAsName, entry.path().filename().string(), &time, nullptr))
      newest_first.insert(entry.path());
  }
  for (auto each = newest_first.begin(); each != newest_first.end() && !error; ++each) {
    if (keep == 0) {
      fs::remove_all(*each, error);
    } else if (fs::exists(*each / kManifest, error)) {
      --keep;
    }
  }
  return error ? absl::UnavailableError(folder + ": " + error.message()) : absl::OkStatus();
}

// The files for a node, and whose they are. One more pod of the same StatefulSet gets only what
// keeps it from forming an empty cluster.
absl::StatusOr<std::pair<std::string, Checksums>> ShareOf(const std::string& node,
                                                          const Manifest& manifest) {
  if (manifest.contains(node)) return std::pair(node, manifest.at(node));
  const auto stem = [](const std::string& name) { return name.substr(0, name.rfind('-')); };
  std::string names;
  for (const auto& [other, files] : manifest) {
    if (stem(other) == stem(node) && files.contains(kClusterFile))
      return std::pair(other, Checksums{*files.find(kClusterFile)});
    names += " " + other;
  }
  return absl::NotFoundError(absl::StrCat("the backup has no node '", node, "', but:", names));
}

absl::Status RestoreFile(Archive* archive, const std::string& from, const std::string& checksum,
                         const std::string& to) {
  return WriteBackupFile(to, [&](const Archive::Sink& sink) {
    Checksum sum;
    const absl::Status status = archive->Get(from, [&](std::string_view piece) {
      sum.Add(piece);
      return sink(piece);
    });
    return !status.ok() || sum.text() == checksum ? status
                                                  : absl::DataLossError(from + " is damaged");
  });
}

absl::Status RestoreNode(const RestoreOptions& options) {
  ASSIGN_OR_RETURN(const auto archive, OpenArchive(options.from));
  ASSIGN_OR_RETURN(const Manifest manifest, ReadManifest(archive.get()));
  ASSIGN_OR_RETURN(const auto share, ShareOf(options.node, manifest));
  std::error_code error;
  fs::remove_all(options.data_dir + "/db", error);  // of a restore that was cut short
  // Backwards, FORMAT comes last: without it a folder is no data directory.
  for (auto file = share.second.rbegin(); file != share.second.rend(); ++file) {
    if (!config::IsBackupFile(file->first)) return absl::DataLossError("manifest.json is damaged");
    const absl::Status status = Retry(archive->patience(), [&] {
      return RestoreFile(archive.get(), share.first + "/" + file->first, file->second,
                         options.data_dir + "/" + file->first);
    });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

int BackUpOnNodes(AskedNode& node, const std::string& name) {
  using Row = ops::NodeBackup;
  return ShowOutcomes<ops::CreateBackup>(node, {.body = {name}},
                                         {{"NODE", &Row::node},
                                          {"DONE", &Row::done},
                                          {"BYTES", &Row::bytes},
                                          {"PATH", &Row::path},
                                          {"ERROR", &Row::error}},
                                         [&node](const ops::Backup& backup) {
                                           if (backup.warning) node.Warn(*backup.warning);
                                         });
}

int MakeBackup(AskedNode& node, BackupOptions options) {
  if (options.name.empty())
    options.name = absl::FormatTime(kTimeAsName, absl::Now(), absl::UTCTimeZone());
  if (options.to.empty()) return BackUpOnNodes(node, options.name);
  if (!config::IsBackupName(options.name))
    return node.Fail("NAME: 1 to 64 of letters, digits, '-', '_' and '.', no '.' first",
                     kExitUsage);
  if (options.keep > 0 && options.to.starts_with("s3://"))
    return node.Fail("--keep is for folders; give the bucket a lifecycle rule", kExitUsage);
  const std::string place = options.to + (options.to.ends_with('/') ? "" : "/") + options.name;
  const auto archive = OpenArchive(place);
  if (!archive.ok()) return node.Fail(std::string(archive.status().message()), kExitUsage);
  const absl::Status found = ReadManifest(archive->get()).status();
  if (found.ok() || absl::IsDataLoss(found))
    return node.Fail(place + " is there already; take another name");
  // Without the right to list a bucket, S3 answers 403 for a file that is not there.
  if (!absl::IsNotFound(found) && !absl::IsPermissionDenied(found))
    return node.Fail(absl::StrCat("no backup: cannot find out whether ", place,
                                  " is there already: ", found.message()));
  const auto sizes = BackupCopier(node, archive->get()).Run();
  if (sizes.status() == StrangeBackupAnswer()) return node.NotUnderstood();
  if (!sizes.ok()) return node.Fail(absl::StrCat("no backup: ", sizes.status().message()));
  const absl::Status sound =
      place.starts_with("s3://") ? absl::OkStatus() : CheckTables(place, *sizes);
  if (!sound.ok()) return node.Fail(std::string(sound.message()));
  std::string text;
  for (const auto& [name, bytes] : *sizes)
    absl::StrAppend(&text, name, ": ", bytes, " bytes\n");
  node.Print(JsonText(Json{{"backup", place}, {"bytes", *sizes}}) + "\n", text + place);
  const absl::Status pruned = options.keep > 0 ? Prune(options.to, options.keep) : absl::OkStatus();
  return pruned.ok() ? kExitOk : node.Fail(std::string(pruned.message()));
}

int RestoreBackup(const RestoreOptions& options, std::ostream& out, std::ostream& err) {
  const std::string mark = options.data_dir + "/RESTORING";
  std::error_code error;
  const auto has = [&](const char* file) {
    return fs::exists(options.data_dir + "/" + file, error);
  };
  if (has("FORMAT") || has("cluster") || (has("db") && !has("RESTORING"))) {
    const std::string why = options.data_dir + " has data: nothing is restored";
    if (!options.if_empty) return Fail(why, err);
    out << why << "\n";
    return kExitOk;
  }
  absl::Status status =
      WriteBackupFile(mark, [](const Archive::Sink&) { return absl::OkStatus(); });
  if (status.ok()) status = RestoreNode(options);
  if (status.ok() || !has("db")) fs::remove(mark, error);
  if (!status.ok()) return Fail(absl::StrCat("not restored: ", status.message()), err);
  out << options.node << " is restored from " << options.from << "\n";
  err << "note: if every node is restored, users, roles and bans are as of the backup: repeat the "
         "revocations that were made since\n";
  return kExitOk;
}

}  // namespace

void AddBackupCommand(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<BackupOptions>();
  CLI::App* const backup =
      commands->Add(app, "backup", "Make a backup of each node",
                    [options](AskedNode& node) { return MakeBackup(node, *options); });
  backup->add_option("NAME", options->name, "Of the backup (default: the time)");
  auto* const to =
      AddOption(backup, "--to", "PLACE", &options->to,
                "s3://BUCKET/PREFIX or a folder here (default: each node's backup.directory)");
  AddOption(backup, "--keep", "N", &options->keep,
            "Remove all but the newest N that are named by their time")
      ->needs(to);
}

void AddRestoreCommand(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<RestoreOptions>();
  CLI::App* const command = commands->AddLocal(
      app, "restore", "Fill an empty data directory from a backup that was made with --to", options,
      RestoreBackup);
  AddDataDir(command, &options->data_dir);
  AddOption(command, "--from", "BACKUP", &options->from, "s3://BUCKET/PREFIX/NAME or FOLDER/NAME")
      ->required();
  AddOption(command, "--node", "ID", &options->node, "The node.id")->required();
  command->add_flag("--if-empty", options->if_empty, "A directory that has data is no error");
}

}  // namespace skein::ctl
