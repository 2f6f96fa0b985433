// `skeinmqctl cluster`: asks a running node about its cluster, or to leave it.
//
// Purpose: one function a command, over the node's admin API. Thread: called once, at start.
// Errors: one line on `err`; kExitRefused when the node says no.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <ostream>
#include <thread>
#include <utility>

#include "absl/strings/str_join.h"
#include "broker/admin/operations/cluster.h"
#include "broker/admin/operations/status.h"
#include "cmd/skeinmqctl/cluster_status.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

struct LeaveOptions {
  std::string dead_node;      // not the node that is asked, but that one, with its sessions
  uint32_t wait_seconds = 0;  // until the node answers no more, or so long; 0: not
};

// "a@17 b@offline": the nodes, each with the last frame of its log.
std::string CopiesText(const ops::PartitionCopies& row, bool in_sync) {
  ops::Texts texts;
  for (const ops::PartitionCopy& copy : row.copies) {
    if (copy.in_sync == in_sync)
      texts.push_back(copy.node + "@" + (copy.sequence ? CellOf(copy.sequence) : "offline"));
  }
  return texts.empty() ? "-" : absl::StrJoin(texts, " ");
}

Column<ops::PartitionCopies> CopiesColumn(const char* title, bool in_sync) {
  return {title, [in_sync](const ops::PartitionCopies& row) { return CopiesText(row, in_sync); }};
}

int ClusterStatus(AskedNode& node) {
  return node.Show<ops::GetCluster>(
      {}, [&](const ops::Cluster& status) { PrintClusterStatus(status, node.out); });
}

int ClusterPartitions(AskedNode& node) {
  using Row = ops::PartitionOwner;
  const auto copies = [](const Row& row) {
    return absl::StrJoin(row.copies, " ",
                         [](std::string* text, const auto& name) { *text += name.value_or("?"); });
  };
  const Columns<Row> columns = {{"PARTITION", &Row::partition},
                                {"EPOCH", &Row::epoch},
                                {"NODE", &Row::node},
                                {"COPIES", copies}};
  return node.Show<ops::ListPartitions>(
      {}, [&](const ops::Partitions& answer) { PrintTable(answer.partitions, columns, node.out); });
}

int ClusterCopies(AskedNode& node) {
  using Row = ops::PartitionCopies;
  const Columns<Row> columns = {{"PARTITION", &Row::partition},
                                {"STATE", &Row::state},
                                {"OWNER", &Row::owner},
                                CopiesColumn("IN SYNC", true),
                                CopiesColumn("BEHIND", false)};
  return node.Show<ops::ListCopies>(
      {}, [&](const ops::Copies& answer) { PrintTable(answer.partitions, columns, node.out); });
}

void PrintRecovery(const ops::Recovery& recovery, std::ostream& out) {
  using Row = ops::PartitionCopies;
  if (recovery.state_restored) out << "The coordinator has the cluster's state again.\n";
  if (recovery.partitions.empty()) {
    out << "No partition is offline.\n";
    return;
  }
  const Columns<Row> columns = {{"PARTITION", &Row::partition},
                                CopiesColumn("IN SYNC", true),
                                CopiesColumn("OLDER COPIES", false),
                                {"NEW OWNER", &Row::new_owner}};
  PrintTable(recovery.partitions, columns, out);
  out << "\n"
      << recovery.partitions.size()
      << (recovery.recovered
              ? " partitions are served again.\n"
              : " partitions are offline. Nothing is lost if a node in sync comes back.\n"
                "If none will: --lose-newer goes on from the older copies, or with no sessions "
                "where there is none.\n");
}

// Without lose_newer nothing is given up; kExitProblem: partitions stay offline.
int ClusterRecover(AskedNode& node, bool lose_newer) {
  const auto answer = node.Ask<ops::RecoverCluster>({.body = {lose_newer}});
  if (!answer) return node.code;
  if (node.json) {
    node.out << answer->http.body;
  } else {
    PrintRecovery(*answer, node.out);
  }
  return answer->partitions.empty() || answer->recovered ? kExitOk : kExitProblem;
}

int ClusterFinalize(AskedNode& node) {
  return node.Show<ops::FinalizeCluster>({}, [&](const ops::Finalized& answer) {
    node.out << "the cluster version is " << answer.cluster_version
             << (answer.raised ? " now\n" : " already\n");
  });
}

int ClusterRoutes(AskedNode& node, ops::ListRoutes::Parameters which) {
  if (which.node == "") which.node.reset();
  using Row = ops::RouteEntry;
  const Columns<Row> columns = {{"NODE", &Row::node},
                                {"PARTITION", &Row::partition},
                                {"WEIGHT", &Row::weight},
                                {"FILTER", &Row::filter}};
  return node.Show<ops::ListRoutes>({which}, [&](const ops::Routes& answer) {
    PrintTable(answer.routes, columns, node.out);
    if (answer.truncated) Fail("there are more; see --limit, --prefix and --node", node.err);
    node.TellSilent(answer.silent_nodes);
  });
}

std::string ReadinessText(const ops::Readiness& readiness) {
  std::string text = readiness.ready ? "ready" : "not ready:";
  if (readiness.waiting) return text + " " + CellOf(readiness.waiting);
  if (!readiness.serving) text += " no clients are served;";
  if (!readiness.joined) text += " it has not joined the other nodes;";
  if (!readiness.lease) text += " it cannot reach all nodes, and has no lease;";
  if (readiness.draining) text += " it drains;";
  return text;
}

// kExitProblem: it is not ready; `out` says what is missing.
int ClusterReady(AskedNode& node) {
  const auto answer = node.Try<ops::GetReadiness>();
  if (!answer.ok()) return node.Fail(answer.status());
  if (answer->status != 200 && answer->status != 503) return node.Refuse(*answer);
  const auto readiness = ops::Decode<ops::Readiness>(answer->body);
  if (!readiness.ok() && !node.json) return node.NotUnderstood();
  node.Print(answer->body, readiness.ok() ? ReadinessText(*readiness) : "");
  return answer->status == 200 ? kExitOk : kExitProblem;
}

// Returns the exit code of `cluster wait`, or nothing if it has to wait for *why. A node that does
// not answer, or answers that it starts, is waited for too.
std::optional<int> AskIfSettled(AskedNode& node, int64_t seconds, std::string* why) {
  const auto answer = node.Try<ops::GetCluster>({.seconds = seconds});
  if (!answer.ok()) {
    *why = std::string(answer.status().message());
    if (absl::IsUnavailable(answer.status())) return std::nullopt;
    return node.Fail(*why);
  }
  if (answer->status == 503) {
    const auto error = ops::Decode<ops::Error>(answer->body);
    if (!error.ok()) return node.NotUnderstood();
    *why = EscapeControls(error->error);
    return std::nullopt;
  }
  if (answer->status != 200) return node.Refuse(*answer);
  const auto status = ops::Decode<ops::Cluster>(answer->body);
  if (!status.ok()) return node.NotUnderstood(status.status());
  if (status->settled) return node.Print(EscapeControlsInJson(answer->body), "settled");
  *why = UnsettledText(*status);
  return std::nullopt;
}

int ClusterWait(AskedNode& node, uint32_t timeout_seconds) {
  using Clock = std::chrono::steady_clock;
  const auto deadline = Clock::now() + std::chrono::seconds(timeout_seconds);
  auto tell_at = Clock::now();
  for (std::string told;; std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
    constexpr int64_t kLeastSeconds = 5;  // the node itself may wait for a silent peer
    const int64_t left = std::chrono::ceil<std::chrono::seconds>(deadline - Clock::now()).count();
    std::string why;
    const auto code =
        AskIfSettled(node, std::clamp<int64_t>(left, kLeastSeconds, kAskSeconds), &why);
    if (code) return *code;
    if (Clock::now() >= deadline) {
      return node.Fail("the cluster has not settled within " + std::to_string(timeout_seconds) +
                       " s: " + why);
    }
    if (Clock::now() < tell_at || std::exchange(told, why) == why) continue;
    node.err << "waiting: " << EscapeControlsInLines(why) << "\n";
    tell_at = Clock::now() + std::chrono::seconds(2);
  }
}

// wait_seconds: until the last partition is gone and the clients were told, or so long; 0: not.
int ClusterDrain(AskedNode& node, uint32_t wait_seconds) {
  if (wait_seconds == 0)
    return node.Do<ops::DrainNode>({}, "draining; `skeinmqctl cluster status` shows how far it is");
  if (!node.Ask<ops::DrainNode>()) return node.code;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(wait_seconds);
  while (const auto status = node.Ask<ops::GetCluster>()) {
    if (status->state == ops::NodeState::kDrained) return node.Print(status->http.body, "drained");
    if (std::chrono::steady_clock::now() > deadline) {
      return node.Fail("the node has not handed over all of its partitions within " +
                       std::to_string(wait_seconds) + " s; it goes on");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  return node.code;
}

int ClusterRebalance(AskedNode& node, uint32_t wait_seconds) {
  if (wait_seconds == 0)
    return node.Do<ops::RebalanceCluster>(
        {}, "rebalancing; `skeinmqctl cluster status` shows how far it is");
  if (!node.Ask<ops::RebalanceCluster>()) return node.code;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(wait_seconds);
  while (std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
    const auto status = node.Ask<ops::GetCluster>();
    if (!status) return node.code;
    const std::string reason = EscapeControls(status->rebalance.reason);
    if (status->rebalance.state == ops::RebalanceState::kStopped)
      return node.Fail("rebalancing has stopped: " + reason);
    if (status->rebalance.state != ops::RebalanceState::kIdle) continue;
    if (reason.empty()) return node.Fail("the leading node has changed or restarted");
    return node.Print(status->http.body, "done: " + reason);
  }
  return node.Fail("not done within " + std::to_string(wait_seconds) + " s; rebalancing goes on");
}

int ClusterLeave(AskedNode& node, const LeaveOptions& how) {
  if (!how.dead_node.empty()) {
    return node.Do<ops::RemoveNode>(
        {{how.dead_node}, {.lose_sessions = true}},
        "node '" + how.dead_node + "' does not belong to the cluster any more");
  }
  if (how.wait_seconds == 0)
    return node.Do<ops::LeaveCluster>(
        {}, "leaving; the process ends when its partitions are with the others");
  const auto answer = node.Ask<ops::LeaveCluster>();
  if (!answer) return node.code;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(how.wait_seconds);
  while (node.Try<ops::GetLiveness>().ok()) {
    if (std::chrono::steady_clock::now() > deadline) {
      return node.Fail("the node has not left within " + std::to_string(how.wait_seconds) +
                       " s; it goes on trying");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  return node.Print(answer->http.body, "left");
}

// As node.id: it becomes part of a URL. Empty: good.
std::string CheckNodeId(const std::string& text) {
  const bool good = std::all_of(text.begin(), text.end(), [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  });
  return good && !text.empty() ? "" : "'" + text + "' is no node id";
}

struct ClusterLine {
  std::string output = "table";
  ops::ListRoutes::Parameters routes;
  uint32_t wait_seconds = 0;
  uint32_t timeout_seconds = 300;
  LeaveOptions leave;
  bool lose_sessions = false;
  bool lose_newer = false;
};

}  // namespace

void AddClusterCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<ClusterLine>();
  CLI::App* const cluster =
      AddGroup(app, "cluster", "Ask a running node about its cluster, or to leave it");
  const auto add = [&](const char* name, const char* help, const NodeCommands::Command& command) {
    CLI::App* const sub = commands->Add(cluster, name, help, [line, command](AskedNode& node) {
      node.json |= line->output == "json";
      return command(node);
    });
    AddOption(sub, "--output", "FORM", &line->output, "table (the default) or json, as --json")
        ->check(CLI::IsMember({"table", "json"}));
    return sub;
  };
  add("status", "Show the members, and the state of this node", ClusterStatus);
  add("ready", "Say whether the node is ready for clients, also as the exit code", ClusterReady);
  CLI::App* const wait =
      add("wait", "Wait until all moves and copies are done, and every node knows it",
          [line](AskedNode& node) { return ClusterWait(node, line->timeout_seconds); });
  AddOption(wait, "--timeout", "SECONDS", &line->timeout_seconds,
            "Fail after so long (default: 300); 0: ask once")
      ->transform(AsSeconds(0, 86'400));
  add("partitions", "Show the node that owns each partition of the client ids", ClusterPartitions);
  add("copies", "Show which nodes have each partition, and how far their logs go", ClusterCopies);
  add("recover", "Bring back offline partitions, or a state that the coordinator has lost",
      [line](AskedNode& node) { return ClusterRecover(node, line->lose_newer); })
      ->add_flag("--lose-newer", line->lose_newer,
                 "Yes, what only the offline nodes have is lost; without it this is only shown");
  add("finalize",
      "Raise the cluster version after an upgrade; the release before cannot run afterwards",
      ClusterFinalize);
  CLI::App* const routes =
      add("routes", "Show where messages go, by topic filter",
          [line](AskedNode& node) { return ClusterRoutes(node, line->routes); });
  AddOption(routes, "--prefix", "TEXT", &line->routes.prefix,
            "Only filters that begin with this text");
  AddOption(routes, "--node", "ID", &line->routes.node, "Only what goes to this node");
  AddOption(routes, "--limit", "N", &line->routes.limit, "At most so many rows (default: 1000)")
      ->check(CLI::Range(1, 10'000));
  CLI::App* const drain =
      add("drain",
          "Hand all sessions of the node to the others and disconnect its "
          "clients; it runs until it is stopped",
          [line](AskedNode& node) { return ClusterDrain(node, line->wait_seconds); });
  CLI::App* const rebalance =
      add("rebalance", "Disconnect clients of the fullest nodes until all have about as many",
          [line](AskedNode& node) { return ClusterRebalance(node, line->wait_seconds); });
  for (CLI::App* const each : {drain, rebalance})
    AddOption(each, "--wait", "SECONDS", &line->wait_seconds,
              "Wait until it is done, at most so long")
        ->transform(AsSeconds(1, 86'400));
  CLI::App* const leave =
      add("leave", "Drain the node, remove it from the cluster permanently, and end it",
          [line](AskedNode& node) { return ClusterLeave(node, line->leave); });
  auto* const lose = leave->add_flag("--lose-sessions", line->lose_sessions,
                                     "With --dead-node: yes, its sessions are lost");
  auto* const dead = leave->add_option("--dead-node", line->leave.dead_node,
                                       "Remove this node instead, which has failed permanently");
  dead->type_name("ID")->check(CheckNodeId)->needs(lose);
  lose->needs(dead);
  AddOption(leave, "--wait", "SECONDS", &line->leave.wait_seconds,
            "Wait until the node has ended, at most so long")
      ->transform(AsSeconds(1, 86'400))
      ->excludes(dead);
}

}  // namespace skein::ctl
