#include "cmd/skeinmqd/definition_ports.h"

#include <utility>

#include "broker/admin/definitions/definition_rollout.h"
#include "broker/server/process/process_limits.h"
#include "cmd/skeinmqd/broker_options.h"

namespace skein {

definitions::Keeper::Ports MakeDefinitionPorts(const DefinedParts& parts) {
  constexpr TimeMs kQueuesMs = 1'000;
  definitions::Keeper::Ports ports;
  ports.redefine = [parts](const config::Config& merged, const rules::Formats& formats,
                           bool current) {
    shard::Definitions next = MakeDefinitions(merged);
    next.formats = formats;
    next.has_all_queues = current || parts.broker->has_all_queues();
    parts.memory->set_limit(next.limits.max_client_memory);
    parts.users->set_limits(
        users::FitToMemory({merged.max_users, merged.max_user_bytes}, process::MemoryLimit()));
    parts.admin->SetMerged(merged);
    parts.broker->Redefine(std::move(next));
  };
  ports.await_queues = [parts] {
    return parts.broker->serving() && parts.broker->AwaitQueues(kQueuesMs);
  };
  ports.await_peers = [parts](catalog::Revision revision) {
    if (parts.broker->serving()) admin::AwaitPeersShards(&parts.admin->node(), revision);
  };
  ports.run_connectors = [parts](std::vector<PreparedConnector> connectors, bool wait) {
    if (wait) return parts.connectors->Reload(std::move(connectors));
    parts.connectors->Apply(std::move(connectors), nullptr);
  };
  return ports;
}

}  // namespace skein
