#include "cmd/skeinmqd/node_drain.h"

#include <ctime>

#include "cluster/coordinator/node_drain.h"
#include "storage/rocksdb/data_dir.h"

namespace skein {
namespace {

// Waits a moment. False: a signal ends the drain.
bool PauseDrain(const sigset_t& signals) {
  constexpr timespec kLook{0, 10'000'000};
  const int signal_number = sigtimedwait(&signals, nullptr, &kLook);
  return signal_number <= 0 || signal_number == SIGHUP;
}

cluster::NodeDrain::Seen See(const DrainParts& parts) {
  cluster::NodeDrain::Seen seen{std::nullopt, !parts.net.Linked().empty(), parts.broker.serving(),
                                parts.broker.emptied()};
  if (parts.coordinator != nullptr) seen.view = parts.coordinator->View();
  return seen;
}

}  // namespace

void PaceDrain(shard::Broker* broker, TimeMs deadline) {
  broker->OnCluster(cluster::DrainPaceEvent(broker->Now(), deadline, /*refuse_clients=*/false));
}

void DrainNode(const DrainParts& parts, const sigset_t& signals, TimeMs signalled_at) {
  const config::Config& config = parts.config;
  if (config.cluster_drain_timeout_ms == 0) return;
  cluster::StopOptions options{config.node_id, config.cluster_drain_timeout_ms,
                               TimeMs{config.cluster_grace_period} * 1'000, parts.scale != nullptr};
  if (options.reads_scale) options.may_leave = storage::CheckNoOutboxPages(config.data_dir);
  options.log = &parts.log;
  cluster::NodeDrain drain(options, signalled_at);
  if (parts.scale != nullptr) parts.scale->BeginStop();
  do {
    if (const auto scale = parts.scale == nullptr ? std::nullopt : parts.scale->TakeAnswer())
      drain.OnScale(*scale, parts.broker.Now());
    if (const auto event = drain.Step(See(parts), parts.broker.Now()))
      parts.broker.OnCluster(*event);
    if (parts.coordinator != nullptr) parts.coordinator->Intend(drain.intent());
  } while (!drain.over() && PauseDrain(signals));
  drain.Abort(See(parts));
}

}  // namespace skein
