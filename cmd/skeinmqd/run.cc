// skeinmqd: reads the configuration, wires the parts, waits for a signal. See run.h.
//
// The only place that knows every part. Threads: main waits for SIGTERM or SIGINT; the log writer
// and the shards have threads of their own.
#include "cmd/skeinmqd/run.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <thread>

#include "absl/synchronization/mutex.h"
#include "broker/access/users/import/initial_users.h"
#include "broker/base/random.h"
#include "broker/base/status.h"
#include "broker/connectors/io/postgres_url.h"
#include "broker/net/socket.h"
#include "broker/server/config/listener_url.h"
#include "broker/server/config/logging.h"
#include "broker/server/process/client_memory.h"
#include "broker/server/process/execute_self.h"
#include "broker/server/process/process_limits.h"
#include "broker/server/process/watchdog.h"
#include "broker/server/security/security.h"
#include "broker/shard/node/broker.h"
#include "cluster/control/clustering.h"
#include "cluster/coordinator/user_secrets.h"
#include "cluster/upgrade/inherited_outbox.h"
#include "cluster/upgrade/old_bans.h"
#include "cmd/commit.h"
#include "cmd/skeinmqd/admin_door.h"
#include "cmd/skeinmqd/broker_options.h"
#include "cmd/skeinmqd/check.h"
#include "cmd/skeinmqd/definition_ports.h"
#include "cmd/skeinmqd/flags.h"
#include "cmd/skeinmqd/reload.h"
#include "cmd/skeinmqd/stores.h"
#include "cmd/skeinmqd/sys_publisher.h"
#include "storage/rocksdb/damage.h"
#include "storage/rocksdb/disk_space.h"
#include "storage/rocksdb/store.h"

extern char** environ;

namespace skein {
namespace {

using config::ExitCode;
using config::Options;

// Blocks the signals that main takes, in this and every later thread.
sigset_t BlockSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGHUP);
  sigaddset(&signals, cluster::Clustering::kDeposedSignal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  signal(SIGPIPE, SIG_IGN);
  return signals;
}

cluster::VersionKeeper::Options VersionOptions(const config::Config& config,
                                               std::function<absl::Status(uint32_t)> raise_store,
                                               Logger* log) {
  const std::string& folder = config.data_dir;
  cluster::VersionKeeper::Options options{{}, config.cluster_version, {}, log};
  options.raise_store = std::move(raise_store);
  // One that cannot be read is refused when the store opens.
  if (const auto format = storage::ReadFormat(folder); format.ok() && !folder.empty())
    options.stored = format->version;
  return options;
}

// The parts of a running node in the order in which they come up, which is the order in which one
// needs the other.
class Node {
 public:
  Node(const Options& options, const sigset_t& signals, config::ProcessLogger* log)
      : options_(options),
        signals_(signals),
        log_(*log),
        reloader_(options, log),
        security_(options.config, &catalog_, log, process::MemoryLimit()),
        initial_users_(options.config.initial_users_file, security_.users(), log),
        connectors_(&security_.users()->tenants(), log),
        keeper_(&catalog_, options.config, log),
        admin_(options.config, &connectors_, &keeper_, &security_, log),
        versions_(VersionOptions(
            options.config, [this](uint32_t version) { return stores_.RaiseFormat(version); },
            log)),
        catalog_bans_(&catalog_, security_.bans(), log),
        bans_(security_.bans(), log) {}

  // Each of these: a value is what the process ends with, before it has served anybody.
  using Exit = std::optional<int>;

  // Files that the configuration names, and the operators' door.
  Exit Open();
  Exit Guard();
  Exit Join();
  Exit OpenStores(std::shared_ptr<rocksdb::FileSystem> file_system);
  Exit Serve(const StoreLayers& layers);

  void WaitAndStop();

 private:
  Exit Fail(std::string_view event, const absl::Status& status, int code) {
    log_.Log(LogLevel::kError, event, {{"error", status}});
    return code;
  }
  shard::BrokerPorts Ports(const StoreLayers& layers);
  absl::Status Start();
  void StopWhatWakesShards();
  void TellListeners();
  // Returns the signal that ends the process, or 0 when the node has left its cluster; meanwhile
  // takes over what changes.
  int WaitForStop();
  void Reload(std::string_view why, bool by_operator);
  void ShowConfig(bool whole);
  void ShowExpiries();
  // Replaces the process by a new one, as if it had been killed: what is in memory may be wrong.
  [[noreturn]] void BeginAnew();

  const Options& options_;
  const sigset_t& signals_;
  config::ProcessLogger& log_;
  Reloader reloader_;
  std::unique_ptr<cluster::UserSecrets> user_secrets_;  // null: no user has a Secret
  catalog::Catalog catalog_;
  security::Security security_;
  users::InitialUsers initial_users_;
  std::vector<PreparedConnector> prepared_;  // until the broker runs
  ConnectorSet connectors_;
  definitions::Keeper keeper_;
  AdminDoor admin_;
  shard::BrokerOptions broker_options_;
  cluster::VersionKeeper versions_;
  std::unique_ptr<cluster::StartGuard> guard_;    // null with --repair
  std::unique_ptr<cluster::Clustering> cluster_;  // null: the node is alone
  Stores stores_;
  std::unique_ptr<process::ClientMemory> client_memory_;
  shard::SysTopics sys_topics_;
  auth::CatalogBans catalog_bans_;
  admin::BanBook bans_;
  std::unique_ptr<shard::Broker> broker_;
  std::unique_ptr<process::Watchdog> watchdog_;
};

Node::Exit Node::Open() {
  if (const config::Config& config = options_.config; !config.user_secrets_file.empty()) {
    auto started = cluster::UserSecrets::Start(
        {config.cluster_kubernetes_account, config.user_secrets_file, config.user_secrets_dir},
        &log_);
    if (!started.ok()) return Fail("config.failed", started.status(), ExitCode::kExitRuntime);
    user_secrets_ = *std::move(started);
  }
  if (const absl::Status loaded = security_.Load(options_.config); !loaded.ok())
    return Fail("config.failed", loaded, ExitCode::kExitUsage);
  auto prepared =
      definitions::PrepareConnectors(options_.config, options_.sources.file, options_.origins);
  if (!prepared.ok()) return Fail("config.failed", prepared.status(), ExitCode::kExitUsage);
  prepared_ = *std::move(prepared);
  if (options_.repair) return std::nullopt;
  const absl::Status opened = admin_.Open();
  watchdog_ = process::Watchdog::Start([this] { return admin_.node().WhyNotLive().empty(); });
  if (opened.ok()) return std::nullopt;
  return Fail("admin.failed", opened,
              absl::IsInvalidArgument(opened) ? ExitCode::kExitUsage : ExitCode::kExitRuntime);
}

Node::Exit Node::Guard() {
  broker_options_ = MakeBrokerOptions(options_.config, &security_);
  if (options_.repair) return std::nullopt;
  guard_ = MakeStartGuard(options_, broker_options_, &log_);
  const absl::Status checked = guard_->Check();
  if (checked.ok()) return std::nullopt;
  if (cluster::StartGuard::IsRefusal(checked))
    return Fail("cluster.failed", checked, ExitCode::kExitRuntime);
  return Fail("store.failed", checked, ExitCode::kExitRuntime);
}

Node::Exit Node::Join() {
  if (!cluster::Clustering::Wanted(options_.config) || options_.repair) return std::nullopt;
  cluster::ClusteringPorts ports{config::Version(), &versions_, guard_.get()};
  ports.prepare_store = [this]() -> absl::StatusOr<std::vector<session::PartitionId>> {
    Stores old;
    RETURN_IF_ERROR(old.Open(options_, broker_options_, &log_, nullptr));
    return cluster::SetOutboxAside(old.disk(), options_.config.data_dir);
  };
  const std::string& folder = options_.config.data_dir;
  using SetAside = cluster::ClusteringPorts::SetAside;
  ports.find_damage = [&folder]() -> absl::StatusOr<SetAside> {
    if (!storage::IsMarkedDamaged(folder)) return SetAside();
    return SetAside([&folder] { return storage::SetDamagedAside(folder); });
  };
  ports.may_leave = [&folder] { return storage::CheckNoOutboxPages(folder); };
  ports.on_waiting = [this](const std::string& text) { admin_.node().SetWaiting(text); };
  cluster_ = std::make_unique<cluster::Clustering>(options_.config, std::move(ports), &log_);
  versions_.Attach(cluster_.get());
  const absl::Status joined = cluster_->Join(signals_, &broker_options_);
  if (joined.ok()) return std::nullopt;
  if (absl::IsCancelled(joined)) return ExitCode::kExitOk;
  return Fail("cluster.failed", joined, ExitCode::kExitRuntime);
}

Node::Exit Node::OpenStores(std::shared_ptr<rocksdb::FileSystem> file_system) {
  const absl::Status opened =
      stores_.Open(options_, broker_options_, &log_, std::move(file_system));
  if (options_.config.coordinator() != nullptr && (absl::IsDataLoss(opened) || options_.repair))
    storage::MarkDamaged(options_.config.data_dir);
  if (!opened.ok()) return Fail("store.failed", opened, ExitCode::kExitRuntime);
  if (!options_.repair) {
    versions_.Tick();
    // Nothing may be served from a directory that an older program would still open. And a store
    // that was set aside since the start has begun again at the oldest format.
    absl::Status saved = stores_.RaiseFormat(versions_.current());
    if (saved.ok()) saved = guard_->Record();
    guard_->WarnOfNeedlessConsent();
    security_.KeepHistoryIn(options_.config.data_dir);
    return saved.ok() ? Exit() : Fail("store.failed", saved, ExitCode::kExitRuntime);
  }
  stores_.Stop();
  log_.Log(LogLevel::kInfo, "store.repaired", {{"data_dir", options_.config.data_dir}});
  return ExitCode::kExitOk;
}

shard::BrokerPorts Node::Ports(const StoreLayers& layers) {
  shard::BrokerPorts ports;
  stores_.Connect(&ports);
  ports.make_store = [make = ports.make_store, wrap = layers.wrap](ShardId shard, auto wake) {
    return wrap(make(shard, std::move(wake)));
  };
  ports.sys = &sys_topics_;
  ports.authenticator = security_.authenticator();
  bans_.Load(ports.retained, net::Clock().Now(), cluster::ConvertOldBans);
  ports.on_kept = [this](const mqtt::Message& message) { bans_.Apply(message); };
  ports.bans = security_.bans();
  ports.catalog = &catalog_;
  ports.tenants = &security_.users()->tenants();
  ports.tenants->MeasureRetainedWith(
      std::bind_front(&shard::RetainedStore::BytesOf, ports.retained));
  catalog_.NameNodes([this](uint32_t number) {
    return cluster_ == nullptr ? options_.config.node_id : cluster_->admin()->NameOf(number);
  });
  if (cluster_ != nullptr) ports.deposed = [this] { cluster_->OnDeposed(); };
  ports.cluster_version = [this] { return versions_.current(); };
  ports.awaits_definitions = [this] { return keeper_.IsBehind(); };
  ports.connection_filter = &security_;
  ports.rules = security_.rules();
  ports.traces = admin_.traces().sink();
  ports.log = &log_;
  ports.random = RandomUint64;
  ports.measure_memory = [this] { return client_memory_->Measure(); };
  return ports;
}

absl::Status Node::Start() {
  if (cluster_ != nullptr) {
    cluster_->AnswerWith([this](const auto& request) { return admin_.Answer(request); });
    cluster_->Connect(broker_.get(), [disk = stores_.disk()] {
      return cluster::DiskHealth{disk->Busy(), disk->database()->disk()->full()};
    });
  }
  absl::Status started = broker_->Start();
  if (!started.ok() || cluster_ == nullptr) return started;
  started = cluster_->Start();
  if (!started.ok()) broker_->Stop();
  return started;
}

Node::Exit Node::Serve(const StoreLayers& layers) {
  const uint64_t client_memory = broker_options_.limits.max_client_memory;
  client_memory_ = std::make_unique<process::ClientMemory>(
      client_memory, [this] { return stores_.memory() + users::BytesOf(catalog_.table()); },
      [this] { return stores_.checkpoint_memory(); });
  log_.Log(LogLevel::kInfo, "memory.limits",
           {{"process", process::MemoryLimit()}, {"clients", client_memory}});
  log_.Log(
      LogLevel::kInfo, "cpu.limits",
      {{"cores", uint64_t{process::CpuLimit()}}, {"shards", uint64_t{broker_options_.shards}}});
  broker_options_.has_all_queues = options_.config.data_dir.empty();
  broker_options_.formats = keeper_.formats();
  broker_ = std::make_unique<shard::Broker>(broker_options_, Ports(layers));
  std::shared_ptr<void> hold = broker_->HoldListeners();
  if (const absl::Status started = Start(); !started.ok()) {
    StopWhatWakesShards();
    return Fail("broker.failed", started, ExitCode::kExitRuntime);
  }
  bans_.Attach({broker_.get(), &catalog_bans_});
  security_.users()->OnChange([this] { broker_->RecheckUsers(); });
  broker_->RecheckUsers();
  security_.external_logins().OnRecheck(
      [this](const auto& order) { broker_->RecheckTopics(order); });
  initial_users_.Start();
  connectors_.SetBroker(broker_.get());
  connectors_.Apply(prepared_, hold);
  hold.reset();
  keeper_.Start(MakeDefinitionPorts({broker_.get(), &connectors_, &admin_, security_.users(),
                                     client_memory_.get()}),
                std::move(prepared_));
  reloader_.KeepLastGood();
  if (!options_.refused.empty()) admin_.metrics().NoteReload(false);
  ShowConfig(options_.refused.empty());
  admin_.settings().Attach({security_.bans(), &bans_, stores_.backup()});
  cluster::ClusterAdmin* const cluster = cluster_ == nullptr ? nullptr : cluster_->admin();
  admin_.node().Attach(broker_.get(), cluster, stores_.disk(), &versions_);
  admin_.metrics().Attach(
      {broker_.get(), cluster, stores_.disk(), &security_, &log_, &connectors_, &catalog_});
  if (cluster != nullptr) admin_.rebalancer().Start();
  TellListeners();
  return std::nullopt;
}

void Node::TellListeners() {
  const std::vector<net::Endpoint> endpoints = broker_->endpoints();
  for (size_t i = 0; i < endpoints.size(); ++i) {
    config::Listener listener = options_.config.listeners[i];
    listener.address.port = endpoints[i].port;
    log_.Log(LogLevel::kInfo, "listener.ready", {{"url", config::FormatUrl(listener)}});
  }
}

void Node::BeginAnew() {
  log_.Log(
      LogLevel::kWarn, "broker.begins_anew",
      {{"text", "other nodes have gone on without this one: it starts again as a new process"}});
  std::this_thread::sleep_for(std::chrono::milliseconds(50));  // the line has to be written
  process::ExecuteSelf();
  _exit(ExitCode::kExitRuntime);  // whoever looks after it starts it again
}

int Node::WaitForStop() {
  SysPublisher sys(options_.config, broker_.get());
  security_.Tick();
  for (;;) {
    constexpr timespec kLook{1, 0};
    const int signal_number = sigtimedwait(&signals_, nullptr, &kLook);
    const bool asked = signal_number == SIGHUP;
    if (signal_number > 0 && !asked) return signal_number;
    security_.Tick();
    if (security_.external_logins().Tick()) broker_->SetRules(security_.rules());
    initial_users_.Tick();
    sys.Tick();
    admin_.node().Tick();
    versions_.Tick();
    security_.KeepHistoryIn(options_.config.data_dir);
    ShowExpiries();
    if (cluster_ != nullptr && cluster_->Tick()) return 0;
    const bool changed = options_.config.reload_watch && reloader_.FilesChanged();
    const bool by_operator = admin_.board().TakeAsked();
    if (!asked && !changed && !by_operator) {
      if (bans_.Tick()) broker_->SetRules(security_.rules());
      continue;
    }
    const char* const why = by_operator ? "an operator" : asked ? "SIGHUP" : "files changed";
    Reload(why, by_operator);
  }
}

void Node::Reload(std::string_view why, bool by_operator) {
  const auto apply = [&](std::optional<std::vector<PreparedConnector>> connectors) {
    admin_.SetOperators(reloader_.running());
    broker_->SetRules(security_.rules());
    if (connectors) keeper_.SetFiles(reloader_.running(), *std::move(connectors));
  };
  const auto renew = [&] {
    std::vector<absl::Status> results;
    if (cluster_ != nullptr) results = cluster_->certificates().Renew();
    results.push_back(admin_.LoadTls());
    ShowExpiries();
    return results;
  };
  const bool whole = reloader_.Reload(why, &security_, apply, renew);
  admin_.metrics().NoteReload(whole);
  ShowConfig(whole);
  if (by_operator)
    admin_.board().Answer(whole ? absl::OkStatus()
                                : absl::FailedPreconditionError(reloader_.error()));
}

void Node::ShowConfig(bool whole) {
  admin_.board().Post(reloader_.running(), WithDerivedValues(reloader_.running(), broker_options_),
                      reloader_.origins(), broker_options_.copies);
  admin_.metrics().SetDigests(admin_.board().Digests());
  admin_.node().NoteReload(whole);
  ShowExpiries();
}

void Node::ShowExpiries() {
  security::Expiries all = security_.expiries();
  all.merge(security::Expiries(admin_.expiries()));
  all.merge(connectors_.expiries());
  if (cluster_ != nullptr) all.merge(cluster_->certificates().expiries());
  admin_.metrics().SetExpiries(std::move(all));
}

void Node::WaitAndStop() {
  const int signal_number = WaitForStop();
  if (signal_number == cluster::Clustering::kDeposedSignal && cluster_ != nullptr &&
      cluster_->MustBeginAnew())
    BeginAnew();
  log_.Log(LogLevel::kInfo, "broker.stopping", {{"signal", signal_number}});
  admin_.node().Stopping();
  const TimeMs signalled_at = broker_->Now();
  // First, because a reply may need this node's devices and connectors.
  broker_->AnswerCallers(signalled_at + (options_.config.cluster_drain_timeout_ms / 2), [] {
    sigset_t pending;  // a second signal stays pending, so that it ends the drain, too
    sigpending(&pending);
    return sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1;
  });
  keeper_.Stop();
  connectors_.Stop();
  if (cluster_ != nullptr) cluster_->Drain(signals_, signalled_at);
  watchdog_.reset();
  admin_.Stop();
  if (cluster_ != nullptr) cluster_->BeginStop();
  broker_->Stop();
  StopWhatWakesShards();
}

// The threads of these parts must end before the shards are destroyed.
void Node::StopWhatWakesShards() {
  if (cluster_ != nullptr) cluster_->Stop();
  security_.Stop();
  stores_.Stop();
}

int RunNode(const Options& options, const sigset_t& signals, const StoreLayers& layers) {
  const auto logger =
      config::MakeLogger(options.config.log_level, options.config.log_format, STDERR_FILENO);
  logger->Log(LogLevel::kInfo, "broker.starting",
              {{"version", config::Version()},
               {"commit", Commit()},
               {"node_id", options.config.node_id},
               {"zone", options.config.node_zone}});
  for (const std::string& warning : options.warnings)
    logger->Log(LogLevel::kWarn, "config.warning", {{"text", warning}});
  if (!options.refused.empty())
    logger->Log(LogLevel::kError, "config.refused",
                {{"why", "start"},
                 {"error", options.refused},
                 {"text", "the last good copy of definitions_file is in force"}});
  net::RaiseFileLimit();
  Node node(options, signals, logger.get());
  if (const auto exit = node.Open()) return *exit;
  if (const auto exit = node.Guard()) return *exit;
  if (const auto exit = node.Join()) return *exit;
  if (const auto exit = node.OpenStores(layers.file_system)) return *exit;
  if (const auto exit = node.Serve(layers)) return *exit;
  node.WaitAndStop();
  logger->Log(LogLevel::kInfo, "broker.stopped");
  return ExitCode::kExitOk;
}

// As in a refused reload, what the file revokes stays revoked.
void AvoidUnsoundDefinitions(Options* options) {
  const Options given = *options;
  const absl::Status sound =
      definitions::PrepareConnectors(given.config, given.sources.file, given.origins).status();
  if (sound.ok() || !config::UseLastGood(std::string(sound.message()), options)) return;
  config::ReloadPlan plan = config::PlanRevocations(
      options->config, options->origins,
      config::PlanReload(options->config, options->origins, given.config, given.origins));
  options->config = std::move(plan.config);
  options->origins = std::move(plan.origins);
}

}  // namespace

int RunSkeinmqd(int argc, char** argv, const StoreLayers& layers) {
  // Debian's Abseil checks the order of all locks, gRPC's too, under one lock for the process.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  connectors::RemoveLibpqVariables();
  Options options;
  if (const auto code =
          config::ParseCommandLine(argc, argv, environ, std::cout, std::cerr, &options)) {
    return *code;
  }
  if (options.check) return CheckFiles(std::move(options));
  const sigset_t signals = BlockSignals();  // first, because Kafka's library starts threads
  if (!options.config.definitions_file.empty() && options.refused.empty())
    AvoidUnsoundDefinitions(&options);
  return RunNode(options, signals, layers);
}

}  // namespace skein
