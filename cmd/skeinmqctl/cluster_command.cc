// `skeinmqctl cluster`: asks a running node about its cluster, or to leave it.
//
// Purpose: one function a command, over the node's admin API. Thread: called once, at start.
// Errors: one line on `err`; kExitRefused when the node says no.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/differences.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"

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
// Prints an answer as tables. Returns false if it is no such answer.
using Printer = bool (*)(const Json& answer, std::ostream& out, std::ostream& err);

bool Is(const Json& json, const char* key) {
  const auto found = json.find(key);
  return found != json.end() && found->is_boolean() && found->get<bool>();
}

std::string JoinTexts(const Json& list, const char* between) {
  return absl::StrJoin(list, between, [](std::string* out, const Json& each) {
    out->append(each.is_string() ? each.get<std::string>() : "?");
  });
}

// What an operator has to know, the worst first.
void PrintRisks(const Json& json, std::ostream& out) {
  const auto tell = [&](const char* key, const char* label, const std::string& text) {
    const std::string value = TextOf(json, key);
    if (value != "0" && value != "-") out << "\n" << label << value << text << "\n";
  };
  tell("not_ready", "NOT READY: ", ".");
  tell("unfit", "UNFIT: this node stays only since the cluster cannot do without it: ", ".");
  if (Is(json, "clock_disputed"))
    out << "\nCLOCKS DISAGREE: no session or message expires on this node until they are "
           "synchronized.\n";
  for (const Json& member : json["members"]) {
    if (member.contains("reason"))
      out << "\n" << TextOf(member, "node") << " is offline: " << TextOf(member, "reason") << ".\n";
  }
  tell("offline", "OFFLINE: ",
       " partitions have no copy on a living node, and their durable clients are refused.\n"
       "Start the nodes that are offline" +
           std::string(TextOf(json, "coordinator") == "fixed"
                           ? "."
                           : "; if their disks are lost: `skeinmqctl cluster recover`."));
  if (json.contains("needed_nodes"))
    out << "NEEDED: their copies are on " << JoinTexts(json["needed_nodes"], ", ") << ".\n";
  tell("below_min", "REFUSING: ",
       " partitions have fewer copies than cluster.min_copies (" + TextOf(json, "min_copies") +
           "), and messages for them are refused.");
  tell("at_risk", "AT RISK: ",
       " partitions have had fewer than " + TextOf(json, "copies") + " copies since " +
           TextOf(json, "at_risk_since") +
           ".\nThe next failure may take their sessions offline; `skeinmqctl cluster copies` lists "
           "them.");
  if (json.contains("missing_copies"))
    out << "WHY: " << JoinTexts(json["missing_copies"], ".\nWHY: ") << ".\n";
  tell("on_one_machine", "ON ONE MACHINE: ",
       " partitions have all their copies on one machine, and go offline with it.\n"
       "Run the nodes on at least two machines, and set node.machine on all of them.");
  tell("coordinator_error", "NO FAILOVER until the coordinator is back: ", "");
  for (const Json& member : json["members"]) {
    if (!Is(member, "slow_disk") || !member.value("sync_micros", Json()).is_number()) continue;
    out << "\nSLOW DISK: " << TextOf(member, "node") << " takes "
        << member.value("sync_micros", 0) / 1'000 << " ms a sync, much longer than its peers.\n";
  }
  PrintDifferingSettings(json, "\nSETTINGS DIFFER: ", out);
}

void PrintUnfinalized(const Json& json, std::ostream& out) {
  const std::string waiting = JoinTexts(json.value("waiting_for_finalize", Json::array()), ", ");
  if (waiting.empty()) return;
  const std::string blocked = TextOf(json, "finalize_blocked");
  out << "\nNOT FINALIZED: these wait for cluster version "
      << TextOf(json, "newest_cluster_version") << ": " << waiting << ".\n"
      << (blocked == "-" ? "`skeinmqctl cluster finalize` raises it; then there is no way back."
                         : "It cannot be raised yet: " + blocked + ".")
      << "\n";
}

// "a@17 b@offline": the nodes, each with the last frame of its log.
std::string CopiesText(const Json& row, bool in_sync) {
  std::string text;
  for (const Json& copy : row.value("copies", Json::array())) {
    if (!copy.is_object() || Is(copy, "in_sync") != in_sync) continue;
    const std::string sequence = TextOf(copy, "sequence");
    text += (text.empty() ? "" : " ") + TextOf(copy, "node") + "@" +
            (sequence == "-" ? "offline" : sequence);
  }
  return text.empty() ? "-" : text;
}

std::string UnsettledText(const Json& status) {
  return JoinTexts(status.value("unsettled", Json::array()), "; ");
}

std::string SettledText(const Json& status) {
  if (!status.contains("settled")) return "not known to this node's release";
  return Is(status, "settled") ? "yes" : "no: " + UnsettledText(status);
}

std::string RebalanceText(const Json& status) {
  if (!status.contains("rebalance")) return "not known to this node's release";
  const Json& rebalance = status["rebalance"];
  const std::string reason = TextOf(rebalance, "reason");
  return TextOf(rebalance, "state") + (TextOf(rebalance, "mode") == "auto" ? " (auto)" : "") +
         (reason.empty() || reason == "-" ? "" : ": " + reason);
}

bool PrintStatus(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  const Json* const members = ListOf(json, "members");
  if (members == nullptr) return false;
  std::string coordinator = TextOf(json, "coordinator");
  if (coordinator == "etcd" || coordinator == "kubernetes")
    coordinator += Is(json, "lease") ? ", connected" : ", NOT connected, or marked offline";
  PrintRows({{"node", TextOf(json, "node")},
             {"state", TextOf(json, "state") + (Is(json, "ready") ? ", ready" : ", not ready")},
             {"cluster", TextOf(json, "cluster")},
             {"coordinator", coordinator},
             {"partitions", TextOf(json, "partitions") + ", " + TextOf(json, "moving") +
                                " on the way from here to other nodes"},
             {"copies", TextOf(json, "copies") + " a partition"},
             {"version", TextOf(json, "version")},
             {"formats", "cluster version " + TextOf(json, "cluster_version")},
             {"settled", SettledText(json)},
             {"rebalance", RebalanceText(json)}},
            out);
  out << "\n";
  std::vector<TextRow> rows = {{"NODE", "STATE", "LINK", "PARTITIONS", "ADDRESS"}};
  const auto any_has = [members](const char* key) {
    return std::any_of(members->begin(), members->end(),
                       [key](const Json& member) { return member.contains(key); });
  };
  const bool zones = any_has("zone");
  const bool machines = any_has("machine");
  if (zones) rows.back().emplace_back("ZONE");
  if (machines) rows.back().emplace_back("MACHINE");
  rows.back().emplace_back("SOCKETS");
  for (const Json& member : *members) {
    rows.push_back({TextOf(member, "node"), TextOf(member, "state"),
                    Is(member, "self")     ? "self"
                    : Is(member, "linked") ? "up"
                                           : "down",
                    TextOf(member, "partitions"), TextOf(member, "address")});
    if (zones) rows.back().push_back(TextOf(member, "zone"));
    if (machines) rows.back().push_back(TextOf(member, "machine"));
    rows.back().push_back(TextOf(member, "sockets"));
  }
  PrintRows(rows, out);
  PrintRisks(json, out);
  PrintUnfinalized(json, out);
  return true;
}

bool PrintPartitions(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  const Json* const partitions = ListOf(json, "partitions");
  if (partitions == nullptr) return false;
  std::vector<TextRow> rows = {{"PARTITION", "EPOCH", "NODE", "COPIES"}};
  for (const Json& row : *partitions) {
    const std::string copies = JoinTexts(row.value("copies", Json::array()), " ");
    rows.push_back({TextOf(row, "partition"), TextOf(row, "epoch"), TextOf(row, "node"), copies});
  }
  PrintRows(rows, out);
  return true;
}

bool PrintCopies(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  const Json* const partitions = ListOf(json, "partitions");
  if (partitions == nullptr) return false;
  std::vector<TextRow> rows = {{"PARTITION", "STATE", "OWNER", "IN SYNC", "BEHIND"}};
  for (const Json& row : *partitions)
    rows.push_back({TextOf(row, "partition"), TextOf(row, "state"), TextOf(row, "owner"),
                    CopiesText(row, true), CopiesText(row, false)});
  PrintRows(rows, out);
  return true;
}

bool PrintRecovery(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  const Json* const partitions = ListOf(json, "partitions");
  if (partitions == nullptr) return false;
  if (Is(json, "state_restored")) out << "The coordinator has the cluster's state again.\n";
  if (partitions->empty()) {
    out << "No partition is offline.\n";
    return true;
  }
  std::vector<TextRow> rows = {{"PARTITION", "IN SYNC", "OLDER COPIES", "NEW OWNER"}};
  for (const Json& row : *partitions)
    rows.push_back({TextOf(row, "partition"), CopiesText(row, true), CopiesText(row, false),
                    TextOf(row, "new_owner")});
  PrintRows(rows, out);
  out << "\n"
      << partitions->size()
      << (Is(json, "recovered")
              ? " partitions are served again.\n"
              : " partitions are offline. Nothing is lost if a node in sync comes back.\n"
                "If none will: --lose-newer goes on from the older copies, or with no sessions "
                "where there is none.\n");
  return true;
}

bool PrintFinalized(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  if (!json.contains("cluster_version")) return false;
  out << "the cluster version is " << TextOf(json, "cluster_version")
      << (Is(json, "raised") ? " now\n" : " already\n");
  return true;
}

bool PrintRoutes(const Json& json, std::ostream& out, std::ostream& err) {
  const Json* const routes = ListOf(json, "routes");
  if (routes == nullptr) return false;
  PrintTable(
      {{"NODE", "node"}, {"PARTITION", "partition"}, {"WEIGHT", "weight"}, {"FILTER", "filter"}},
      *routes, out);
  if (Is(json, "truncated"))
    err << "skeinmqctl: there are more; see --limit, --prefix and --node\n";
  TellSilent(json, err);
  return true;
}

bool PrintReady(const Json& json, std::ostream& out) {
  if (!json.is_object() || !json.contains("ready")) return false;
  out << (Is(json, "ready") ? "ready" : "not ready:");
  if (json.contains("waiting")) {
    out << " " << TextOf(json, "waiting");
  } else if (!Is(json, "ready")) {
    if (!Is(json, "serving")) out << " no clients are served;";
    if (!Is(json, "joined")) out << " it has not joined the other nodes;";
    if (!Is(json, "lease")) out << " it cannot reach all nodes, and has no lease;";
    if (Is(json, "draining")) out << " it drains;";
  }
  out << "\n";
  return true;
}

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
  while (AskServer(server, {"GET", "/livez"}).ok()) {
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
  const auto answer = AskServer(node.server, {"GET", "/readyz"});
  if (!answer.ok()) return node.Fail(answer.status());
  if (answer->status != 200 && answer->status != 503) return node.Refuse(*answer);
  if (node.json) {
    node.out << answer->body;
  } else if (!PrintReady(Json::parse(answer->body, nullptr, false), node.out)) {
    return node.NotUnderstood();
  }
  return answer->status == 200 ? kExitOk : kExitProblem;
}

// A node that does not answer, or answers that it starts, is waited for too.
int ClusterWait(AskedNode& node, uint32_t timeout_seconds) {
  using Clock = std::chrono::steady_clock;
  const auto deadline = Clock::now() + std::chrono::seconds(timeout_seconds);
  auto tell_at = Clock::now();
  for (std::string told;; std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
    constexpr int64_t kLeastSeconds = 5;  // the node itself may wait for a silent peer
    const int64_t left = std::chrono::ceil<std::chrono::seconds>(deadline - Clock::now()).count();
    const auto answer =
        AskServer(node.server, {.path = "/api/v1/cluster",
                                .seconds = std::clamp<int64_t>(left, kLeastSeconds, kAskSeconds)});
    std::string why(answer.status().message());
    if (!answer.ok() && !absl::IsUnavailable(answer.status())) return node.Fail(why);
    if (answer.ok()) {
      if (answer->status != 200 && answer->status != 503) return node.Refuse(*answer);
      const Json status = Json::parse(answer->body, nullptr, false);
      if (!status.is_object()) return node.NotUnderstood();
      if (Is(status, "settled")) return node.Print(EscapeControlsInJson(answer->body), "settled");
      if (answer->status == 200 && !status.contains("settled"))
        return node.Fail("this node's release cannot tell; ask a node that is upgraded (--server)");
      why = answer->status == 200 ? UnsettledText(status) : TextOf(status, "error");
    }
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
  return node.Print(
      answer->body,
      drained ? "drained" : "draining; `skeinmqctl cluster status` shows how far it is");
}

int ClusterRebalance(AskedNode& node, uint32_t wait_seconds) {
  auto answer = node.Ask({"POST", "/api/v1/cluster/rebalance"});
  if (!answer) return node.code;
  if (wait_seconds == 0)
    return node.Print(answer->body, "rebalancing; `skeinmqctl cluster status` shows how far it is");
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(wait_seconds);
  while (std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
    answer = node.Ask({"GET", "/api/v1/cluster"});
    if (!answer) return node.code;
    const Json status = Json::parse(answer->body, nullptr, false);
    if (!status.contains("rebalance")) return node.NotUnderstood();
    const std::string state = TextOf(status["rebalance"], "state");
    const std::string reason = TextOf(status["rebalance"], "reason");
    if (state == "stopped") return node.Fail("rebalancing has stopped: " + reason);
    if (state != "idle") continue;
    if (reason.empty() || reason == "-")
      return node.Fail("the leading node has changed or restarted");
    return node.Print(EscapeControlsInJson(answer->body), "done: " + reason);
  }
  return node.Fail("not done within " + std::to_string(wait_seconds) + " s; rebalancing goes on");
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
  if (!how.dead_node.empty())
    return node.Print(answer->body,
                      "node '" + how.dead_node + "' does not belong to the cluster any more");
  if (how.wait_seconds > 0) return node.Print(answer->body, "left");
  return node.Print(answer->body,
                    "leaving; the process ends when its partitions are with the others");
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
  add("status", "Show the members, and the state of this node",
      Showing("GET", "/api/v1/cluster", PrintStatus));
  add("ready", "Say whether the node is ready for clients, also as the exit code", ClusterReady);
  CLI::App* const wait =
      add("wait", "Wait until all moves and copies are done, and every node knows it",
          [line](AskedNode& node) { return ClusterWait(node, line->timeout_seconds); });
  AddOption(wait, "--timeout", "SECONDS", &line->timeout_seconds,
            "Fail after so long (default: 300); 0: ask once")
      ->transform(AsSeconds(0, 86'400));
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
