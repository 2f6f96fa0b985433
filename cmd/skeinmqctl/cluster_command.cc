// `skeinmqctl cluster`: asks a running node about its cluster, or to leave it.
//
// Purpose: one function a command, over the node's admin API. Thread: called once, at start.
// Errors: one line on `err`; kExitRefused when the node says no.
#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/cluster_tables.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

struct RoutesOptions {
  std::string prefix;
  std::string node;
  std::optional<uint32_t> limit;
};

struct LeaveOptions {
  std::string dead_node;      // not the node that is asked, but that one, with its sessions
  uint32_t wait_seconds = 0;  // until the node answers no more, or so long; 0: not
};

using Json = nlohmann::json;
using Printer = bool (*)(const Json& answer, std::ostream& out, std::ostream& err);

// print: of cluster_tables.h.
int Show(AskedNode& node, const HttpRequest& request, Printer print) {
  return node.Show(request, [&](const Json& answer) { return print(answer, node.out, node.err); });
}

// A command that is one request without parameters.
NodeCommands::Command Showing(const char* method, const char* path, Printer print) {
  return [=](AskedNode& node) { return Show(node, {method, path}, print); };
}

// Whether the node stops answering in that time.
bool WaitForEnd(const ServerOptions& server, uint32_t wait_seconds) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(wait_seconds);
  while (HttpClient(server).Ask({"GET", "/livez"}).ok()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  return true;
}

// Without lose_newer nothing is given up; kExitProblem: partitions stay offline.
int ClusterRecover(AskedNode& node, bool lose_newer) {
  const auto answer =
      node.Ask({"POST", "/api/v1/cluster/recover", {}, Json{{"lose_newer", lose_newer}}.dump()});
  if (!answer) return node.code;
  Json json = Json::parse(answer->body, nullptr, false);
  if (node.json) node.out << answer->body;
  if (!json.is_object() || (!node.json && !PrintRecovery(json, node.out, node.err)))
    return node.NotUnderstood();
  return json["partitions"].empty() || json["recovered"] == true ? kExitOk : kExitProblem;
}

int ClusterRoutes(AskedNode& node, const RoutesOptions& which) {
  HttpRequest request{"GET", "/api/v1/routes"};
  if (!which.prefix.empty()) request.query.emplace_back("prefix", which.prefix);
  if (!which.node.empty()) request.query.emplace_back("node", which.node);
  if (which.limit) request.query.emplace_back("limit", std::to_string(*which.limit));
  return Show(node, request, &PrintRoutes);
}

// kExitProblem: it is not ready; `out` says what is missing.
int ClusterReady(AskedNode& node) {
  const auto answer = HttpClient(node.server).Ask({"GET", "/readyz"});
  if (!answer.ok()) return node.Fail(std::string(answer.status().message()));
  if (answer->status != 200 && answer->status != 503) return node.Refuse(*answer);
  if (node.json) {
    node.out << answer->body;
  } else if (!PrintReady(Json::parse(answer->body, nullptr, false), node.out)) {
    return node.NotUnderstood();
  }
  return answer->status == 200 ? kExitOk : kExitProblem;
}

// wait_seconds: until the last partition is gone and the clients were told, or so long; 0: not.
int ClusterDrain(AskedNode& node, uint32_t wait_seconds) {
  auto answer = node.Ask({"POST", "/api/v1/cluster/drain"});
  if (!answer) return node.code;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(wait_seconds);
  bool drained = false;
  while (wait_seconds > 0 && !drained) {
    answer = node.Ask({"GET", "/api/v1/cluster"});
    if (!answer) return node.code;
    drained = TextOf(Json::parse(answer->body, nullptr, false), "state") == "drained";
    if (drained) break;
    if (std::chrono::steady_clock::now() > deadline) {
      return node.Fail("the node has not handed over all of its partitions within " +
                       std::to_string(wait_seconds) + " s; it goes on");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  if (node.json) {
    node.out << answer->body;
  } else {
    node.out << (drained ? "drained\n"
                         : "draining; `skeinmqctl cluster status` shows how far it is\n");
  }
  return kExitOk;
}

int ClusterLeave(AskedNode& node, const LeaveOptions& how) {
  HttpRequest request{"POST", "/api/v1/cluster/leave"};
  if (!how.dead_node.empty()) {
    request.path = "/api/v1/cluster/nodes/" + how.dead_node + "/leave";
    request.body = "{\"lose_sessions\": true}";
  }
  const auto answer = node.Ask(request);
  if (!answer) return node.code;
  if (how.wait_seconds > 0 && !WaitForEnd(node.server, how.wait_seconds)) {
    return node.Fail("the node has not left within " + std::to_string(how.wait_seconds) +
                     " s; it goes on trying");
  }
  if (node.json) {
    node.out << answer->body;
  } else if (!how.dead_node.empty()) {
    node.out << "node '" << how.dead_node << "' does not belong to the cluster any more\n";
  } else if (how.wait_seconds > 0) {
    node.out << "left\n";
  } else {
    node.out << "leaving; the process ends when its partitions are with the others\n";
  }
  return kExitOk;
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
  RoutesOptions routes;
  uint32_t wait_seconds = 0;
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
  add("status", "Show the members, and the state of this node",
      Showing("GET", "/api/v1/cluster", PrintStatus));
  add("ready", "Say whether the node is ready for clients, also as the exit code", ClusterReady);
  add("partitions", "Show the node that owns each partition of the client ids",
      Showing("GET", "/api/v1/partitions", PrintPartitions));
  add("copies", "Show which nodes have each partition, and how far their logs go",
      Showing("GET", "/api/v1/copies", PrintCopies));
  add("recover", "Bring back offline partitions, or a state that the coordinator has lost",
      [line](AskedNode& node) { return ClusterRecover(node, line->lose_newer); })
      ->add_flag("--lose-newer", line->lose_newer,
                 "Yes, what only the offline nodes have is lost; without it this is only shown");
  add("finalize",
      "Raise the cluster version after an upgrade; the release before cannot run afterwards",
      Showing("POST", "/api/v1/cluster/finalize", PrintFinalized));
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
  AddOption(drain, "--wait", "SECONDS", &line->wait_seconds,
            "Wait until it is done, at most so long")
      ->check(CLI::Range(1, 86'400));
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
      ->check(CLI::Range(1, 86'400))
      ->excludes(dead);
}

}  // namespace skein::ctl
