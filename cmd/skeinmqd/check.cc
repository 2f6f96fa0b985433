#include "cmd/skeinmqd/check.h"

#include <iostream>

#include "broker/access/users/import/initial_users.h"
#include "broker/server/config/queue_notes.h"
#include "broker/server/definitions/prepare.h"
#include "broker/server/security/absent_files.h"
#include "broker/server/security/file_remarks.h"
#include "broker/server/security/security.h"
#include "cluster/control/clustering.h"
#include "cmd/skeinmqd/admin_door.h"

namespace skein {

int CheckFiles(config::Options options) {
  config::Config& config = options.config;
  if (options.skip_absent_files) {
    for (const std::string& file : security::RemoveAbsentFiles(&config))
      config::Tell("note", {file + " is absent; what needs it is not checked"}, std::cerr);
  }
  catalog::Catalog catalog;
  security::Security security(config, &catalog, nullptr);
  absl::Status status = security.Load(config);
  config::Tell("warning", security.remarks().warnings, std::cerr);
  Remarks absent;
  security::NoteAbsentRights(config, config::LoadNodeRules(config, {}, nullptr).files, &absent);
  config::Tell("note", absent.notes, std::cerr);
  config::Tell("note", config::NotesOnFullQueues(config, options.origins), std::cerr);
  if (const std::string& file = config.initial_users_file; !file.empty())
    config::Tell("warning", users::ReadInitialUsers(file).errors(), std::cerr);
  status.Update(CheckAdminFiles(config));
  status.Update(cluster::ClusterCertificates::Check(config));
  status.Update(
      definitions::PrepareConnectors(config, options.sources.file, options.origins).status());
  if (!status.ok()) {
    std::cerr << "skeinmqd: error: " << status.message() << "\n";
    return config::kExitUsage;
  }
  std::cout << "configuration ok\n";
  return config::kExitOk;
}

}  // namespace skein
