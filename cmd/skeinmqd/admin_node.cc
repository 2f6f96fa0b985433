#include "cmd/skeinmqd/admin_node.h"

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "broker/admin/backend/shards.h"
#include "broker/admin/metrics/process.h"
#include "broker/server/config/listener_url.h"
#include "broker/shard/inspect/route_scan.h"
#include "cmd/skeinmqd/flags.h"

namespace skein {
namespace {

using Phase = cluster::ClusterAdmin::Phase;

ops::NodeState StateOfNode(Phase phase, bool serving) {
  switch (phase) {
    case Phase::kDraining:
      return ops::NodeState::kDraining;
    case Phase::kDrained:
      return ops::NodeState::kDrained;
    case Phase::kLeaving:
      return ops::NodeState::kLeaving;
    case Phase::kAside:
      return ops::NodeState::kOutOfService;
    case Phase::kMember:
      break;
  }
  return serving ? ops::NodeState::kServing : ops::NodeState::kStarting;
}

void AddListeners(const config::Config& config, const shard::Broker& broker,
                  ops::NodeOverview* overview) {
  const std::vector<net::Endpoint> endpoints = broker.endpoints();
  for (size_t i = 0; i < endpoints.size(); ++i) {
    config::Listener listener = config.listeners[i];
    listener.address.port = endpoints[i].port;
    const std::string url = config::FormatUrl(listener);
    overview->listeners.push_back({{listener.name, url}, broker.connections(i)});
    // Without any named each will do.
    const std::string path = listener.paths.empty() ? "/mqtt" : listener.paths.front();
    if (listener.websocket()) overview->websocket_listeners.push_back({listener.name, url + path});
  }
}

void AddDrops(const ShardStats& totals, ops::NodeFigures* figures) {
  for (size_t index = 0; index < kDropReasonNames.size(); ++index) {
    const auto reason = static_cast<DropReason>(index);
    const uint64_t messages = totals.messages_dropped[index].value();
    figures->dropped_total += messages;
    if (reason == DropReason::kNoSubscriber) figures->no_subscriber_total = messages;
    if (messages == 0 || !IsLoss(reason)) continue;
    figures->lost_total += messages;
    figures->lost_by_reason.emplace(kDropReasonNames[index], messages);
  }
}

ops::FillingQueue FillingQueueOf(const shard::inspect::FillingQueue& queue, TimeMs now) {
  ops::Nullable<uint64_t> seconds_left;
  if (queue.seconds_left) seconds_left = *queue.seconds_left;
  return {.client_id = queue.client_id,
          .kind = std::string(queue.kind_name()),
          .name = std::string(queue.name()),
          .username = ops::OrNull(queue.user_name),
          .offline_since = ops::TimeOrNull(queue.offline_since),
          .queued_messages = queue.messages,
          .queued_bytes = queue.bytes,
          .limit = queue.key,
          .room = queue.room(),
          .refusing = queue.refusing,
          .seconds_left = seconds_left,
          .text = queue.Describe(now)};
}

void AddDisk(const std::string& data_dir, ops::NodeOverview* overview) {
  if (data_dir.empty()) return;
  std::error_code error;
  const std::filesystem::space_info disk = std::filesystem::space(data_dir, error);
  if (error || disk.capacity == 0) return;
  overview->disk_free_bytes = disk.available;
  overview->disk_size_bytes = disk.capacity;
}

}  // namespace

void AdminNode::Attach(shard::Broker* broker, cluster::ClusterAdmin* cluster,
                       const storage::Store* store, cluster::VersionKeeper* versions) {
  MutexLock lock(mutex_);
  parts_.broker = broker;
  parts_.cluster = cluster;
  parts_.store = store;
  parts_.versions = versions;
}

void AdminNode::SetWaiting(std::string text) {
  MutexLock lock(mutex_);
  parts_.waiting = std::move(text);
}

void AdminNode::Stopping() {
  MutexLock lock(mutex_);
  parts_.stopping = true;
}

void AdminNode::CloseSockets(int64_t count, bool new_lap) {
  if (const absl::StatusOr<shard::Broker*> now = serving(); now.ok())
    (*now)->OnCluster(shard::CloseSockets{std::make_shared<std::atomic<int64_t>>(count), new_lap});
}

AdminNode::Parts AdminNode::parts() {
  MutexLock lock(mutex_);
  return parts_;
}

absl::StatusOr<shard::Broker*> AdminNode::broker() {
  const Parts now = parts();
  if (now.broker == nullptr) return admin::Starting();
  if (now.stopping) return absl::UnavailableError("the node stops");
  return now.broker;
}

absl::StatusOr<shard::Broker*> AdminNode::serving() {
  const absl::StatusOr<shard::Broker*> now = broker();
  if (now.ok() && !(*now)->serving()) return admin::Starting();
  return now;
}

// Figures of a moment; those of shards are not of the same one.
admin::NodeHistory::Sample AdminNode::Measure(const shard::Broker& broker,
                                              const ShardStats& totals) const {
  admin::NodeHistory::Sample sample;
  ops::NodeFigures& figures = sample.figures;
  figures.time = absl::ToUnixMillis(absl::Now());
  figures.uptime_seconds = (std::chrono::steady_clock::now() - began_) / std::chrono::seconds(1);
  figures.connections = broker.connections();
  figures.sessions = static_cast<uint64_t>(totals.sessions.value());
  figures.subscriptions = static_cast<uint64_t>(totals.subscriptions.value());
  figures.retained_messages = broker.retained()->stats().messages;
  figures.messages_in_total = totals.packets_in.publishes();
  figures.messages_out_total = totals.packets_out.publishes();
  for (const connectors::Status& connector : connectors_->List())
    figures.messages_out_total += connector.tally.Of(connectors::Outcome::kSent);
  const std::clock_t cpu_ms = std::clock() / (CLOCKS_PER_SEC / 1'000);
  figures.cpu_seconds_total = static_cast<double>(cpu_ms) / 1'000;
  figures.memory_bytes = metrics::ReadMemory().resident_bytes;
  figures.bytes_in_total = totals.bytes_in.value();
  figures.bytes_out_total = totals.bytes_out.value();
  AddDrops(totals, &figures);
  for (size_t qos = 0; qos < totals.publish_ack.size(); ++qos) {
    sample.ack.Merge(totals.publish_ack[qos]);
    sample.deliver.Merge(totals.publish_deliver[qos]);
  }
  return sample;
}

void AdminNode::Tick() {
  const absl::StatusOr<shard::Broker*> now = serving();
  if (!now.ok()) return;
  const shard::Broker& broker = **now;
  if (const TimeMs begin = broker.Now(); begin >= next_census_) {
    if (const auto census = broker.TakeCensus(kTickMs)) queued_ = census->backlog();
    // Counting many sessions takes long: at most a hundredth of the time goes into it.
    next_census_ = begin + 100 * (broker.Now() - begin);
  }
  admin::NodeHistory::Sample sample = Measure(broker, broker.Totals());
  sample.figures.queued_messages = queued_;
  history_.Add(std::move(sample));
  if (const storage::Store* const store = parts().store)
    sync_times_.Add(store->stats().fsync.count(), store->stats().fsync.sum());
}

absl::StatusOr<ops::NodeOverview> AdminNode::Overview(bool with_history) {
  const absl::StatusOr<shard::Broker*> now = broker();
  if (!now.ok()) return now.status();
  shard::Broker& broker = **now;
  const auto census = broker.TakeCensus(admin::kShardsMs);
  if (!census) return absl::UnavailableError("the shards do not answer; try again");
  ops::NodeOverview overview;
  // First, so that no sample is newer than the figures.
  if (with_history) overview.history = history_.All();
  const ShardStats totals = broker.Totals();
  static_cast<ops::NodeFigures&>(overview) = history_.FiguresOf(Measure(broker, totals));
  overview.queued_messages = census->backlog();
  overview.routes = census->filters;
  for (const shard::inspect::DroppingClient& client : census->dropping)
    overview.dropping_clients.push_back(
        {client.client_id, std::string(client.limit), client.dropped});
  std::vector<ops::Undeclared> undeclared;
  for (const auto& [definition, messages] : census->undeclared)
    undeclared.push_back({std::string(definition.kind), definition.name, messages});
  overview.undeclared = ops::UnlessEmpty(undeclared);
  overview.filling_queues.emplace();
  for (const shard::inspect::FillingQueue& queue : census->filling)
    overview.filling_queues->push_back(FillingQueueOf(queue, broker.Now()));
  overview.reload_refused = reload_refused_.load();
  overview.outbox_messages = static_cast<uint64_t>(totals.outbox_messages.value());
  AddListeners(config_, broker, &overview);
  AddDisk(config_.data_dir, &overview);
  return overview;
}

ops::Readiness AdminNode::Ready() {
  const Parts now = parts();
  ops::Readiness readiness;
  readiness.draining = now.stopping;
  readiness.waiting = ops::UnlessEmpty(now.waiting);
  if (now.broker == nullptr) return admin::JudgeReadiness(readiness, {});
  readiness.serving = now.broker->serving() && !now.broker->listeners_held();
  readiness.joined = now.broker->serving() || (now.cluster == nullptr && now.broker->recovered());
  readiness.lease = true;
  if (now.cluster == nullptr) return admin::JudgeReadiness(readiness, {});
  const cluster::ClusterView view = now.cluster->View();
  const Phase phase = now.cluster->phase();
  readiness.lease = view.may_promise;
  std::string problem = view.status.not_ready.value_or("");
  if (problem.empty() && readiness.serving && now.broker->lacks_retained())
    problem = "the node waits for the retained messages that it has missed";
  readiness.draining |= phase != Phase::kMember && phase != Phase::kAside;
  return admin::JudgeReadiness(readiness, problem);
}

ops::Texts AdminNode::WhyNotLive() {
  const Parts now = parts();
  ops::Texts reasons;
  // While it reads its disk at the start no loop turns; /startupz tells when that is over.
  if (now.broker == nullptr || !now.broker->serving()) return reasons;
  const std::vector<const ShardStats*> shards = now.broker->stats();
  for (size_t shard = 0; shard < shards.size(); ++shard) {
    const TimeMs silent = now.broker->Now() - shards[shard]->heartbeat.value() / 1'000;
    if (silent > kStuckMs)
      reasons.push_back(
          absl::StrCat("the event loop of shard ", shard, " has not turned for ", silent, " ms"));
  }
  const TimeMs busy = now.store == nullptr ? 0 : now.store->Busy();
  if (busy > kStuckMs)
    reasons.push_back(absl::StrCat("the disk has not answered for ", busy, " ms"));
  return reasons;
}

ops::Texts AdminNode::WhyNotStarted() {
  const Parts now = parts();
  if (now.broker != nullptr && now.broker->serving()) return {};
  if (!now.waiting.empty()) return {now.waiting};
  if (now.broker == nullptr) return {"the node opens its store, or joins its cluster"};
  if (!now.broker->recovered()) return {"sessions are read from the disk"};
  const auto waits = now.cluster == nullptr ? std::nullopt : now.cluster->View().status.not_ready;
  return {waits.value_or("the other nodes' routes are not known yet")};
}

absl::StatusOr<ops::Cluster> AdminNode::Cluster() {
  const Parts now = parts();
  if (!now.waiting.empty()) return absl::UnavailableError(now.waiting);
  if (now.broker == nullptr) return admin::Starting();
  ops::Cluster status = now.cluster == nullptr
                            ? cluster::StatusOfSingleNode(config_, now.broker->partitions())
                            : now.cluster->View().status;
  status.node = config_.node_id;
  status.version = config::Version();
  status.cluster = config_.cluster_name;
  const ClusterVersionStatus versions = now.versions->Status();
  status.cluster_version = versions.current;
  status.newest_cluster_version = versions.newest;
  status.waiting_for_finalize.assign(versions.waiting.begin(), versions.waiting.end());
  status.finalize_blocked = ops::OrNull(versions.blocker);
  for (ops::Member& member : status.members) {
    if (!member.self) continue;
    member.sockets = now.broker->connections();
    member.sync_micros = sync_times_.TypicalMicros();
  }
  const Phase phase = now.cluster == nullptr ? Phase::kMember : now.cluster->phase();
  const bool stops = now.stopping && now.cluster != nullptr && phase == Phase::kMember;
  status.state = StateOfNode(stops ? Phase::kDraining : phase, now.broker->serving());
  return status;
}

absl::StatusOr<std::vector<admin::PlacedPartition>> AdminNode::Table() {
  const Parts now = parts();
  if (now.broker == nullptr) return admin::Starting();
  if (now.cluster == nullptr)
    return std::vector<admin::PlacedPartition>(now.broker->partitions(), {{1, 0}, {0}});
  return now.cluster->View().table;
}

absl::StatusOr<size_t> AdminNode::CountUnserved() {
  if (parts().cluster == nullptr) return size_t{0};
  ASSIGN_OR_RETURN(const std::vector<admin::PlacedPartition> table, Table());
  const auto count = [table](size_t* unserved, shard::Core* core) {
    const shard::ClusterMap& map = core->state().cluster;
    for (session::PartitionId id = 0; id < table.size(); ++id)
      *unserved += map.partition(id).row == table[id].row && map.IsServed(id) ? 0 : 1;
    return shard::inspect::Question::Left::kNothing;
  };
  ASSIGN_OR_RETURN(const auto counts, admin::AskShards<size_t>(broker(), size_t{0}, count));
  size_t most = 0;
  for (const auto& each : counts)
    most = std::max(most, *each);
  return most;
}

// Any shard knows the routes that have a text; the first is asked.
absl::StatusOr<shard::inspect::RouteList> AdminNode::Routes(
    const shard::inspect::RouteQuery& query) {
  const Parts now = parts();
  if (now.broker == nullptr) return admin::Starting();
  const auto scan = std::make_shared<shard::inspect::RouteScan>(query);
  if (query.own) {
    using Scan = shard::inspect::RouteScan;
    ASSIGN_OR_RETURN(const auto scans,
                     admin::AskShards<Scan>(broker(), query, admin::StepScan<Scan>));
    for (const auto& each : scans)
      scan->Merge(each->Take());
    return scan->Take();
  }
  const auto question = std::make_shared<shard::inspect::Question>(
      [scan](shard::Core* core) { return admin::StepScan(scan.get(), core); });
  if (!now.broker->Ask(0, question))
    return absl::UnavailableError("too many questions wait already; try again");
  if (!question->Await(kAnswerMs))
    return absl::UnavailableError("the node is too busy to answer; try again");
  return scan->Take();
}

absl::StatusOr<cluster::ClusterAdmin*> AdminNode::Changeable() {
  const Parts now = parts();
  if (now.broker == nullptr) return admin::Starting();
  if (now.cluster == nullptr)
    return absl::FailedPreconditionError("this node is alone: no other one can take its sessions");
  return now.cluster;
}

absl::Status AdminNode::Drain() {
  const absl::StatusOr<cluster::ClusterAdmin*> cluster = Changeable();
  return cluster.ok() ? (*cluster)->StartDrain() : cluster.status();
}

absl::Status AdminNode::Leave() {
  const absl::StatusOr<cluster::ClusterAdmin*> cluster = Changeable();
  return cluster.ok() ? (*cluster)->StartLeave() : cluster.status();
}

absl::Status AdminNode::Forget(const std::string& node) {
  const absl::StatusOr<cluster::ClusterAdmin*> cluster = Changeable();
  return cluster.ok() ? (*cluster)->Forget(node) : cluster.status();
}

absl::StatusOr<std::vector<ops::PartitionLog>> AdminNode::Logs() {
  using Rows = std::vector<ops::PartitionLog>;
  const auto list = [node = name()](Rows* rows, shard::Core* core) {
    for (const shard::partition::LocalCopy& copy : core->copies().table().all()) {
      if (copy.replica.end() > 0) rows->push_back({node, copy.id, copy.replica.end()});
    }
    return shard::inspect::Question::Left::kNothing;
  };
  ASSIGN_OR_RETURN(const auto parts, admin::AskShards<Rows>(broker(), Rows(), list));
  Rows all;
  for (const auto& rows : parts)
    all.insert(all.end(), rows->begin(), rows->end());
  return all;
}

absl::StatusOr<bool> AdminNode::RestoreState(bool lose_newer) {
  const absl::StatusOr<cluster::ClusterAdmin*> cluster = Changeable();
  return cluster.ok() ? (*cluster)->RestoreState(lose_newer) : cluster.status();
}

absl::Status AdminNode::Recover(const admin::NewOwners& owners) {
  const absl::StatusOr<cluster::ClusterAdmin*> cluster = Changeable();
  return cluster.ok() ? (*cluster)->Recover(owners) : cluster.status();
}

absl::StatusOr<bool> AdminNode::Finalize() {
  if (const absl::StatusOr<shard::Broker*> running = broker(); !running.ok())
    return running.status();
  return parts().versions->Finalize();
}

admin::PeerAnswers AdminNode::Ask(const admin::Request& request, const std::string& node) {
  const Parts now = parts();
  if (now.cluster == nullptr) return {};
  return now.cluster->Ask(request, node);
}

}  // namespace skein
