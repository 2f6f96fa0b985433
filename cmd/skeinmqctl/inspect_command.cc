#include <CLI/CLI.hpp>
#include <iomanip>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <vector>

#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "storage/rocksdb/inspect.h"

namespace skein::ctl {
namespace {

struct InspectOptions {
  std::string data_dir;
  std::optional<std::string> client_id;
  std::optional<uint32_t> partition;
  bool json = false;
};

using OrderedJson = nlohmann::ordered_json;
using storage::PartitionSummary;
using storage::RetainedSummary;
using storage::StoreView;

OrderedJson PartitionJson(const PartitionSummary& each) {
  OrderedJson json;
  json["partition"] = each.partition;
  json["sessions"] = each.sessions;
  json["connected"] = each.connected;
  json["subscriptions"] = each.subscriptions;
  json["queued_messages"] = each.queued_messages;
  json["queued_bytes"] = each.queued_bytes;
  json["log"] = {{"first_frame", each.first_frame},
                 {"last_frame", each.last_frame},
                 {"applied_frame", each.applied_frame}};
  return json;
}

void PrintPartition(const PartitionSummary& each, std::ostream& out) {
  out << std::setw(9) << each.partition << std::setw(12) << each.sessions << std::setw(15)
      << each.subscriptions << std::setw(12) << each.queued_messages << std::setw(15)
      << each.queued_bytes << std::setw(12) << each.last_frame << std::setw(12)
      << each.applied_frame << "\n";
}

PartitionSummary Sum(const std::vector<PartitionSummary>& partitions) {
  PartitionSummary sum;
  for (const PartitionSummary& each : partitions) {
    sum.sessions += each.sessions;
    sum.connected += each.connected;
    sum.subscriptions += each.subscriptions;
    sum.queued_messages += each.queued_messages;
    sum.queued_bytes += each.queued_bytes;
  }
  return sum;
}

void PrintStore(const StoreView& view, const std::vector<PartitionSummary>& partitions,
                const RetainedSummary& retained, std::ostream& out) {
  const PartitionSummary sum = Sum(partitions);
  out << "format           " << view.format_version() << "\n"
      << "in use           " << (view.running() ? "yes, by a running broker" : "no") << "\n"
      << "partitions       " << view.partitions() << "\n"
      << "sessions         " << sum.sessions << " (" << sum.connected << " connected)\n"
      << "subscriptions    " << sum.subscriptions << "\n"
      << "queued messages  " << sum.queued_messages << "\n"
      << "queued bytes     " << sum.queued_bytes << "\n"
      << "retained         " << retained.messages << " messages, " << retained.bytes << " bytes\n\n"
      << "partition    sessions  subscriptions      queued   queued bytes  last frame     "
         "applied\n";
  for (const PartitionSummary& each : partitions) {
    if (each.sessions > 0 || each.last_frame > 0) PrintPartition(each, out);
  }
}

int InspectAll(StoreView* view, bool json, std::ostream& out, std::ostream& err) {
  std::vector<PartitionSummary> partitions;
  for (session::PartitionId partition = 0; partition < view->partitions(); ++partition)
    partitions.push_back(view->Summarize(partition));
  const auto retained = view->SummarizeRetained();
  if (!retained.ok()) return Fail(std::string(retained.status().message()), err);
  if (!json) {
    PrintStore(*view, partitions, *retained, out);
    return kExitOk;
  }
  const PartitionSummary sum = Sum(partitions);
  OrderedJson result;
  result["format_version"] = view->format_version();
  result["in_use"] = view->running();
  result["sessions"] = sum.sessions;
  result["connected"] = sum.connected;
  result["subscriptions"] = sum.subscriptions;
  result["queued_messages"] = sum.queued_messages;
  result["queued_bytes"] = sum.queued_bytes;
  result["retained"] = {{"messages", retained->messages}, {"bytes", retained->bytes}};
  result["partitions"] = OrderedJson::array();
  for (const PartitionSummary& each : partitions)
    result["partitions"].push_back(PartitionJson(each));
  out << JsonLine(result, /*pretty=*/false);
  return kExitOk;
}

int InspectPartition(StoreView* view, session::PartitionId partition, bool json, std::ostream& out,
                     std::ostream& err) {
  if (partition >= view->partitions()) {
    return Fail("there is no partition " + std::to_string(partition) + ", the store has " +
                    std::to_string(view->partitions()),
                err);
  }
  OrderedJson result = PartitionJson(view->Summarize(partition));
  result["clients"] = OrderedJson::array();
  view->ForEachSession(partition, [&](const session::SessionImage& image) {
    if (image.client_id.starts_with('\0')) return;  // the broker's own
    result["clients"].push_back({{"client_id", image.client_id},
                                 {"connected", image.disconnected_at == kNever},
                                 {"subscriptions", image.subscriptions.size()},
                                 {"queued_messages", image.queued_messages},
                                 {"queued_bytes", image.queued_bytes}});
  });
  out << JsonLine(result, !json);
  return kExitOk;
}

int InspectSession(StoreView* view, const std::string& client_id, bool json, std::ostream& out,
                   std::ostream& err) {
  bool found = false;
  for (session::PartitionId partition = 0; partition < view->partitions() && !found; ++partition) {
    view->ForEachSession(partition, [&](const session::SessionImage& image) {
      if (image.client_id != client_id) return;
      found = true;
      out << SessionJson(image, !json);
    });
  }
  return found ? kExitOk : Fail("no session of client id '" + client_id + "'", err);
}

int InspectStore(const InspectOptions& options, std::ostream& out, std::ostream& err) {
  const auto view = StoreView::Open(options.data_dir);
  if (!view.ok()) return Fail(std::string(view.status().message()), err);
  if (options.client_id)
    return InspectSession(view->get(), *options.client_id, options.json, out, err);
  if (options.partition)
    return InspectPartition(view->get(), *options.partition, options.json, out, err);
  return InspectAll(view->get(), options.json, out, err);
}

}  // namespace

void AddInspectCommand(CLI::App* store, NodeCommands* commands) {
  const auto options = std::make_shared<InspectOptions>();
  CLI::App* const command = commands->AddLocal(
      store, "inspect", "Show what the store holds, or one session", options, InspectStore);
  AddDataDir(command, &options->data_dir);
  auto* id =
      AddOption(command, kClientFlag, "ID", &options->client_id, "Show this session in detail");
  AddOption(command, "--partition", "N", &options->partition, "Show the sessions of this partition")
      ->excludes(id);
  command->add_flag("--json", options->json, "Print one JSON object");
}

}  // namespace skein::ctl
