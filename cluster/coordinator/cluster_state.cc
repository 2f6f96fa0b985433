#include "cluster/coordinator/cluster_state.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "broker/base/absl_view.h"
#include "broker/base/typed_text.h"
#include "cluster/coordinator/placement.h"

namespace skein::cluster {
namespace {

using nlohmann::json;
using replication::Copy;
using replication::Row;
using shard::NodeNumber;

// In the order of NodeStatus.
constexpr std::array kStatusNames = {"joining", "active", "stopping", "draining", "away"};
static_assert(kStatusNames.size() == static_cast<size_t>(NodeStatus::kAway) + 1);

absl::Status Nonsense(std::string_view what) {
  return absl::DataLossError(absl::StrCat("the cluster's state makes no sense: ", AsAbsl(what)));
}

// HOST:PORT, and nothing else that gRPC would take for a target.
bool IsAddress(const std::string& text) {
  const size_t colon = text.rfind(':');
  uint32_t port = 0;
  return colon != std::string::npos && colon > 0 && colon <= 255 &&
         text.find_first_of("/, ") == std::string::npos &&
         absl::SimpleAtoi(text.substr(colon + 1), &port) && port > 0 && port <= UINT16_MAX;
}

std::string UnknownOf(json object, std::initializer_list<const char*> known) {
  for (const char* const field : known)
    object.erase(field);
  return object.empty() ? std::string() : object.dump();
}

json WithUnknown(json object, const std::string& unknown) {
  if (!unknown.empty()) object.update(json::parse(unknown));
  return object;
}

// 25255be kept the field `machine` as it found it, so the state names the process that it is of.
std::string ProcessOf(const NodeEntry& node) {
  return absl::StrCat(absl::Hex(node.store), "/", node.life);
}

std::optional<NodeEntry> ParseEntry(const json& object) {
  if (!object.is_object()) return std::nullopt;
  NodeEntry entry;
  const auto number = object.value("number", uint64_t{UINT64_MAX});
  const auto status = ParseEnum<NodeStatus>(object.value("state", std::string()), kStatusNames);
  entry.address = object.value("address", std::string());
  if (number >= shard::kMaxNodes || !status || !IsAddress(entry.address) ||
      !absl::SimpleHexAtoi(object.value("store", std::string()), &entry.store))
    return std::nullopt;
  entry.number = static_cast<NodeNumber>(number);
  entry.status = *status;
  entry.life = object.value("life", uint64_t{0});
  entry.since = object.value("since", TimeMs{0});
  entry.suspected = object.value("suspected", uint64_t{0});
  entry.zone = object.value("zone", std::string());
  entry.shards = std::min<uint32_t>(object.value("shards", 0U), shard::kMaxShardsANode);
  entry.why = object.value("why", std::string());
  if (object.value("machine_of", std::string()) == ProcessOf(entry))
    entry.machine = object.value("machine", std::string());
  entry.unknown =
      UnknownOf(object, {"number", "address", "store", "life", "state", "since", "suspected",
                         "zone", "why", "machine", "machine_of", "shards"});
  return entry;
}

// "EPOCH/SINCE:OWNER,NODE,...", or "EPOCH" if nobody owns it.
std::string FormatRow(const RowEntry& entry) {
  if (entry.row.owner == shard::kNoNode) return absl::StrCat(entry.row.epoch);
  std::string text = absl::StrCat(entry.row.epoch, "/", entry.since, ":", entry.row.owner);
  for (const Copy& copy : entry.row.in_sync) {
    if (copy.node != entry.row.owner) absl::StrAppend(&text, ",", copy.node);
  }
  return text;
}

std::optional<RowEntry> ParseRow(absl::string_view text, const ClusterState& state) {
  RowEntry entry;
  if (absl::SimpleAtoi(text, &entry.row.epoch)) return entry;
  const std::vector<absl::string_view> parts = absl::StrSplit(text, absl::ByAnyChar("/:"));
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &entry.row.epoch) ||
      !absl::SimpleAtoi(parts[1], &entry.since) || entry.since == 0 ||
      entry.since > entry.row.epoch)
    return std::nullopt;
  for (const absl::string_view each : absl::StrSplit(parts[2], ',')) {
    uint32_t number = 0;
    if (!absl::SimpleAtoi(each, &number) || number >= shard::kMaxNodes) return std::nullopt;
    const NodeEntry* const node = state.Find(static_cast<NodeNumber>(number));
    if (node == nullptr) return std::nullopt;
    if (entry.row.owner == shard::kNoNode) entry.row.owner = node->number;
    entry.row.in_sync.push_back({node->number, node->store});
  }
  std::sort(entry.row.in_sync.begin(), entry.row.in_sync.end());
  return entry;
}

// "OWNER,NODE,..." for each partition.
std::string FormatDeal(const Deal& deal) {
  return absl::StrJoin(deal, " ", [](std::string* out, const std::vector<NodeNumber>& nodes) {
    out->append(absl::StrJoin(nodes, ","));
  });
}

// Empty: it makes no sense.
Deal ParseDeal(const std::string& text) {
  Deal deal;
  for (const absl::string_view row : absl::StrSplit(text, ' ')) {
    deal.emplace_back();
    for (const absl::string_view each : absl::StrSplit(row, ',')) {
      uint32_t number = 0;
      if (!absl::SimpleAtoi(each, &number) || number >= shard::kMaxNodes) return {};
      deal.back().push_back(static_cast<NodeNumber>(number));
    }
  }
  return deal;
}

void SetRow(Row row, RowEntry* entry) {
  if (entry->row.owner != row.owner) entry->since = static_cast<uint32_t>(row.epoch);
  entry->row = std::move(row);
}

// False: nobody else has it; it is not touched.
bool TakeOut(NodeNumber node, RowEntry* entry) {
  Row row = entry->row;
  std::erase_if(row.in_sync, [node](const Copy& copy) { return copy.node == node; });
  if (row.in_sync.size() == entry->row.in_sync.size()) return true;
  if (row.in_sync.empty()) return false;
  ++row.epoch;
  if (row.owner == node) row.owner = row.in_sync.front().node;
  SetRow(std::move(row), entry);
  return true;
}

// Nobody owns it until AdoptOrphans().
void Orphan(RowEntry* entry) {
  *entry = {{entry->row.epoch + 1, shard::kNoNode, {}}, 0};
}

void GiveTo(NodeNumber owner, const ClusterState& state, RowEntry* entry) {
  SetRow({entry->row.epoch + 1, owner, {{owner, state.Find(owner)->store}}}, entry);
}

// While the cluster forms nobody can serve: what it needs is owners.
std::vector<std::vector<NodeNumber>> WantedOfJoining(ClusterState state, const CopyPolicy& policy,
                                                     TimeMs now) {
  for (auto& [name, node] : state.nodes) {
    if (node.status == NodeStatus::kJoining) node.status = NodeStatus::kActive;
  }
  return WantedBy(state, policy, now);
}

}  // namespace

void NodeEntry::SetStatus(NodeStatus next, TimeMs now) {
  if (std::exchange(status, next) != next) since = now;
  why.clear();
}

void NodeEntry::SetAway(TimeMs now, std::string evidence) {
  SetStatus(NodeStatus::kAway, now);
  suspected = 0;
  why = std::move(evidence);
}

std::string ClusterState::NameOf(NodeNumber number) const {
  for (const auto& [name, node] : nodes) {
    if (node.number == number) return name;
  }
  return {};
}

const char* NameOf(NodeStatus status) {
  return kStatusNames[static_cast<size_t>(status)];
}

const NodeEntry* ClusterState::Find(NodeNumber number) const {
  const auto found = std::find_if(nodes.begin(), nodes.end(), [number](const auto& node) {
    return node.second.number == number;
  });
  return found == nodes.end() ? nullptr : &found->second;
}

size_t ClusterState::LivingCopies(const Row& row) const {
  return static_cast<size_t>(
      std::count_if(row.in_sync.begin(), row.in_sync.end(),
                    [this](const Copy& copy) { return Find(copy.node)->counted(); }));
}

bool ClusterState::IsOnOneMachine(const Row& row) const {
  std::set<std::string> machines;
  for (const Copy& copy : row.in_sync) {
    if (Find(copy.node)->counted()) machines.insert(Find(copy.node)->machine);
  }
  return LivingCopies(row) > 1 && machines.size() == 1 && !machines.contains("");
}

std::string Format(const ClusterState& state) {
  json nodes = json::object();
  for (const auto& [name, node] : state.nodes) {
    nodes[name] = {{"number", node.number},
                   {"address", node.address},
                   {"store", absl::StrCat(absl::Hex(node.store))},
                   {"life", node.life},
                   {"state", NameOf(node.status)},
                   {"since", node.since},
                   {"shards", node.shards}};
    if (!node.zone.empty()) nodes[name]["zone"] = node.zone;
    if (!node.machine.empty())
      nodes[name].update({{"machine", node.machine}, {"machine_of", ProcessOf(node)}});
    if (node.suspected != 0) nodes[name]["suspected"] = node.suspected;
    if (!node.why.empty()) nodes[name]["why"] = node.why;
    nodes[name] = WithUnknown(nodes[name], node.unknown);
  }
  std::string rows;
  for (const RowEntry& row : state.rows)
    absl::StrAppend(&rows, rows.empty() ? "" : " ", FormatRow(row));
  json object{{"format", ClusterState::kFormat},
              {"cluster_version", state.cluster_version},
              {"id", state.id},
              {"version", state.version},
              {"nodes", std::move(nodes)},
              {"rows", rows}};
  if (!state.deal.empty())
    object.update({{"deal", FormatDeal(state.deal)}, {"dealt_for", state.dealt_for}});
  if (state.copies != 0) object["copies"] = state.copies;
  return WithUnknown(std::move(object), state.unknown).dump();
}

absl::StatusOr<ClusterState> ParseState(std::string_view text) {
  const json object = json::parse(text, nullptr, false);
  if (!object.is_object()) return Nonsense("it is no JSON object");
  try {
    ClusterState state;
    const int format = object.value("format", 0);
    state.cluster_version = std::max(object.value("cluster_version", 0U), kOldestClusterVersion);
    if (format < ClusterState::kFirstFormat || format > ClusterState::kFormat ||
        state.cluster_version > kNewestClusterVersion) {
      return absl::UnimplementedError(absl::StrCat(
          "the cluster's state has format ", format, " and cluster version ", state.cluster_version,
          "; this skeinmqd supports up to format ", ClusterState::kFormat, " and cluster version ",
          kNewestClusterVersion, ": use the newer skeinmqd"));
    }
    state.unknown = UnknownOf(object, {"format", "cluster_version", "id", "version", "nodes",
                                       "rows", "deal", "dealt_for", "copies"});
    state.copies = object.value("copies", 0U);
    state.id = object.value("id", std::string());
    state.version = object.value("version", uint64_t{0});
    std::set<NodeNumber> numbers;
    for (const auto& [name, value] : object.at("nodes").items()) {
      const std::optional<NodeEntry> entry = ParseEntry(value);
      if (!entry || !numbers.insert(entry->number).second)
        return Nonsense(absl::StrCat("node '", name, "'"));
      state.nodes[name] = *entry;
    }
    const auto rows = object.at("rows").get<std::string>();
    for (const absl::string_view each : absl::StrSplit(rows, ' ')) {
      const std::optional<RowEntry> row = ParseRow(each, state);
      if (!row) return Nonsense(absl::StrCat("row '", each, "'"));
      state.rows.push_back(*row);
    }
    state.deal = ParseDeal(object.value("deal", std::string()));
    state.dealt_for = object.value("dealt_for", std::string());
    if (object.contains("deal") && state.deal.size() != state.rows.size())
      return Nonsense("its deal");
    return state;
  } catch (const json::exception& wrong) {
    return Nonsense(wrong.what());
  }
}

absl::StatusOr<size_t> Register(const std::string& node, NodeEntry entry, ClusterState* state,
                                bool restored) {
  const auto known = state->nodes.find(node);
  if (known == state->nodes.end()) {
    entry.number = 0;
    while (state->Find(entry.number) != nullptr)
      ++entry.number;
    if (entry.number >= shard::kMaxNodes) {
      return absl::ResourceExhaustedError(absl::StrCat("the cluster has ", shard::kMaxNodes,
                                                       " nodes, which is the most there can be"));
    }
    state->nodes[node] = std::move(entry);
    return 0;
  }
  entry.number = known->second.number;
  entry.unknown = known->second.unknown;
  size_t lost = 0;
  if (known->second.store != entry.store) {
    for (RowEntry& row : state->rows) {
      if (TakeOut(entry.number, &row)) continue;
      if (restored && known->second.store == 0) {
        SetRow({row.row.epoch + 1, entry.number, {{entry.number, entry.store}}}, &row);
      } else {
        Orphan(&row);
        ++lost;
      }
    }
  } else if (known->second.counted()) {
    entry.status = NodeStatus::kJoining;
  } else {
    entry.why = known->second.why;
  }
  known->second = std::move(entry);
  return lost;
}

StoreVerdict JudgeStore(const std::string& node, replication::StoreId store, uint64_t life,
                        bool damaged, const ClusterState& state) {
  const auto known = state.nodes.find(node);
  if (known == state.nodes.end() || known->second.store != store) return StoreVerdict::kTrust;
  if (!damaged) return known->second.life >= life ? StoreVerdict::kReverted : StoreVerdict::kTrust;
  return HoldsLastCopy(known->second.number, state) ? StoreVerdict::kSalvage
                                                    : StoreVerdict::kSetAside;
}

size_t TakeOutOfSync(NodeNumber node, StoreVerdict verdict, ClusterState* state) {
  size_t orphaned = 0;
  for (RowEntry& entry : state->rows) {
    if (TakeOut(node, &entry) || verdict != StoreVerdict::kReverted) continue;
    Orphan(&entry);
    ++orphaned;
  }
  return orphaned;
}

void Change(session::PartitionId partition, NodeNumber by, const replication::Change& change,
            ClusterState* state) {
  RowEntry& entry = state->rows[partition];
  if (entry.row.epoch > change.from.epoch || entry.row.owner == shard::kNoNode) return;
  if (!state->Find(by)->counted()) return;
  // A node may have been evicted or removed, or have lost its disk, meanwhile.
  const bool possible = std::all_of(change.to.in_sync.begin(), change.to.in_sync.end(),
                                    [&](const replication::Copy& copy) {
                                      const NodeEntry* const node = state->Find(copy.node);
                                      return node != nullptr && node->store == copy.store &&
                                             (node->counted() || change.from.Has(copy));
                                    });
  const bool owned =
      std::any_of(change.to.in_sync.begin(), change.to.in_sync.end(),
                  [&](const replication::Copy& copy) { return copy.node == change.to.owner; });
  // The owner may be back since a request that waited for the store was made.
  const bool allowed = by == entry.row.owner || !state->Find(entry.row.owner)->counted();
  const bool made = possible && owned && allowed && entry.row == change.from;
  SetRow(made ? change.to : entry.row.TakenBy(entry.row.owner), &entry);
}

absl::Status Promote(session::PartitionId partition, NodeNumber node, ClusterState* state) {
  RowEntry& entry = state->rows[partition];
  const NodeEntry* const owner = state->Find(node);
  if (owner == nullptr || !owner->counted() || state->LivingCopies(entry.row) > 0)
    return absl::FailedPreconditionError("a node has come or gone meanwhile; nothing was changed");
  GiveTo(node, *state, &entry);
  return absl::OkStatus();
}

std::vector<Candidate> CandidatesOf(const ClusterState& state, const CopyPolicy& policy,
                                    TimeMs now) {
  std::vector<Candidate> candidates;
  for (const auto& [name, node] : state.nodes) {
    if (node.status == NodeStatus::kDraining || policy.HasGivenUp(node, now)) continue;
    candidates.push_back({name, node.number, node.counted(), node.status == NodeStatus::kActive,
                          node.zone, node.machine, node.shards});
  }
  const auto unnamed = [](const Candidate& each) { return each.machine.empty(); };
  if (std::any_of(candidates.begin(), candidates.end(), unnamed)) {
    for (Candidate& each : candidates)
      each.machine.clear();
  }
  return candidates;
}

void Claim(const CopyPolicy& policy, TimeMs now, ClusterState* state) {
  const auto unassigned = [](const RowEntry& entry) { return entry.row.epoch == 0; };
  if (std::none_of(state->rows.begin(), state->rows.end(), unassigned)) return;
  const auto wanted = WantedOfJoining(*state, policy, now);
  for (size_t partition = 0; partition < state->rows.size(); ++partition) {
    RowEntry& entry = state->rows[partition];
    if (unassigned(entry) && !wanted[partition].empty())
      GiveTo(wanted[partition].front(), *state, &entry);
  }
}

void ClaimAll(const std::string& node, ClusterState* state) {
  for (RowEntry& entry : state->rows)
    GiveTo(state->nodes.at(node).number, *state, &entry);
}

Adopted AdoptOrphans(const std::map<NodeNumber, LogEnds>& logs, const CopyPolicy& policy,
                     TimeMs now, ClusterState* state) {
  Adopted adopted;
  const auto wanted = WantedOfJoining(*state, policy, now);
  for (session::PartitionId partition = 0; partition < state->rows.size(); ++partition) {
    RowEntry& entry = state->rows[partition];
    const bool all_said = std::all_of(logs.begin(), logs.end(), [partition](const auto& node) {
      return node.second.contains(partition);
    });
    if (entry.row.owner != shard::kNoNode || entry.row.epoch == 0 || !all_said) continue;
    NodeNumber heir = wanted[partition].empty() ? shard::kNoNode : wanted[partition].front();
    uint64_t longest = 0;
    for (const auto& [node, ends] : logs) {
      if (ends.at(partition) <= longest) continue;
      longest = ends.at(partition);
      heir = node;
    }
    if (heir == shard::kNoNode) continue;
    ++(longest > 0 ? adopted.from_older_copies : adopted.empty);
    GiveTo(heir, *state, &entry);
  }
  return adopted;
}

absl::StatusOr<size_t> Remove(const std::string& node, ClusterState* state) {
  const auto found = state->nodes.find(node);
  if (found == state->nodes.end())
    return absl::NotFoundError(absl::StrCat("the cluster has no node '", node, "'"));
  size_t lost = 0;
  for (RowEntry& entry : state->rows) {
    if (TakeOut(found->second.number, &entry)) continue;
    ++lost;
    Orphan(&entry);
  }
  state->nodes.erase(found);
  return lost;
}

NodeEntry Awaited(NodeNumber number, TimeMs since) {
  return {number, "0.0.0.0:1", 0, 0, NodeStatus::kAway, since};
}

ClusterState FromBackup(ClusterState state, std::string id, TimeMs now) {
  constexpr uint64_t kEpochsBetweenBackups = 1'000;  // the others were made a moment later
  state.id = std::move(id);
  for (auto& [name, node] : state.nodes)
    node = Awaited(node.number, now);
  for (RowEntry& entry : state.rows) {
    entry.row.epoch += kEpochsBetweenBackups;
    if (entry.row.owner != shard::kNoNode) entry.row.in_sync = {{entry.row.owner, 0}};
  }
  return state;
}

bool HoldsLastCopy(NodeNumber node, const ClusterState& state) {
  const NodeEntry& holder = *state.Find(node);
  return std::any_of(state.rows.begin(), state.rows.end(), [&](const RowEntry& entry) {
    return entry.row.Has({node, holder.store}) &&
           state.LivingCopies(entry.row) == (holder.counted() ? 1 : 0);
  });
}

size_t CopiesOf(const std::string& node, const ClusterState& state) {
  const auto found = state.nodes.find(node);
  if (found == state.nodes.end()) return 0;
  return static_cast<size_t>(
      std::count_if(state.rows.begin(), state.rows.end(), [&](const RowEntry& entry) {
        return entry.row.Has({found->second.number, found->second.store});
      }));
}

}  // namespace skein::cluster
