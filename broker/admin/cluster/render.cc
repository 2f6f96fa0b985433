#include "broker/admin/cluster/render.h"
#include "broker/admin/cluster/differences.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

namespace skein::admin {
namespace {

Json NumberOrNull(const std::optional<double>& number) {
  return number ? Json(*number) : Json();
}

Json LatencyJson(const Latency& latency) {
  return {{"p50", NumberOrNull(latency.p50)}, {"p99", NumberOrNull(latency.p99)}};
}

void AddDrops(const NodeFigures& figures, Json* row) {
  uint64_t dropped = 0;
  uint64_t lost = 0;
  Json by_reason = Json::object();
  for (size_t reason = 0; reason < figures.dropped.size(); ++reason) {
    const uint64_t messages = figures.dropped[reason];
    dropped += messages;
    if (messages == 0 || !IsLoss(static_cast<DropReason>(reason))) continue;
    lost += messages;
    by_reason[std::string(kDropReasonNames[reason])] = messages;
  }
  (*row)["dropped_total"] = dropped;
  (*row)["lost_total"] = lost;
  (*row)["lost_by_reason"] = by_reason;
  (*row)["no_subscriber_total"] = figures.dropped[static_cast<size_t>(DropReason::kNoSubscriber)];
}

void AddFigures(const NodeFigures& figures, Json* row) {
  (*row)["time"] = figures.time;
  (*row)["uptime_seconds"] = figures.uptime_ms / 1'000;
  (*row)["connections"] = figures.connections;
  (*row)["sessions"] = figures.sessions;
  (*row)["subscriptions"] = figures.subscriptions;
  (*row)["retained_messages"] = figures.retained_messages;
  (*row)["queued_messages"] = figures.queued_messages;
  (*row)["messages_in_total"] = figures.messages_in;
  (*row)["messages_out_total"] = figures.messages_out;
  (*row)["bytes_in_total"] = figures.bytes_in;
  (*row)["bytes_out_total"] = figures.bytes_out;
  AddDrops(figures, row);
  (*row)["cpu_seconds_total"] = static_cast<double>(figures.cpu_ms) / 1'000;
  (*row)["memory_bytes"] = figures.memory_bytes;
  (*row)["latency"] = {{"publish_ack", LatencyJson(figures.publish_ack)},
                       {"publish_deliver", LatencyJson(figures.publish_deliver)}};
}

// Default details for disconnect reasons that come without one. Sessions do not store these texts.
constexpr auto kUsualDetails = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"client", "the client sent DISCONNECT"},
    {"closed", "the network connection ended without DISCONNECT"},
    {"transport_error", "TLS or WebSocket failed"},
    {"draining", "the session moved to another node"},
    {session::kNodeLost, "a node that served the connection failed or became unreachable"},
    {session::kReasonUnknown, "the reason was not stored before cluster version 2"},
});

Json DetailOf(const session::LastSeen& seen) {
  const auto usual = std::find_if(kUsualDetails.begin(), kUsualDetails.end(),
                                  [&](const auto& each) { return each.first == seen.reason; });
  if (!seen.detail.empty() || usual == kUsualDetails.end()) return OrNull(seen.detail);
  return usual->second;
}

}  // namespace

Json NodeJson(shard::NodeNumber number, const ClusterStatus& cluster) {
  const auto found = std::find_if(cluster.members.begin(), cluster.members.end(),
                                  [&](const auto& member) { return member.number == number; });
  return found == cluster.members.end() ? Json() : Json(found->node);
}

std::optional<shard::NodeNumber> NumberOfNode(const std::string& name,
                                              const ClusterStatus& cluster) {
  for (const ClusterMember& member : cluster.members) {
    if (member.node == name) return member.number;
  }
  return std::nullopt;
}

Json OverviewJson(const NodeOverview& overview, const ClusterStatus& cluster, bool history) {
  Json row;
  row["node"] = cluster.node;
  row["version"] = cluster.version;
  row["state"] = cluster.state;
  size_t linked = 0;
  size_t partitions = 0;
  for (const ClusterMember& member : cluster.members) {
    linked += member.linked && !member.self ? 1 : 0;
    if (member.self) partitions = member.partitions;
  }
  row["linked"] = linked;
  AddFigures(overview, &row);
  row["routes"] = overview.routes;
  row["partitions"] = partitions;
  row["outbox_messages"] = overview.outbox_messages;
  row["reload_refused"] = overview.reload_refused;
  row["dropping_clients"] = Json::array();
  for (const inspect::DroppingClient& client : overview.dropping_clients) {
    row["dropping_clients"].push_back({{"client_id", client.client_id},
                                       {"limit", std::string(client.limit)},
                                       {"dropped_messages", client.dropped}});
  }
  row["websocket_listeners"] = Json::array();
  for (const NodeOverview::Door& door : overview.websocket_listeners)
    row["websocket_listeners"].push_back({{"name", door.name}, {"url", door.url}});
  row["listeners"] = Json::array();
  for (const NodeOverview::Listener& each : overview.listeners) {
    row["listeners"].push_back(
        {{"name", each.name}, {"url", each.url}, {"connections", each.connections}});
  }
  const bool has_disk = overview.disk_size_bytes > 0;
  row["disk_free_bytes"] = has_disk ? Json(overview.disk_free_bytes) : Json();
  row["disk_size_bytes"] = has_disk ? Json(overview.disk_size_bytes) : Json();
  if (history) {
    row["history"] = Json::array();
    for (const NodeFigures& figures : overview.history)
      AddFigures(figures, &row["history"].emplace_back());
  }
  Json json;
  json["nodes"] = Json::array({row});
  return json;
}

Json HistoryJson(const std::string& node, const std::vector<NodeFigures>& minutes) {
  Json row = {{"node", node}, {"history", Json::array()}};
  for (const NodeFigures& figures : minutes)
    AddFigures(figures, &row["history"].emplace_back());
  return {{"nodes", Json::array({row})}};
}

std::string RenderReadiness(const Readiness& readiness) {
  Json json;
  json["ok"] = readiness.ready();
  json["reasons"] = Json::array();
  const auto unless = [&](bool good, const char* reason) {
    if (!good) json["reasons"].push_back(reason);
  };
  unless(readiness.waiting.empty(), readiness.waiting.c_str());
  unless(readiness.problem.empty(), readiness.problem.c_str());
  unless(readiness.serving, "clients are not let in yet");
  unless(readiness.joined, "what the other nodes' clients subscribe to is not known yet");
  unless(readiness.lease, "the lease is lost, and not all nodes can be reached");
  unless(!readiness.draining, "the node is draining");
  json["ready"] = readiness.ready();
  json["serving"] = readiness.serving;
  json["joined"] = readiness.joined;
  json["lease"] = readiness.lease;
  json["draining"] = readiness.draining;
  if (!readiness.waiting.empty()) json["waiting"] = readiness.waiting;
  return TextOf(json);
}

std::string RenderCluster(const ClusterStatus& status, bool ready,
                          const std::vector<std::string>& unsettled) {
  Json json;
  json["node"] = status.node;
  json["number"] = status.number;
  json["version"] = status.version;
  json["cluster_version"] = status.cluster_version.current;
  json["newest_cluster_version"] = status.cluster_version.newest;
  json["waiting_for_finalize"] = status.cluster_version.waiting;
  json["finalize_blocked"] = OrNull(status.cluster_version.blocker);
  json["cluster"] = status.cluster;
  json["coordinator"] = status.coordinator;
  json["lease"] = status.lease ? Json(*status.lease) : Json();
  json["state"] = status.state;
  json["ready"] = ready;
  if (!status.not_ready.empty()) json["not_ready"] = status.not_ready;
  if (!status.unfit.empty()) json["unfit"] = status.unfit;
  if (status.clock_disputed) json["clock_disputed"] = true;
  json["partitions"] = status.partitions;
  json["moving"] = status.moving;
  json["settled"] = unsettled.empty();
  json["unsettled"] = unsettled;
  json["state_version"] = status.state_version;
  json["rebalance"] = {{"mode", status.rebalance.automatic ? "auto" : "off"},
                       {"state", status.rebalance.state},
                       {"reason", status.rebalance.reason}};
  json["coordinator_error"] = OrNull(status.coordinator_error);
  json["copies"] = status.redundancy.copies;
  json["min_copies"] = status.redundancy.min_copies;
  json["at_risk"] = status.redundancy.at_risk;
  json["below_min"] = status.redundancy.below_min;
  json["offline"] = status.redundancy.offline;
  json["on_one_machine"] = status.redundancy.on_one_machine;
  if (!status.redundancy.causes.empty()) json["missing_copies"] = status.redundancy.causes;
  if (!status.needed_nodes.empty()) json["needed_nodes"] = status.needed_nodes;
  if (!status.settings.empty()) json[kDigestsField] = status.settings;
  if (!status.differing_settings.empty())
    json["differing_settings"] = DifferencesJson(status.differing_settings);
  json["at_risk_since"] = TimeOf(status.redundancy.at_risk_since);
  json["members"] = Json::array();
  for (const ClusterMember& member : status.members) {
    Json each;
    each["node"] = member.node;
    each["number"] = member.number;
    each["address"] = member.address;
    each["state"] = member.state;
    if (!member.reason.empty()) each["reason"] = member.reason;
    if (!member.zone.empty()) each["zone"] = member.zone;
    if (!member.machine.empty()) each["machine"] = member.machine;
    each["self"] = member.self;
    each["linked"] = member.linked;
    each["partitions"] = member.partitions;
    if (member.sockets) each["sockets"] = *member.sockets;
    if (member.sync_micros) each["sync_micros"] = *member.sync_micros;
    if (member.slow_disk) each["slow_disk"] = true;
    json["members"].push_back(std::move(each));
  }
  return TextOf(json);
}

std::string RenderTable(const std::vector<PlacedPartition>& table, const ClusterStatus& cluster) {
  Json json;
  json["partitions"] = Json::array();
  for (size_t partition = 0; partition < table.size(); ++partition) {
    const auto& [row, copies] = table[partition];
    Json nodes = Json::array();
    for (const shard::NodeNumber node : copies)
      nodes.push_back(NodeJson(node, cluster));
    json["partitions"].push_back({{"partition", partition},
                                  {"epoch", row.epoch},
                                  {"node", NodeJson(row.node, cluster)},
                                  {"copies", std::move(nodes)}});
  }
  return TextOf(json);
}

std::string RenderRoutes(const inspect::RouteList& routes, const ClusterStatus& cluster) {
  Json json;
  json["routes"] = Json::array();
  for (const inspect::RouteRow& row : routes.rows) {
    Json each;
    each["filter"] = row.filter;
    each["partition"] = row.partition ? Json(*row.partition) : Json();
    each["node"] = NodeJson(row.node, cluster);
    each["weight"] = row.weight;
    json["routes"].push_back(std::move(each));
  }
  json["truncated"] = routes.truncated;
  json["silent_nodes"] = Json::array();
  return TextOf(json);
}

Json LastSeenJson(const session::LastSeen& seen, const std::string& user_name,
                  const ClusterStatus& cluster) {
  const bool node_known = seen.node != session::LastSeen::kUnknownNode;
  Json json;
  json["at"] = TimeOf(seen.at);
  json["connected_at"] = TimeOf(seen.connected_at);
  json["disconnected_at"] = TimeOf(seen.disconnected_at);
  json["node"] = node_known ? NodeJson(static_cast<shard::NodeNumber>(seen.node), cluster) : Json();
  json["listener"] = OrNull(seen.listener);
  json["address"] = OrNull(seen.address);
  json["username"] = OrNull(user_name);
  json["reason"] = seen.reason;
  json["detail"] = DetailOf(seen);
  return json;
}

std::string LastSeenText(const Json& seen) {
  std::string text = "last seen";
  const auto add = [&](const char* words, const char* field) {
    if (seen.contains(field) && seen[field].is_string())
      text.append(words).append(seen[field].get<std::string>());
  };
  add(" at ", "at");
  add(" from ", "address");
  add(" as user ", "username");
  add(" on node ", "node");
  add(", listener ", "listener");
  add("; offline since ", "disconnected_at");
  add(", reason ", "reason");
  if (seen.value("detail", Json()) != seen.value("reason", Json())) add(": ", "detail");
  return text;
}

}  // namespace skein::admin
