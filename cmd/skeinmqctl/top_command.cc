// `skeinmqctl top`: the nodes at a glance; see admin_command.h.
#include <unistd.h>

#include <chrono>
#include <map>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

#include "absl/strings/str_format.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;

struct Totals {
  double time = 0;  // seconds
  double in = 0;
  double out = 0;
  double dropped = 0;
  double lost = 0;
};

double NumberOf(const Json& row, const char* key) {
  return row.contains(key) && row[key].is_number() ? row[key].get<double>() : 0;
}

std::string Rate(double now, double before, double seconds) {
  if (seconds <= 0 || now < before) return "-";
  return absl::StrFormat("%.0f", (now - before) / seconds);
}

std::string Milliseconds(const Json& row, const char* what) {
  const Json none;
  const Json& latency =
      row.contains("latency") && row["latency"].contains(what) ? row["latency"][what] : none;
  if (!latency.is_object() || !latency.contains("p99") || !latency["p99"].is_number()) return "-";
  return absl::StrFormat("%.1f", latency["p99"].get<double>() * 1'000);
}

void PrintNodes(const Json& json, std::map<std::string, Totals>* before, std::ostream& out) {
  std::vector<TextRow> rows = {{"NODE", "STATE", "LINKED", "PARTITIONS", "CONNECTIONS", "SESSIONS",
                                "IN/S", "OUT/S", "DROPPED/S", "QUEUED", "OUTBOX", "ACK P99 MS",
                                "DELIVER P99 MS", "LOST/S"}};
  for (const Json& row : json["nodes"]) {
    if (!row.is_object()) continue;
    const std::string node = TextOf(row, "node");
    const Totals now{NumberOf(json, "time") / 1'000, NumberOf(row, "messages_in_total"),
                     NumberOf(row, "messages_out_total"), NumberOf(row, "dropped_total"),
                     NumberOf(row, "lost_total")};
    const bool known = before->contains(node);
    const Totals last = known ? (*before)[node] : now;
    const double seconds = now.time - last.time;
    rows.push_back({node, TextOf(row, "state"), TextOf(row, "linked"), TextOf(row, "partitions"),
                    TextOf(row, "connections"), TextOf(row, "sessions"),
                    Rate(now.in, last.in, seconds), Rate(now.out, last.out, seconds),
                    Rate(now.dropped, last.dropped, seconds), TextOf(row, "queued_messages"),
                    TextOf(row, "outbox_messages"), Milliseconds(row, "publish_ack"),
                    Milliseconds(row, "publish_deliver"), Rate(now.lost, last.lost, seconds)});
    (*before)[node] = now;
  }
  PrintRows(rows, out);
  if (json.contains("silent_nodes") && !json["silent_nodes"].empty())
    out << "silent: " << json["silent_nodes"].dump() << "\n";
}

}  // namespace

int Top(AskedNode& node, bool once) {
  std::map<std::string, Totals> before;
  const bool screen = !once && !node.json && isatty(STDOUT_FILENO) != 0;
  do {
    const auto answer = node.Ask({"GET", "/api/v1/overview"});
    if (!answer) return node.code;
    const Json json = Json::parse(answer->body, nullptr, false);
    if (!json.is_object() || !json.contains("nodes") || !json["nodes"].is_array())
      return node.NotUnderstood();
    if (screen) node.out << "\x1b[H\x1b[2J";
    if (node.json) {
      node.out << answer->body;
    } else {
      PrintNodes(json, &before, node.out);
    }
    node.out.flush();
    if (!once) std::this_thread::sleep_for(std::chrono::seconds(1));
  } while (!once && node.out.good());
  return kExitOk;
}

}  // namespace skein::ctl
