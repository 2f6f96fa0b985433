// What operators see of the cluster, and how a node leaves it at their word.
#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cmd/skeinmqd/clustering.h"
#include "cmd/skeinmqd/node_drain.h"
#include "storage/rocksdb/data_dir.h"

namespace skein {
namespace {

constexpr const char* kFixedList =
    "the nodes are a fixed list (cluster.peers): a node can only hand its partitions over in "
    "a cluster with etcd or Kubernetes as its coordinator";

bool Contains(const std::vector<shard::NodeNumber>& numbers, shard::NodeNumber number) {
  return std::find(numbers.begin(), numbers.end(), number) != numbers.end();
}

std::vector<cluster::Member> MembersIn(const cluster::ClusterState& state) {
  std::vector<cluster::Member> members;
  for (const auto& [name, node] : state.nodes)
    members.push_back({name, node.address, node.number});
  return members;
}

}  // namespace

Clustering::Phase Clustering::phase() const {
  if (coordinator_ == nullptr) return Phase::kMember;
  const cluster::NodeView node = coordinator_->View().node;
  if (node.intent == cluster::Intent::kLeave) return Phase::kLeaving;
  if (node.phase > cluster::NodePhase::kServing) return Phase::kAside;
  if (node.drained) return Phase::kDrained;
  return node.intent == cluster::Intent::kStay ? Phase::kMember : Phase::kDraining;
}

std::string Clustering::NameOf(uint32_t number) const {
  for (const NodeStanding& node : View().nodes) {
    if (node.member.number == number) return node.member.node;
  }
  return "#" + std::to_string(number);
}

Standing Clustering::View() const {
  Standing standing;
  if (coordinator_ == nullptr) {
    standing.table = fixed_table_;
    for (const shard::PartitionRow& row : fixed_table_)
      standing.places.push_back({row.node});
    const std::vector<shard::NodeNumber> linked = Linked();
    for (const cluster::Member& member : net_options_.members) {
      const bool live = member.number == net_options_.self || Contains(linked, member.number);
      standing.nodes.push_back({member, live, live ? "active" : "offline"});
      if (member.number != net_options_.self) continue;
      standing.nodes.back().zone = config_.node_zone;
      standing.nodes.back().machine = config_.node_machine;
    }
    for (const shard::PartitionRow& row : fixed_table_)
      standing.redundancy.offline += standing.nodes[row.node].live ? 0 : 1;
    return standing;
  }
  const cluster::CoordinatorView known = coordinator_->View();
  for (const auto& [name, node] : known.state.nodes) {
    const bool live = node.status != cluster::NodeStatus::kAway;
    const std::string address = node.store == 0 ? "" : node.address;  // it is awaited
    standing.nodes.push_back(
        {{name, address, node.number}, live, live ? cluster::NameOf(node.status) : "offline"});
    standing.nodes.back().zone = node.zone;
    standing.nodes.back().machine = node.machine;
    if (const auto why = known.node.reasons.find(node.number); why != known.node.reasons.end())
      standing.nodes.back().reason = why->second;
  }
  admin::Redundancy& redundancy = standing.redundancy;
  redundancy.copies = config_.cluster_copies;
  redundancy.min_copies = config_.cluster_min_copies;
  redundancy.causes = known.node.missing_copies;
  redundancy.at_risk_since = known.node.counts.at_risk_since;
  for (const cluster::RowEntry& entry : known.state.rows) {
    standing.table.push_back({entry.since, entry.row.owner});
    std::vector<shard::NodeNumber>& places = standing.places.emplace_back();
    for (const replication::Copy& copy : entry.row.in_sync)
      places.push_back(copy.node);
    const size_t living = known.state.LivingCopies(entry.row);
    redundancy.at_risk += living < redundancy.copies ? 1 : 0;
    redundancy.below_min += living > 0 && living < redundancy.min_copies ? 1 : 0;
    redundancy.offline += living == 0 ? 1 : 0;
    redundancy.on_one_machine += known.state.IsOnOneMachine(entry.row) ? 1 : 0;
  }
  standing.lost = known.lost;
  standing.coordinator_error = known.store_error;
  standing.state_missing = known.state_missing;
  standing.needed_nodes = cluster::FindNeededNodes(known.state, {}).nodes;
  standing.counted = known.node.counted;
  standing.may_promise = known.node.may_promise;
  standing.not_ready = known.node.not_ready;
  standing.unfit = known.node.unfit;
  standing.clock_disputed = known.node.clock_disputed;
  standing.moving = known.node.counts.moving;
  standing.silent_ms = known.node.store_silent_ms;
  return standing;
}

admin::PeerAnswers Clustering::Ask(const admin::Request& request, const std::string& node) const {
  std::vector<cluster::Member> asked;
  std::vector<shard::NodeNumber> numbers;
  for (const NodeStanding& each : View().nodes) {
    const bool self = each.member.number == net_options_.self;
    if (self || (!node.empty() && each.member.node != node)) continue;
    asked.push_back(each.member);
    numbers.push_back(each.member.number);
  }
  std::vector<std::optional<admin::Response>> told =
      net_->Ask(numbers, request, request.patience_ms);
  admin::PeerAnswers answers;
  for (size_t i = 0; i < asked.size(); ++i) {
    if (told[i].has_value()) {
      answers.answers.push_back({asked[i].node, std::move(*told[i])});
    } else {
      answers.silent.push_back(asked[i].node);
    }
  }
  return answers;
}

cluster::QueueLoad Clustering::OwnQueues() const {
  return {broker_->queues().used(), broker_->limits().max_total_queued_bytes,
          broker_->queues().largest_partitions()};
}

cluster::QueueExcess Clustering::ExcessOfLeaving() const {
  if (coordinator_ == nullptr) return {};
  cluster::CoordinatorView view = coordinator_->View();
  if (view.node.queues.contains(config_.node_id)) view.node.queues[config_.node_id] = OwnQueues();
  return cluster::FindQueueExcess(view.state, view.node.queues, [this](const std::string& node) {
    return node != config_.node_id;
  });
}

absl::Status Clustering::Intend(cluster::Intent intent) {
  if (coordinator_ == nullptr) return absl::FailedPreconditionError(kFixedList);
  if (absl::Status status = storage::CheckNoOutboxPages(config_.data_dir); !status.ok())
    return status;
  const cluster::NodeView node = coordinator_->View().node;
  if (node.phase > cluster::NodePhase::kServing)
    return absl::FailedPreconditionError(absl::StrCat(
        node.not_ready, ". Stop it, and run `cluster leave --dead-node` on another node"));
  if (!node.has_heirs && node.counts.owned > 0)
    return absl::FailedPreconditionError("no other node is there to take this one's partitions");
  if (intent == cluster::Intent::kLeave) {
    constexpr TimeMs kCensusMs = 2'000;
    broker_->TakeCensus(kCensusMs);  // renews the sizes of the partitions
    if (const cluster::QueueExcess excess = ExcessOfLeaving(); excess.bytes > 0)
      return absl::FailedPreconditionError(excess.text);
  }
  if (node.intent == cluster::Intent::kStay) {
    log_->Log(LogLevel::kInfo, "cluster.draining",
              {{"partitions", node.counts.owned}, {"why", "requested by an operator"}});
    PaceDrain(broker_, broker_->Now() + config_.cluster_drain_timeout_ms);
  }
  coordinator_->Intend(intent);
  return absl::OkStatus();
}

absl::Status Clustering::StartDrain() {
  return Intend(cluster::Intent::kDrain);
}

absl::Status Clustering::StartLeave() {
  if (statefulset_) {
    return absl::FailedPreconditionError(absl::StrCat(
        "this node is a pod of the StatefulSet ", statefulset_->name,
        ", which would start it again. Lower the number of replicas instead: the pods that are "
        "scaled away leave by themselves"));
  }
  return Intend(cluster::Intent::kLeave);
}

absl::Status Clustering::Forget(const std::string& node) {
  if (coordinator_ == nullptr) return absl::FailedPreconditionError(kFixedList);
  if (node == config_.node_id) {
    return absl::FailedPreconditionError(
        absl::StrCat("'", node, "' is this node, which lives; it can leave by itself"));
  }
  return coordinator_->Forget(node);
}

absl::StatusOr<bool> Clustering::RestoreState(bool lose_newer) {
  if (coordinator_ == nullptr) return absl::FailedPreconditionError(kFixedList);
  return coordinator_->RestoreState(lose_newer);
}

absl::Status Clustering::Recover(const admin::NewOwners& owners) {
  if (coordinator_ == nullptr) return absl::FailedPreconditionError(kFixedList);
  return coordinator_->Recover(owners);
}

std::vector<cluster::PeerVersions> Clustering::VersionsOf(
    const std::vector<cluster::Member>& members) const {
  const std::vector<cluster::PeerLink> links =
      net_ == nullptr ? std::vector<cluster::PeerLink>() : net_->Links();
  std::vector<cluster::PeerVersions> peers;
  for (const cluster::Member& member : members) {
    if (member.number == net_options_.self) continue;
    peers.push_back({member.node, std::nullopt});
    for (const cluster::PeerLink& link : links) {
      if (link.node == member.number && link.up) peers.back().versions = link.versions;
    }
  }
  return peers;
}

std::vector<cluster::PeerVersions> Clustering::Versions() const {
  return VersionsOf(coordinator_ == nullptr ? net_options_.members
                                            : MembersIn(coordinator_->View().state));
}

std::optional<uint32_t> Clustering::Committed() const {
  if (coordinator_ == nullptr) return std::nullopt;
  return coordinator_->View().state.cluster_version;
}

absl::Status Clustering::Commit(uint32_t version) {
  if (coordinator_ == nullptr) return absl::OkStatus();
  if (broker_ == nullptr) return absl::FailedPreconditionError("the node starts");
  return coordinator_->RaiseVersion(version, [this, version](const cluster::ClusterState& state) {
    return cluster::CheckSupport(version, VersionsOf(MembersIn(state)));
  });
}

void Clustering::TellNeededNodes() {
  constexpr TimeMs kSettleMs = 3'000;  // nodes that start together are still linking
  constexpr TimeMs kRemindMs = 60'000;
  const std::string& statefulset = config_.cluster_kubernetes_statefulset;
  const TimeMs now = broker_->Now();
  cluster::NeededNodes needed = cluster::FindNeededNodes(coordinator_->View().state, statefulset);
  if (needed.nodes != needed_.nodes)
    tell_needed_at_ = needed.nodes.empty() ? kNever : now + kSettleMs;
  needed_ = std::move(needed);
  if (now < tell_needed_at_) return;
  tell_needed_at_ = now + kRemindMs;
  const std::string remedy = needed_.replicas == 0
                                 ? "start them"
                                 : absl::StrCat("the StatefulSet ", statefulset, " needs at least ",
                                                needed_.replicas, " running pods");
  log_->Log(LogLevel::kError, "cluster.nodes_needed",
            {{"nodes", absl::StrJoin(needed_.nodes, ",")},
             {"partitions", needed_.partitions},
             {"text", "these nodes have the only copies of offline partitions: " + remedy}});
}

bool Clustering::Tick() {
  if (coordinator_ == nullptr) return false;
  outbox_.Run(broker_);
  TellNeededNodes();
  return left_;
}

}  // namespace skein
