// The commands of `skeinmqctl cluster`, see node_commands.h.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cctype>
#include <memory>

#include "cmd/skeinmqctl/cluster_command.h"
#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {
namespace {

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
      app->add_subcommand("cluster", "Ask a running node about its cluster, or to leave it");
  cluster->require_subcommand(1);
  const auto add = [&](const char* name, const char* help, const NodeCommands::Command& command) {
    CLI::App* const sub = commands->Add(cluster, name, help, [line, command](AskedNode& node) {
      node.json |= line->output == "json";
      return command(node);
    });
    sub->add_option("--output", line->output, "table (the default) or json, as --json")
        ->type_name("FORM")
        ->check(CLI::IsMember({"table", "json"}));
    return sub;
  };
  add("status", "Show the members, and the state of this node", ClusterStatus);
  add("ready", "Say whether the node is ready for clients, also as the exit code", ClusterReady);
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
  routes->add_option("--prefix", line->routes.prefix, "Only filters that begin with this text")
      ->type_name("TEXT");
  routes->add_option("--node", line->routes.node, "Only what goes to this node")->type_name("ID");
  routes->add_option("--limit", line->routes.limit, "At most so many rows (default: 1000)")
      ->type_name("N")
      ->check(CLI::Range(1, 10'000));
  CLI::App* const drain =
      add("drain",
          "Hand all sessions of the node to the others and disconnect its "
          "clients; it runs until it is stopped",
          [line](AskedNode& node) { return ClusterDrain(node, line->wait_seconds); });
  drain->add_option("--wait", line->wait_seconds, "Wait until it is done, at most so long")
      ->type_name("SECONDS")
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
  leave
      ->add_option("--wait", line->leave.wait_seconds,
                   "Wait until the node has ended, at most so long")
      ->type_name("SECONDS")
      ->check(CLI::Range(1, 86'400))
      ->excludes(dead);
}

}  // namespace skein::ctl
