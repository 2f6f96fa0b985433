#include "cluster/coordinator/placement.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "cluster/table/rendezvous.h"

namespace skein::cluster {
namespace {

// A node that is offline stays in the deal until it is given up, but does not enter it. So nodes
// whose clocks disagree about that moment do not undo each other's deals.
std::vector<Candidate> NodesToDeal(const ClusterState& state, const CopyPolicy& policy,
                                   TimeMs now) {
  std::vector<Candidate> nodes = CandidatesOf(state, policy, now);
  std::erase_if(nodes, [&state](const Candidate& node) {
    const auto has_it = [&node](const auto& row) {
      return absl::c_linear_search(row, node.number);
    };
    return !node.lives && !state.deal.empty() && absl::c_none_of(state.deal, has_it);
  });
  uint32_t most_shards = 0;
  for (const Candidate& node : nodes)
    most_shards = std::max(most_shards, node.shards);
  for (Candidate& node : nodes) {
    node.lives = node.serves = true;
    if (node.shards == 0) node.shards = most_shards;  // it has not started since the upgrade
  }
  return nodes;
}

std::string SignatureOf(const std::vector<Candidate>& nodes) {
  std::vector<std::string> lines;
  for (const Candidate& node : nodes)
    lines.push_back(absl::StrCat(node.number, " ", node.shards, " ", node.zone, " ", node.machine));
  return absl::StrCat(absl::Hex(DigestOf(lines)));
}

// Returns 0 if the stored deal is for other nodes.
size_t StoredCopies(const ClusterState& state, const std::vector<Candidate>& nodes) {
  return !state.deal.empty() && state.dealt_for == SignatureOf(nodes) ? state.deal[0].size() : 0;
}

// A node that was given up may return with the only copies of partitions, which should stay there.
void ReturnOfflinePartitions(ClusterState* state) {
  std::set<shard::NodeNumber> dealt;
  for (const auto& row : state->deal)
    dealt.insert(row.begin(), row.end());
  for (size_t partition = 0; partition < state->deal.size(); ++partition) {
    const replication::Row& row = state->rows[partition].row;
    if (dealt.contains(row.owner)) continue;
    for (const replication::Copy& copy : row.in_sync) {
      if (!dealt.contains(copy.node) && state->Find(copy.node)->counted())
        state->deal[partition] = {copy.node};
    }
  }
}

}  // namespace

CopyPolicy ChooseCopies(CopyPolicy configured, const ClusterState& state) {
  constexpr size_t kFormerDefault = 2;  // of the releases that did not record their number
  if (configured.copies != 0) return configured;
  const size_t dealt = state.deal.empty() ? 0 : state.deal.front().size();
  const size_t unrecorded = state.version == 0 ? kDefaultCopies : std::max(dealt, kFormerDefault);
  configured.copies =
      std::max(state.copies != 0 ? state.copies : unrecorded, configured.min_copies);
  configured.fits_nodes = true;
  return configured;
}

bool MayForget(const NodeEntry& node, const ClusterState& state, const CopyPolicy& policy,
               TimeMs now) {
  const bool scaled_away = node.since == 0;  // see GiveUpScaledAway()
  return policy.HasGivenUp(node, now) &&
         (!policy.fits_nodes || scaled_away || state.nodes.size() > policy.CopiesIn(state));
}

Deal DealOf(const ClusterState& state, const CopyPolicy& policy, TimeMs now) {
  const std::vector<Candidate> nodes = NodesToDeal(state, policy, now);
  if (nodes.empty()) return Deal(state.rows.size());
  const size_t copies = policy.CopiesIn(state);
  if (StoredCopies(state, nodes) == std::min(copies, nodes.size())) return state.deal;
  Deal before = state.deal;
  // The first deal begins where older cluster versions have put the partitions.
  for (auto partition = static_cast<uint32_t>(before.size()); partition < state.rows.size();
       ++partition)
    before.push_back(Wanted(partition, nodes, copies, policy.min_copies));
  return Redeal(before, nodes, copies);
}

void StoreDeal(const CopyPolicy& policy, TimeMs now, ClusterState* state) {
  // A drained node may come back to its partitions, and lends its quota to their owners until then.
  const auto drains = [](const auto& node) { return node.second.status == NodeStatus::kDraining; };
  if (absl::c_any_of(state->nodes, drains)) return;
  const std::vector<Candidate> nodes = NodesToDeal(*state, policy, now);
  // Not for fewer copies: nodes differ in cluster.copies while a change of it is rolled out.
  if (StoredCopies(*state, nodes) >= std::min(policy.CopiesIn(*state), nodes.size())) return;
  ReturnOfflinePartitions(state);
  state->deal = DealOf(*state, policy, now);
  state->dealt_for = SignatureOf(nodes);
}

Deal WantedBy(const ClusterState& state, const CopyPolicy& policy, TimeMs now, const Deal& deal) {
  const std::vector<Candidate> candidates = CandidatesOf(state, policy, now);
  const auto serves = [&candidates](shard::NodeNumber number) {
    const auto node = std::ranges::find(candidates, number, &Candidate::number);
    return node != candidates.end() && node->serves;
  };
  Deal wanted;
  for (uint32_t partition = 0; partition < state.rows.size(); ++partition) {
    std::vector<shard::NodeNumber> first = deal[partition];
    size_t copies = policy.CopiesIn(state);
    // The present owner keeps the partition until the dealt one serves, so that it moves only once.
    const shard::NodeNumber owner = state.rows[partition].row.owner;
    if (!first.empty() && !serves(first.front()) && serves(owner)) {
      copies += std::erase(first, owner) == 0 ? 1 : 0;
      first.insert(first.begin(), owner);
    }
    wanted.push_back(Wanted(partition, candidates, copies, policy.min_copies, first));
  }
  return wanted;
}

}  // namespace skein::cluster
