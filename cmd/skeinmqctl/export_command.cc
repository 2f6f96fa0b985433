#include <CLI/CLI.hpp>
#include <memory>
#include <ostream>

#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "storage/rocksdb/inspect.h"

namespace skein::ctl {
namespace {

struct ExportOptions {
  std::string data_dir;
  std::optional<std::string> client_id;  // only this session
  bool only_retained = false;
};

absl::Status ExportSessions(storage::StoreView& view, const ExportOptions& options,
                            std::ostream& out) {
  absl::Status status;
  uint64_t sessions = 0;
  const auto print_entry = [&](const session::ClientEntry& entry) {
    if (!options.client_id) out << ClientEntryJson(entry);
  };
  for (session::PartitionId partition = 0; partition < view.partitions(); ++partition) {
    view.ForEachSession(partition, [&](const session::SessionImage& image) {
      if (!status.ok()) return;
      if (const auto entry = LegacyEntryOf(image)) return print_entry(*entry);
      if (options.client_id && *options.client_id != image.client_id) return;
      ++sessions;
      out << SessionJson(image, /*pretty=*/false);
      status = view.ForEachQueued(image.key, [&](const session::StoredDelivery& delivery) {
        out << QueuedJson(image.client_id, delivery);
      });
    });
    view.ForEachEntry(partition, [&](const session::StoredEntry& stored) {
      if (!IsClientEntry(stored.name.kind)) {
        if (!options.client_id && stored.name.kind != EntryKind::kScheduledTime)
          out << PartitionEntryJson(partition, stored);
      } else if (const auto entry = DecodeClientEntry(partition, stored)) {
        print_entry(*entry);
      }
    });
  }
  if (!options.client_id) {
    view.ForEachEntry(session::kNodeEntries,
                      [&](const session::StoredEntry& entry) { out << CatalogEntryJson(entry); });
  } else if (status.ok() && sessions == 0) {
    return absl::NotFoundError("no session of client id '" + *options.client_id + "'");
  }
  return status;
}

int ExportStore(const ExportOptions& options, std::ostream& out, std::ostream& err) {
  const auto view = storage::StoreView::Open(options.data_dir);
  if (!view.ok()) return Fail(std::string(view.status().message()), err);
  absl::Status status;
  if (!options.only_retained) status = ExportSessions(**view, options, out);
  if (status.ok() && !options.client_id) {
    status = (*view)->ForEachRetained(
        [&](const mqtt::Message& message) { out << RetainedJson(message); });
  }
  return status.ok() ? kExitOk : Fail(std::string(status.message()), err);
}

}  // namespace

void AddExportCommand(CLI::App* store, NodeCommands* commands) {
  const auto options = std::make_shared<ExportOptions>();
  CLI::App* const command = commands->AddLocal(
      store, "export", "Print sessions, queues and retained messages as JSON lines", options,
      ExportStore);
  AddDataDir(command, &options->data_dir);
  auto* one =
      AddOption(command, kClientFlag, "ID", &options->client_id, "Only this session and its queue");
  auto* retained =
      command->add_flag("--retained", options->only_retained, "Only the retained messages");
  auto* all = command->add_flag("--all")->description("Everything (the default)");
  one->excludes(retained, all);
  retained->excludes(all);
}

}  // namespace skein::ctl
