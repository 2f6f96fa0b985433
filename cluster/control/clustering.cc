#include "cluster/control/clustering.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>

#include "absl/strings/str_cat.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/net/connect.h"
#include "broker/server/config/listener_url.h"
#include "cluster/coordinator/etcd_store.h"
#include "cluster/coordinator/kubernetes_api.h"
#include "cluster/coordinator/kubernetes_store.h"
#include "cluster/coordinator/node_drain.h"
#include "cluster/table/rendezvous.h"
#include "cluster/upgrade/old_peers.h"

namespace skein::cluster {
namespace {

bool SignalWaits(const sigset_t& signals) {
  sigset_t pending;
  sigpending(&pending);
  return (sigismember(&signals, SIGTERM) != 0 && sigismember(&pending, SIGTERM) != 0) ||
         (sigismember(&signals, SIGINT) != 0 && sigismember(&pending, SIGINT) != 0);
}

// Waits a moment. Returns false if a signal ends the drain.
bool PauseDrain(const sigset_t& signals) {
  constexpr timespec kLook{0, 10'000'000};
  const int signal_number = sigtimedwait(&signals, nullptr, &kLook);
  return signal_number <= 0 || signal_number == SIGHUP;
}

absl::StatusOr<std::unique_ptr<StateStore>> EtcdOf(const config::Config& config,
                                                   const Credentials& credentials) {
  EtcdOptions etcd;
  etcd.key = EtcdPrefix(config.cluster_name) + "state";
  for (const std::string& url : config.cluster_etcd) {
    etcd.tls = url.starts_with("https://");
    etcd.endpoints.push_back(url.substr(url.find("//") + 2));
  }
  etcd.credentials = credentials;
  etcd.user = config.cluster_etcd_user;
  if (!etcd.user.empty()) {
    ASSIGN_OR_RETURN(etcd.password, ReadLine(config.cluster_etcd_password_file));
  }
  return MakeEtcdStore(std::move(etcd));
}

absl::StatusOr<std::unique_ptr<StateStore>> KubernetesOf(const config::Config& config) {
  if (KubernetesApi().empty()) {
    return absl::FailedPreconditionError(
        "cluster.kubernetes: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set; "
        "outside a pod use cluster.etcd");
  }
  return MakeKubernetesStore({KubernetesApi(), config.cluster_kubernetes_account,
                              config.cluster_kubernetes, config.node_id});
}

std::vector<Member> FixedMembers(const config::Config& config) {
  std::vector<Member> members;
  for (const config::ClusterPeer& peer : config.cluster_peers)
    members.push_back({peer.node, config::FormatAddress(peer.address)});
  // In the order in which all of them number them.
  std::sort(members.begin(), members.end(),
            [](const auto& a, const auto& b) { return a.node < b.node; });
  for (size_t i = 0; i < members.size(); ++i)
    members[i].number = static_cast<shard::NodeNumber>(i);
  return members;
}

}  // namespace

absl::Status Clustering::Join(const sigset_t& signals, shard::BrokerOptions* options) {
  if (options->shards > shard::kMaxShardsANode) {
    log_->Log(LogLevel::kWarn, "config.warning",
              {{"text",
                absl::StrCat("shards: a node of a cluster has at most ", shard::kMaxShardsANode)}});
    options->shards = shard::kMaxShardsANode;
  }
  net_options_.cluster = config_.cluster_name;
  net_options_.release = ports_.release;
  net_options_.listen = config::FormatAddress(*config_.cluster_listen);
  net_options_.partitions = options->partitions;
  net_options_.tenants_root = config_.tenants_root;
  net_options_.shards = options->shards;
  net_options_.site = options->site = {config_.node_zone, config_.node_machine};
  net_options_.syncs =
      !config_.data_dir.empty() && config_.durability == config::Durability::kFsync;
  RETURN_IF_ERROR(certificates_.Read(config_));
  net_options_.credentials = certificates_.nodes();
  net_options_.log = log_;
  net_options_.versions = [versions = ports_.versions] { return versions->versions(); };
  options->digest_interval_ms = config_.cluster_digest_interval_ms;
  options->drain_rate = config_.cluster_drain_rate;
  options->keep_connections = config_.cluster_keep_connections;
  options->hold_wills_ms = config_.cluster_hold_wills_ms;
  if (config_.coordinator() != nullptr) {
    absl::Status joined = JoinCoordinator(signals, options);
    if (!IsForeignDirectory(joined)) return joined;
    RETURN_IF_ERROR(ports_.guard->OnForeignDirectory(std::string(joined.message())));
    return JoinCoordinator(signals, options);
  }
  if (config_.cluster_peers.size() > shard::kMaxNodes)
    return absl::InvalidArgumentError(absl::StrCat("cluster.peers: ", config_.cluster_peers.size(),
                                                   " nodes; at most ", shard::kMaxNodes));
  JoinFixed(options);
  return AwaitOldPeers(signals);
}

void Clustering::NoteWaiting(const std::string& text) {
  if (std::exchange(waiting_, text) == text) return;
  if (!text.empty()) log_->Log(LogLevel::kError, "cluster.upgrade_waits", {{"text", text}});
  ports_.on_waiting(text);
}

absl::Status Clustering::AwaitOldPeers(const sigset_t& signals) {
  while (!SignalWaits(signals)) {
    const std::vector<std::string> old = FindOldPeers(net_options_, config_.node_id);
    NoteWaiting(OldNodesRun(old));
    if (old.empty()) return absl::OkStatus();
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  return absl::CancelledError("stopped while waiting for the other nodes");
}

void Clustering::JoinFixed(shard::BrokerOptions* options) {
  net_options_.members = FixedMembers(config_);
  std::vector<std::string> names;
  for (const Member& member : net_options_.members) {
    if (member.node == config_.node_id) options->node = member.number;
    options->members.push_back(member.number);
    names.push_back(member.node);
  }
  net_options_.self = options->node;
  for (const uint16_t owner : RendezvousTable(options->partitions, names))
    options->table.push_back({1, owner});
  fixed_table_ = options->table;
  options->join_timeout_ms = config_.cluster_join_timeout_ms;
}

absl::Status Clustering::FindStatefulSet() {
  const std::string& name = config_.cluster_kubernetes_statefulset;
  if (name.empty()) return absl::OkStatus();
  if (KubernetesApi().empty()) {
    return absl::FailedPreconditionError(
        "cluster.kubernetes_statefulset: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are "
        "not set; outside a pod leave the key empty");
  }
  if (!OrdinalOf(config_.node_id, name)) {
    return absl::FailedPreconditionError(
        absl::StrCat("cluster.kubernetes_statefulset: node.id is '", config_.node_id,
                     "', and has to be the pod's name, such as ", name, "-0"));
  }
  statefulset_ = {KubernetesApi(), config_.cluster_kubernetes_account, name};
  // The one seed of a StatefulSet is its headless Service, below which each pod has a name.
  if (config_.cluster_seeds.size() == 1 &&
      !net::ParseAddress(config_.cluster_seeds.front()).known())
    net_options_.peer_domain = config_.cluster_seeds.front();
  return absl::OkStatus();
}

void Clustering::GuardFormation(CoordinatorOptions* options) {
  if (config_.cluster_seeds.empty() && !statefulset_) return;
  const auto guard = std::make_shared<FormationGuard>(FormationGuard::Options{
      config_.node_id, config_.cluster_seeds, statefulset_, ports_.on_waiting, log_});
  options->may_form = [guard](bool brings_data) { return guard->MayForm(brings_data); };
}

absl::StatusOr<std::string> Clustering::Upgrade(StateStore* store, TimeMs now) const {
  ASSIGN_OR_RETURN(const std::vector<std::string> old,
                   FindOldMembers(net_options_, config_.node_id, config_.data_dir, store));
  if (!old.empty()) return OldNodesRun(old);
  return State1Upgrade{
      store, config_.node_id, config_.data_dir, net_options_.partitions, ports_.prepare_store, log_}
      .Step(now);
}

absl::Status Clustering::JoinCoordinator(const sigset_t& signals, shard::BrokerOptions* options) {
  RETURN_IF_ERROR(FindStatefulSet());
  ASSIGN_OR_RETURN(auto store, config_.cluster_etcd.empty()
                                   ? KubernetesOf(config_)
                                   : EtcdOf(config_, certificates_.etcd()));
  CoordinatorOptions coordinator;
  coordinator.store = std::move(store);
  coordinator.node = config_.node_id;
  coordinator.zone = config_.node_zone;
  coordinator.machine = config_.node_machine;
  coordinator.shards = options->shards;
  coordinator.address = config::FormatAddress(config_.cluster_advertise ? *config_.cluster_advertise
                                                                        : *config_.cluster_listen);
  coordinator.data_dir = config_.data_dir;
  coordinator.partitions = options->partitions;
  coordinator.policy = {config_.cluster_copies, config_.cluster_min_copies,
                        TimeMs{config_.cluster_replace_after} * 1'000};
  coordinator.lease_ms = TimeMs{config_.cluster_lease_seconds} * 1'000;
  coordinator.evict_ms = net_options_.silence_ms = TimeMs{config_.cluster_evict_after} * 1'000;
  coordinator.cluster_version = ports_.versions->initial();
  ASSIGN_OR_RETURN(coordinator.set_damaged_aside, ports_.find_damage());
  coordinator.upgrade = [this](StateStore* state_store, TimeMs now) {
    return Upgrade(state_store, now);
  };
  coordinator.on_waiting = [this](const std::string& text) { NoteWaiting(text); };
  GuardFormation(&coordinator);
  coordinator.ran_alone = ports_.guard->ran_alone();
  coordinator.guards_budget = statefulset_.has_value();
  coordinator.log = log_;
  coordinator.wall_clock = net::Clock::Wall;
  Member self{config_.node_id, coordinator.address};
  coordinator_ = std::make_unique<Coordinator>(std::move(coordinator));
  absl::StatusOr<Membership> joined = coordinator_->Join([&] {
    certificates_.RenewWhileJoining();
    return SignalWaits(signals);
  });
  if (!joined.ok()) return joined.status();
  ports_.on_waiting("");
  net_options_.cluster_id = coordinator_->View().state.id;
  net_options_.advertise = self.address;
  self.number = joined->number;
  net_options_.self = joined->number;
  net_options_.fixed_members = false;
  net_options_.members = {self};
  options->node = joined->number;
  options->store = joined->store;
  options->damaged = joined->damaged;
  options->lease_ms = TimeMs{config_.cluster_lease_seconds} * 1'000;
  options->copies = static_cast<uint32_t>(coordinator_->policy().copies);
  options->min_copies = config_.cluster_min_copies;
  options->members = joined->members;
  for (const RowEntry& entry : joined->rows) {
    options->table.push_back({entry.since, entry.row.owner});
    options->rows.push_back(entry.row);
  }
  // However long it takes: who serves without knowing the others' routes acknowledges what nobody
  // gets.
  options->join_timeout_ms = kNever / 2;
  return absl::OkStatus();
}

void Clustering::Connect(shard::Broker* broker, std::function<DiskHealth()> disk) {
  broker_ = broker;
  disk_ = std::move(disk);
  net_options_.clock = [broker] { return broker->Now(); };
  net_options_.clock_micros = [broker] { return broker->NowMicros(); };
  net_options_.deliver = [this, broker](ShardId shard, shard::PeerEvent event) {
    // A new fixed list has its cluster version before its first client.
    const auto* const of_cluster = std::get_if<shard::ClusterEvent>(&event);
    if (std::get_if<shard::LinkUp>(of_cluster) != nullptr && coordinator_ == nullptr &&
        ports_.versions->initial() > ports_.versions->current())
      ports_.versions->Tick();
    broker->OnPeer(shard, std::move(event));
  };
  if (coordinator_ != nullptr) {
    net_options_.on_state = [this](std::string state) { coordinator_->OnState(std::move(state)); };
    net_options_.on_links = [this] { coordinator_->OnLinks(); };
  }
  net_ = std::make_unique<PeerNet>(net_options_);
  admin_ = std::make_unique<ClusterAdmin>(
      config_, ClusterAdmin::Parts{broker, net_.get(), coordinator_.get(), net_options_.self,
                                   net_options_.members, fixed_table_, ports_.may_leave, log_});
  broker->SetPeers(net_.get(), coordinator_.get());
}

absl::Status Clustering::Start() {
  // A peer's subscribers wait for the shards' first answer, so no link comes up while they load.
  // With a coordinator the links begin with its thread, and the port already tells a new node that
  // this cluster exists.
  if (coordinator_ != nullptr) RETURN_IF_ERROR(net_->Start());
  while (!broker_->recovered())
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  if (coordinator_ == nullptr) return net_->Start();
  outbox_.Run(broker_);  // before clients can publish what would overtake it
  coordinator_->Start(Events());
  if (statefulset_) scale_ = std::make_unique<ScaleWatch>(*statefulset_, coordinator_.get(), log_);
  return absl::OkStatus();
}

CoordinatorEvents Clustering::Events() {
  CoordinatorEvents events;
  events.observe = [this] {
    std::vector<PeerLink> links = net_->Links();  // no time in them is after `now`
    return Observation{broker_->Now(),
                       net::Clock::Wall(),
                       std::move(links),
                       broker_->serving(),
                       disk_(),
                       broker_->emptied(),
                       broker_->lacks_retained(),
                       admin_->OwnQueues(),
                       broker_->peers_synced()};
  };
  events.carry_out = [this](MembershipEffects effects) { CarryOut(std::move(effects)); };
  events.on_state = [this](uint64_t version, const std::string& text) {
    net_->SetState(version, text);
  };
  return events;
}

void Clustering::CarryOut(MembershipEffects effects) {
  for (const shard::ClusterEvent& event : effects.for_shards)
    broker_->OnCluster(event);
  net_->SetReport(std::move(effects.report));
  if (effects.links) net_->SetMembers(*std::move(effects.links));
  for (const shard::NodeNumber node : effects.end_links)
    net_->End(node);
  if (effects.fate == Fate::kLeft) left_ = true;
  if (effects.fate == Fate::kReplaced) kill(getpid(), SIGTERM);
  if (effects.fate == Fate::kRestart) {
    must_begin_anew_ = true;
    kill(getpid(), kDeposedSignal);
  }
}

std::vector<PeerVersions> Clustering::VersionsOf(const std::vector<Member>& members) const {
  const std::vector<PeerLink> links = net_ == nullptr ? std::vector<PeerLink>() : net_->Links();
  std::vector<PeerVersions> peers;
  for (const Member& member : members) {
    if (member.number == net_options_.self) continue;
    peers.push_back({member.node, std::nullopt});
    for (const PeerLink& link : links) {
      if (link.node == member.number && link.up) peers.back().versions = link.versions;
    }
  }
  return peers;
}

std::vector<PeerVersions> Clustering::Versions() const {
  return VersionsOf(coordinator_ == nullptr ? net_options_.members : coordinator_->Nodes());
}

std::optional<uint32_t> Clustering::Committed() const {
  if (coordinator_ == nullptr) return std::nullopt;
  return coordinator_->View().state.cluster_version;
}

absl::Status Clustering::Commit(uint32_t version) {
  if (coordinator_ == nullptr) return absl::OkStatus();
  if (broker_ == nullptr) return absl::FailedPreconditionError("the node starts");
  return coordinator_->RaiseVersion(version, [this, version](const ClusterState& state) {
    return CheckSupport(version, VersionsOf(MembersIn(state)));
  });
}

bool Clustering::Tick() {
  if (coordinator_ == nullptr) return false;
  outbox_.Run(broker_);
  admin_->Tick();
  return left_;
}

void Clustering::Drain(const sigset_t& signals, TimeMs signalled_at) {
  if (config_.cluster_drain_timeout_ms == 0) return;
  StopOptions options{config_.node_id, config_.cluster_drain_timeout_ms,
                      TimeMs{config_.cluster_grace_period} * 1'000, scale_ != nullptr};
  if (options.reads_scale) options.may_leave = ports_.may_leave();
  options.log = log_;
  const auto see = [this] {
    NodeDrain::Seen seen{std::nullopt, !net_->Linked().empty(), broker_->serving(),
                         broker_->emptied()};
    if (coordinator_ != nullptr) seen.view = coordinator_->View();
    return seen;
  };
  NodeDrain drain(options, signalled_at);
  if (scale_ != nullptr) scale_->BeginStop();
  do {
    if (const auto scale = scale_ == nullptr ? std::nullopt : scale_->TakeAnswer())
      drain.OnScale(*scale, broker_->Now());
    if (const auto event = drain.Step(see(), broker_->Now())) broker_->OnCluster(*event);
    if (coordinator_ != nullptr) coordinator_->Intend(drain.intent());
  } while (!drain.over() && PauseDrain(signals));
  drain.Abort(see());
}

void Clustering::Stop() {
  if (coordinator_ != nullptr) coordinator_->Stop();
  if (net_ != nullptr) net_->Stop();
  scale_.reset();
}

}  // namespace skein::cluster
