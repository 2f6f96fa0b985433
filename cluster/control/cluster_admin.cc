#include "cluster/control/cluster_admin.h"

#include <optional>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/coordinator/node_drain.h"

namespace skein::cluster {
namespace {

constexpr const char* kFixedList =
    "the nodes are a fixed list (cluster.peers): a node can only hand its partitions over in "
    "a cluster with etcd or Kubernetes as its coordinator";

// Sets what only a coordinator measures.
void SetWithoutCoordinator(ops::Cluster* status) {
  status->copies = 1;
  status->min_copies = 1;
}

ops::MemberState MemberStateOf(NodeStatus status) {
  switch (status) {
    case NodeStatus::kJoining:
      return ops::MemberState::kJoining;
    case NodeStatus::kActive:
      return ops::MemberState::kActive;
    case NodeStatus::kStopping:
      return ops::MemberState::kStopping;
    case NodeStatus::kDraining:
      return ops::MemberState::kDraining;
    case NodeStatus::kAway:
      break;
  }
  return ops::MemberState::kOffline;
}

std::vector<ops::Member> MembersOf(const CoordinatorView& known) {
  std::vector<ops::Member> members;
  for (const auto& [name, node] : known.state.nodes) {
    const std::string address = node.store == 0 ? "" : node.address;  // it is awaited
    members.push_back({name, node.number, address, MemberStateOf(node.status)});
    ops::Member& member = members.back();
    member.zone = ops::UnlessEmpty(node.zone);
    member.machine = ops::UnlessEmpty(node.machine);
    if (absl::c_linear_search(known.node.counts.retired, node.number)) member.retired = true;
    if (const auto why = known.node.reasons.find(node.number); why != known.node.reasons.end())
      member.reason = ops::UnlessEmpty(why->second);
  }
  return members;
}

}  // namespace

ops::Cluster StatusOfSingleNode(const config::Config& config, size_t partitions) {
  ops::Cluster status{.coordinator = ops::CoordinatorKind::kNone, .partitions = partitions};
  SetWithoutCoordinator(&status);
  status.members.push_back({.node = config.node_id,
                            .state = ops::MemberState::kActive,
                            .zone = ops::UnlessEmpty(config.node_zone),
                            .machine = ops::UnlessEmpty(config.node_machine),
                            .self = true,
                            .linked = true,
                            .partitions = partitions});
  return status;
}

ClusterAdmin::Phase ClusterAdmin::phase() const {
  if (parts_.coordinator == nullptr) return Phase::kMember;
  const NodeView node = parts_.coordinator->View().node;
  if (node.intent == Intent::kLeave) return Phase::kLeaving;
  if (node.phase > NodePhase::kServing) return Phase::kAside;
  if (node.drained) return Phase::kDrained;
  return node.intent == Intent::kStay ? Phase::kMember : Phase::kDraining;
}

std::string ClusterAdmin::NameOf(uint32_t number) const {
  for (const Member& member : Members()) {
    if (member.number == number) return member.node;
  }
  return "#" + std::to_string(number);
}

ClusterView ClusterAdmin::ViewOfFixedList(const std::vector<shard::NodeNumber>& linked) const {
  ClusterView view;
  ops::Cluster& status = view.status;
  status.coordinator = ops::CoordinatorKind::kFixed;
  SetWithoutCoordinator(&status);
  const auto lives = [&](shard::NodeNumber node) {
    return node == parts_.self || absl::c_linear_search(linked, node);
  };
  for (const Member& member : parts_.fixed_members) {
    status.members.push_back(
        {member.node, member.number, member.address,
         lives(member.number) ? ops::MemberState::kActive : ops::MemberState::kOffline});
    if (member.number != parts_.self) continue;
    status.members.back().zone = ops::UnlessEmpty(config_.node_zone);
    status.members.back().machine = ops::UnlessEmpty(config_.node_machine);
  }
  for (const shard::PartitionRow& row : parts_.fixed_table) {
    view.table.push_back({row, {row.node}});
    status.offline += lives(row.node) ? 0 : 1;
  }
  return view;
}

ClusterView ClusterAdmin::ViewOfCoordinator() const {
  const CoordinatorView known = parts_.coordinator->View();
  ClusterView view{
      {}, {}, known.node.may_promise, known.lost, known.node.store_silent_ms, known.state_missing};
  ops::Cluster& status = view.status;
  status.members = MembersOf(known);
  status.copies = parts_.coordinator->policy().DueCopies(known.state);
  status.min_copies = config_.cluster_min_copies;
  status.missing_copies = ops::UnlessEmpty(known.node.missing_copies);
  status.at_risk_since = ops::TimeOrNull(known.node.counts.at_risk_since);
  for (const RowEntry& entry : known.state.rows) {
    view.table.push_back({{entry.since, entry.row.owner}, {}});
    for (const replication::Copy& copy : entry.row.in_sync)
      view.table.back().copies.push_back(copy.node);
    const size_t living = known.state.LivingCopies(entry.row);
    status.at_risk += living < status.copies ? 1 : 0;
    status.below_min += living > 0 && living < status.min_copies ? 1 : 0;
    status.offline += living == 0 ? 1 : 0;
    status.on_one_machine += known.state.IsOnOneMachine(entry.row) ? 1 : 0;
  }
  status.coordinator = config_.cluster_etcd.empty() ? ops::CoordinatorKind::kKubernetes
                                                    : ops::CoordinatorKind::kEtcd;
  status.coordinator_error = ops::OrNull(known.store_error);
  status.needed_nodes = ops::UnlessEmpty(FindNeededNodes(known.state, {}).nodes);
  status.lease = known.node.counted;
  status.not_ready = ops::UnlessEmpty(known.node.not_ready);
  status.unfit = ops::UnlessEmpty(known.node.unfit);
  if (known.node.clock_disputed) status.clock_disputed = true;
  status.moving = known.node.counts.moving;
  status.state_version = known.state.version;
  status.to_move = known.node.counts.to_move;
  status.to_copy = known.node.counts.to_copy;
  return view;
}

ClusterView ClusterAdmin::View() const {
  const std::vector<shard::NodeNumber> linked = parts_.net->Linked();
  ClusterView view = parts_.coordinator == nullptr ? ViewOfFixedList(linked) : ViewOfCoordinator();
  view.status.partitions = view.table.size();
  for (ops::Member& member : view.status.members) {
    member.self = member.node == config_.node_id;
    member.linked = member.self || absl::c_linear_search(linked, member.number);
    for (const admin::PlacedPartition& placed : view.table)
      member.partitions += placed.row.node == member.number ? 1 : 0;
    if (member.self) view.status.number = member.number;
  }
  return view;
}

admin::PeerAnswers ClusterAdmin::Ask(const admin::Request& request, const std::string& node) const {
  std::vector<std::string> asked;
  std::vector<shard::NodeNumber> numbers;
  for (const Member& each : Members()) {
    if (each.number == parts_.self || (!node.empty() && each.node != node)) continue;
    asked.push_back(each.node);
    numbers.push_back(each.number);
  }
  std::vector<std::optional<admin::Response>> told =
      parts_.net->Ask(numbers, request, request.patience_ms);
  admin::PeerAnswers answers;
  for (size_t i = 0; i < asked.size(); ++i) {
    if (told[i].has_value()) {
      answers.answers.push_back({asked[i], std::move(*told[i])});
    } else {
      answers.silent.push_back(asked[i]);
    }
  }
  return answers;
}

QueueLoad ClusterAdmin::OwnQueues() const {
  return {parts_.broker->queues().used(), parts_.broker->limits().max_total_queued_bytes,
          parts_.broker->queues().largest_partitions()};
}

QueueExcess ClusterAdmin::ExcessOfLeaving() const {
  if (parts_.coordinator == nullptr) return {};
  CoordinatorView view = parts_.coordinator->View();
  if (view.node.queues.contains(config_.node_id)) view.node.queues[config_.node_id] = OwnQueues();
  return FindQueueExcess(view.state, view.node.queues,
                         [this](const std::string& node) { return node != config_.node_id; });
}

absl::Status ClusterAdmin::Intend(Intent intent) {
  if (parts_.coordinator == nullptr) return absl::FailedPreconditionError(kFixedList);
  if (absl::Status status = parts_.may_leave(); !status.ok()) return status;
  const NodeView node = parts_.coordinator->View().node;
  if (node.phase > NodePhase::kServing)
    return absl::FailedPreconditionError(absl::StrCat(
        node.not_ready, ". Stop it, and run `cluster leave --dead-node` on another node"));
  if (!node.has_heirs && node.counts.owned > 0)
    return absl::FailedPreconditionError("no other node is there to take this one's partitions");
  if (intent == Intent::kLeave) {
    constexpr TimeMs kCensusMs = 2'000;
    parts_.broker->TakeCensus(kCensusMs);  // renews the sizes of the partitions
    if (const QueueExcess excess = ExcessOfLeaving(); excess.bytes > 0)
      return absl::FailedPreconditionError(excess.text);
  }
  if (node.intent == Intent::kStay) {
    parts_.log->Log(LogLevel::kInfo, "cluster.draining",
                    {{"partitions", node.counts.owned}, {"why", "requested by an operator"}});
    const TimeMs now = parts_.broker->Now();
    parts_.broker->OnCluster(
        DrainPaceEvent(now, now + config_.cluster_drain_timeout_ms, /*refuse_clients=*/false));
  }
  parts_.coordinator->Intend(intent);
  return absl::OkStatus();
}

absl::Status ClusterAdmin::StartLeave() {
  if (parts_.coordinator != nullptr && !config_.cluster_kubernetes_statefulset.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "this node is a pod of the StatefulSet ", config_.cluster_kubernetes_statefulset,
        ", which would start it again. Lower the number of replicas instead: the pods that are "
        "scaled away leave by themselves"));
  }
  return Intend(Intent::kLeave);
}

absl::Status ClusterAdmin::Forget(const std::string& node) {
  if (parts_.coordinator == nullptr) return absl::FailedPreconditionError(kFixedList);
  if (node == config_.node_id) {
    return absl::FailedPreconditionError(
        absl::StrCat("'", node, "' is this node, which lives; it can leave by itself"));
  }
  return parts_.coordinator->Forget(node);
}

absl::StatusOr<bool> ClusterAdmin::RestoreState(bool lose_newer) {
  if (parts_.coordinator == nullptr) return absl::FailedPreconditionError(kFixedList);
  return parts_.coordinator->RestoreState(lose_newer);
}

absl::Status ClusterAdmin::Recover(const admin::NewOwners& owners) {
  if (parts_.coordinator == nullptr) return absl::FailedPreconditionError(kFixedList);
  return parts_.coordinator->Recover(owners);
}

void ClusterAdmin::Tick() {
  constexpr TimeMs kSettleMs = 3'000;  // nodes that start together are still linking
  constexpr TimeMs kRemindMs = 60'000;
  const std::string& statefulset = config_.cluster_kubernetes_statefulset;
  const TimeMs now = parts_.broker->Now();
  NeededNodes needed = FindNeededNodes(parts_.coordinator->View().state, statefulset);
  if (needed.nodes != needed_.nodes)
    tell_needed_at_ = needed.nodes.empty() ? kNever : now + kSettleMs;
  needed_ = std::move(needed);
  if (now < tell_needed_at_) return;
  tell_needed_at_ = now + kRemindMs;
  const std::string remedy = needed_.replicas == 0
                                 ? "start them"
                                 : absl::StrCat("the StatefulSet ", statefulset, " needs at least ",
                                                needed_.replicas, " running pods");
  parts_.log->Log(LogLevel::kError, "cluster.nodes_needed",
                  {{"nodes", absl::StrJoin(needed_.nodes, ",")},
                   {"partitions", needed_.partitions},
                   {"text", "these nodes have the only copies of offline partitions: " + remedy}});
}

}  // namespace skein::cluster
