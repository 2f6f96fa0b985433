#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>

#include "broker/base/json_text.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/node_file.h"
#include "cluster/transition/peers_file.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "storage/rocksdb/verify.h"

namespace skein::ctl {
namespace {

struct VerifyOptions {
  std::string data_dir;
  bool json = false;
};

void VerifyNodeFile(const std::string& data_dir, storage::VerifyReport* report) {
  cluster::NodeFile file{data_dir};
  if (const absl::Status loaded = file.Load(); !loaded.ok())
    return report->Problem(std::string(loaded.message()));
  if (file.state.empty()) return;
  if (const absl::Status parsed = cluster::ParseState(file.state).status(); !parsed.ok()) {
    report->Problem(data_dir + (file.restored ? "/cluster.backup: " : "/cluster: ") +
                    std::string(parsed.message()));
  }
}

void PrintJson(const storage::VerifyReport& report, std::ostream& out) {
  nlohmann::ordered_json json;
  json["sound"] = report.problem_count == 0;
  json["frames"] = report.frames;
  json["sessions"] = report.sessions;
  json["subscriptions"] = report.subscriptions;
  json["queue_entries"] = report.queue_entries;
  json["bodies"] = report.bodies;
  json["large_payloads"] = report.large_payloads;
  json["large_payload_bytes"] = report.large_payload_bytes;
  json["retained"] = report.retained;
  json["entries"] = report.entries;
  json["notes"] = report.notes;
  json["problem_count"] = report.problem_count;
  json["problems"] = report.problems;
  out << JsonText(json) << "\n";
}

void PrintText(const storage::VerifyReport& report, std::ostream& out) {
  for (const std::string& problem : report.problems)
    out << "problem: " << problem << "\n";
  if (report.problem_count > report.problems.size())
    out << "problem: and " << report.problem_count - report.problems.size() << " more\n";
  for (const std::string& note : report.notes)
    out << "note: " << note << "\n";
  if (report.large_payloads > 0) {
    out << "checked " << report.large_payloads << " large payloads of "
        << report.large_payload_bytes << " bytes\n";
  }
  if (report.entries > 0)
    out << "checked " << report.entries << " entries of the catalog, of presence and of wills\n";
  out << "checked " << report.frames << " frames, " << report.sessions << " sessions, "
      << report.subscriptions << " subscriptions, " << report.queue_entries << " queue entries, "
      << report.bodies << " shared bodies, " << report.retained << " retained messages: ";
  if (report.problem_count == 0) {
    out << "sound\n";
  } else {
    out << report.problem_count << " problems\n";
  }
}

int VerifyStore(const VerifyOptions& options, std::ostream& out, std::ostream& /*err*/) {
  storage::VerifyReport report = storage::VerifyStore(options.data_dir);
  VerifyNodeFile(options.data_dir, &report);
  if (const auto peers = cluster::PeersFile::Load(options.data_dir); !peers.ok())
    report.Problem(std::string(peers.status().message()));
  if (options.json) {
    PrintJson(report, out);
  } else {
    PrintText(report, out);
  }
  return report.problem_count == 0 ? kExitOk : kExitProblem;
}

}  // namespace

void AddVerifyCommand(CLI::App* store, NodeCommands* commands) {
  const auto options = std::make_shared<VerifyOptions>();
  CLI::App* const command = commands->AddLocal(
      store, "verify", "Read everything and check that it fits together", options, VerifyStore);
  AddDataDir(command, &options->data_dir);
  command->add_flag("--json", options->json, "Print one JSON object");
}

}  // namespace skein::ctl
