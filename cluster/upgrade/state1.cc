#include "cluster/upgrade/state1.h"

#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/status.h"

namespace skein::cluster {
namespace {

// No node.id has a blank in it.
constexpr const char* kMissingBackups = "(missing backups)";

absl::Status BadKey(const std::string& key) {
  return absl::DataLossError(absl::StrCat("the key '", key,
                                          "' of the cluster in etcd makes no sense; nothing was "
                                          "changed. Restore a snapshot of etcd"));
}

// The values of one kind of key, by the rest of the key.
std::map<std::string, nlohmann::json> KeysOf(const State1Keys& keys, const std::string& kind) {
  std::map<std::string, nlohmann::json> found;
  for (const auto& [key, value] : keys.values) {
    if (key.starts_with(kind))
      found[key.substr(kind.size())] = nlohmann::json::parse(value, nullptr, false);
  }
  return found;
}

std::optional<uint32_t> NumberIn(const nlohmann::json& object, const char* field, uint32_t below) {
  const auto found = object.find(field);
  if (found == object.end() || !found->is_number_unsigned() || found->get<uint64_t>() >= below)
    return std::nullopt;
  return found->get<uint32_t>();
}

RowEntry AwaitedRow(uint32_t epoch, shard::NodeNumber owner) {
  return {{epoch, owner, {{owner, 0}}}, epoch};
}

absl::Status ParseTable(const State1Keys& keys, ClusterState* state) {
  for (const auto& [name, row] : KeysOf(keys, "table/")) {
    uint32_t partition = 0;
    const std::optional<uint32_t> epoch = NumberIn(row, "epoch", UINT32_MAX);
    const std::optional<uint32_t> owner = NumberIn(row, "node", shard::kMaxNodes);
    if (!absl::SimpleAtoi(name, &partition) || partition >= state->rows.size() || !epoch || !owner)
      return BadKey("table/" + name);
    // An operator may have removed the partition's owner: then the partition stays unassigned.
    if (const NodeEntry* const node = state->Find(static_cast<shard::NodeNumber>(*owner)))
      state->rows[partition] = AwaitedRow(*epoch + 1, node->number);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<State1>> ParseState1(const State1Keys& keys, TimeMs now) {
  const auto found = keys.values.find("config");
  if (found == keys.values.end()) return std::nullopt;
  const nlohmann::json config = nlohmann::json::parse(found->second, nullptr, false);
  const std::optional<uint32_t> format = NumberIn(config, "format", UINT32_MAX);
  if (format && *format > 1) return std::nullopt;
  const std::optional<uint32_t> partitions = NumberIn(config, "partitions", UINT16_MAX);
  if (!format || !partitions || !config.contains("id") || !config["id"].is_string())
    return BadKey("config");
  State1 old;
  old.state.id = config["id"].get<std::string>();
  old.state.rows.resize(*partitions);
  for (const auto& [name, node] : KeysOf(keys, "nodes/")) {
    const std::optional<uint32_t> number = NumberIn(node, "number", shard::kMaxNodes);
    if (!number || old.state.Find(static_cast<shard::NodeNumber>(*number)) != nullptr)
      return BadKey("nodes/" + name);
    old.state.nodes[name] = Awaited(static_cast<shard::NodeNumber>(*number), now);
  }
  RETURN_IF_ERROR(ParseTable(keys, &old.state));
  for (const auto& live : KeysOf(keys, "live/"))
    old.running.push_back(live.first);
  return old;
}

ClusterState AwaitBackups(std::string id, uint32_t partitions) {
  ClusterState state;
  state.id = std::move(id);
  // The placeholder counts as offline since 1970. So no copy is assigned to it, and it is forgotten
  // once it has no partition left.
  state.nodes[kMissingBackups] = Awaited(0, 0);
  state.rows.assign(partitions, AwaitedRow(1, 0));
  return state;
}

absl::StatusOr<std::vector<session::PartitionId>> ClaimFromBackup(
    const std::string& node, const std::vector<session::PartitionId>& partitions, TimeMs now,
    ClusterState* state) {
  if (!state->nodes.contains(node))
    RETURN_IF_ERROR(Register(node, Awaited(0, now), state).status());
  const shard::NodeNumber self = state->nodes.at(node).number;
  const auto missing = state->nodes.find(kMissingBackups);
  std::vector<session::PartitionId> taken;
  for (const session::PartitionId partition : partitions) {
    RowEntry& entry = state->rows[partition];
    if (missing != state->nodes.end() && entry.row.owner == missing->second.number)
      entry = AwaitedRow(static_cast<uint32_t>(entry.row.epoch + 1), self);
    if (entry.row.owner != self) taken.push_back(partition);
  }
  return taken;
}

}  // namespace skein::cluster
