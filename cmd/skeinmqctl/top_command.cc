// `skeinmqctl top`: the nodes at a glance. Thread: called from main.
#include <unistd.h>

#include <chrono>
#include <map>
#include <optional>
#include <ostream>
#include <thread>

#include "absl/strings/str_format.h"
#include "broker/admin/operations/status.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/top_command.h"

namespace skein::ctl {
namespace {

// A node's last figures, with the time of the answer that had them.
using EarlierFigures = std::map<std::string, ops::NodeFigures>;

std::string RateText(uint64_t now, uint64_t before, TimeMs elapsed) {
  if (elapsed <= 0 || now < before) return "-";
  return absl::StrFormat("%.0f",
                         static_cast<double>(now - before) * 1'000 / static_cast<double>(elapsed));
}

std::string P99Text(const ops::Latency& latency) {
  return latency.p99 ? absl::StrFormat("%.1f", *latency.p99 * 1'000) : "-";
}

void RememberFigures(const ops::Overview& overview, EarlierFigures* earlier) {
  for (const ops::NodeOverview& row : overview.nodes)
    earlier->insert_or_assign(row.node, row).first->second.time = overview.time;
}

void PrintTopRows(const ops::Overview& overview, EarlierFigures* earlier, std::ostream& out) {
  using Row = ops::NodeOverview;
  const auto rate = [&](auto total) {
    return [&, total](const Row& row) -> std::string {
      const auto last = earlier->find(row.node);
      if (last == earlier->end()) return "-";
      return RateText(row.*total, last->second.*total, overview.time - last->second.time);
    };
  };
  const Columns<Row> columns = {
      {"NODE", &Row::node},
      {"STATE", &Row::state},
      {"LINKED", &Row::linked},
      {"PARTITIONS", &Row::partitions},
      {"CONNECTIONS", &Row::connections},
      {"SESSIONS", &Row::sessions},
      {"IN/S", rate(&Row::messages_in_total)},
      {"OUT/S", rate(&Row::messages_out_total)},
      {"DROPPED/S", rate(&Row::dropped_total)},
      {"QUEUED", &Row::queued_messages},
      {"OUTBOX", &Row::outbox_messages},
      {"ACK P99 MS", [](const Row& row) { return P99Text(row.latency.publish_ack); }},
      {"DELIVER P99 MS", [](const Row& row) { return P99Text(row.latency.publish_deliver); }},
      {"LOST/S", rate(&Row::lost_total)}};
  PrintTable(overview.nodes, columns, out);
  if (!overview.silent_nodes.empty()) out << "silent: " << CellOf(overview.silent_nodes) << "\n";
  RememberFigures(overview, earlier);
}

}  // namespace

int Top(AskedNode& node, bool once) {
  EarlierFigures earlier;
  const bool screen = !once && !node.json && isatty(STDOUT_FILENO) != 0;
  if (once && !node.json) {  // a rate needs two readings
    const auto first = node.Ask<ops::GetOverview>();
    if (!first) return node.code;
    RememberFigures(*first, &earlier);
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  do {
    const int code = node.Show<ops::GetOverview>({}, [&](const ops::Overview& overview) {
      if (screen) node.out << "\x1b[H\x1b[2J";
      PrintTopRows(overview, &earlier, node.out);
    });
    if (code != kExitOk) return code;
    node.out.flush();
    if (!once) std::this_thread::sleep_for(std::chrono::seconds(1));
  } while (!once && node.out.good());
  return kExitOk;
}

}  // namespace skein::ctl
