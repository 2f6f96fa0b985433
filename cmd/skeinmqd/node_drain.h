// Carries out the drain of a node of a cluster.
//
// Purpose: runs cluster::NodeDrain. Owner and thread: Clustering, the main thread. Limits: a second
// signal, other than SIGHUP, ends the drain at once.
#pragma once

#include <csignal>

#include "broker/config/config.h"
#include "broker/node/broker.h"
#include "cluster/coordinator/coordinator.h"
#include "cluster/coordinator/scale_watch.h"
#include "cluster/link/peer_net.h"

namespace skein {

struct DrainParts {
  const config::Config& config;
  shard::Broker& broker;
  const cluster::PeerNet& net;
  cluster::Coordinator* coordinator;  // null: a fixed list
  cluster::ScaleWatch* scale;         // null: the node is no pod of a StatefulSet
  Logger& log;
};

// For a drain that an operator has asked for, see cluster::DrainPaceEvent(). Any thread.
void PaceDrain(shard::Broker* broker, TimeMs deadline);

// signalled_at: by the broker's clock.
void DrainNode(const DrainParts& parts, const sigset_t& signals, TimeMs signalled_at);

}  // namespace skein
