#include "cmd/skeinmqctl/cluster_command.h"

#include <chrono>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/cluster_tables.h"
#include "cmd/skeinmqctl/commands.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;

// print: of cluster_tables.h.
int Show(AskedNode& node, const HttpRequest& request,
         bool (*print)(const Json& answer, std::ostream& out, std::ostream& err)) {
  return node.Show(request, [&](const Json& answer) { return print(answer, node.out, node.err); });
}

// Whether the node stops answering in that time.
bool WaitForEnd(const ServerOptions& server, uint32_t wait_seconds) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(wait_seconds);
  while (HttpClient(server).Ask({"GET", "/livez", {}, {}}).ok()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  return true;
}

}  // namespace

int ClusterStatus(AskedNode& node) {
  return Show(node, {"GET", "/api/v1/cluster", {}, {}}, &PrintStatus);
}

int ClusterPartitions(AskedNode& node) {
  return Show(node, {"GET", "/api/v1/partitions", {}, {}}, &PrintPartitions);
}

int ClusterCopies(AskedNode& node) {
  return Show(node, {"GET", "/api/v1/copies", {}, {}}, &PrintCopies);
}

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

int ClusterFinalize(AskedNode& node) {
  return Show(node, {"POST", "/api/v1/cluster/finalize", {}, {}}, &PrintFinalized);
}

int ClusterRoutes(AskedNode& node, const RoutesOptions& which) {
  HttpRequest request{"GET", "/api/v1/routes", {}, {}};
  if (!which.prefix.empty()) request.query.emplace_back("prefix", which.prefix);
  if (!which.node.empty()) request.query.emplace_back("node", which.node);
  if (which.limit) request.query.emplace_back("limit", std::to_string(*which.limit));
  return Show(node, request, &PrintRoutes);
}

int ClusterReady(AskedNode& node) {
  const auto answer = HttpClient(node.server).Ask({"GET", "/readyz", {}, {}});
  if (!answer.ok()) return node.Fail(std::string(answer.status().message()));
  if (answer->status != 200 && answer->status != 503) return node.Refuse(*answer);
  if (node.json) {
    node.out << answer->body;
  } else if (!PrintReady(Json::parse(answer->body, nullptr, false), node.out)) {
    return node.NotUnderstood();
  }
  return answer->status == 200 ? kExitOk : kExitProblem;
}

int ClusterDrain(AskedNode& node, uint32_t wait_seconds) {
  auto answer = node.Ask({"POST", "/api/v1/cluster/drain", {}, {}});
  if (!answer) return node.code;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(wait_seconds);
  bool drained = false;
  while (wait_seconds > 0 && !drained) {
    answer = node.Ask({"GET", "/api/v1/cluster", {}, {}});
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
  HttpRequest request{"POST", "/api/v1/cluster/leave", {}, {}};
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

}  // namespace skein::ctl
