// All of the kernel's services of one shard.
//
// Purpose: Core owns them, and gives each part the services that it names (uses.h). Operators'
// questions read them as const. Thread: confined to the shard.
#pragma once

#include "broker/shard/kernel/services.h"

namespace skein::shard {

struct ShardState {
  ShardState(const ShardOptions& options, const Ports& ports, TimeMs start)
      : env(options, ports, start), wheel(start) {}
  ShardState(const ShardState&) = delete;

  using Services =
      Uses<Env, ClusterMap, Partitions, Journal, Postbox, ConnectionTable, SessionTable,
           SubscriptionTable, TimerWheel, Quota, Permissions, Tracing, Diagnostics>;
  const Services services{&env,         &cluster,  &partitions,    &journal, &mail,
                          &connections, &sessions, &subscriptions, &wheel,   &quota,
                          &permissions, &tracing,  &diagnostics};

  Env env;
  Partitions partitions{env.options.partitions};
  ClusterMap cluster{env.options, &partitions};
  Journal journal{services};
  Postbox mail{services};
  Quota quota{services};  // outlives the sessions, which point into it
  ConnectionTable connections{services};
  SessionTable sessions{cluster.self().index()};
  SubscriptionTable subscriptions;
  TimerWheel wheel;
  Permissions permissions{services};
  Tracing tracing{services};
  Diagnostics diagnostics{services};
};

}  // namespace skein::shard
