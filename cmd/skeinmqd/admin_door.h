// The operators' door, put together.
//
// Purpose: listener, API, dashboard and node in one, as the configuration has them. Owner and
// thread: main. Life: Open() before the node joins anybody; Stop() before the broker does. Errors:
// Open() says what is wrong with the token's file, a certificate or the address.
#pragma once

#include "absl/status/status.h"
#include "broker/admin/api.h"
#include "broker/admin/backend/clients.h"
#include "broker/admin/backend/messages.h"
#include "broker/admin/backend/settings.h"
#include "broker/admin/backend/stored_messages.h"
#include "broker/admin/backend/traces.h"
#include "broker/admin/backend/work_queues.h"
#include "broker/admin/cluster/rebalancer.h"
#include "broker/admin/http/http_server.h"
#include "broker/admin/http/static_files.h"
#include "broker/admin/metrics/tenant_metrics.h"
#include "broker/server/config/config.h"
#include "cmd/skeinmqd/admin_node.h"
#include "cmd/skeinmqd/node_metrics.h"

namespace skein {

// Whether the files that admin.* names can be read. For --check-config, too.
absl::Status CheckAdminFiles(const config::Config& config);

class AdminDoor {
 public:
  AdminDoor(const config::Config& config, connectors::Control* connectors,
            const definitions::Keeper* definitions, security::Security* security, Logger* log);

  // Nothing, if there is no address to listen on.
  absl::Status Open();
  // Certificates, once more. An error: the old ones stay.
  absl::Status LoadTls();
  const security::Expiries& expiries() const { return expiries_; }
  // After a reload: its tokens and the roles of certificates.
  void SetOperators(const config::Config& config);
  // merged: with the catalog's definitions. Any thread.
  void SetMerged(const config::Config& merged);
  void Stop() {
    server_.Stop();
    rebalancer_.Stop();
  }

  // What another node asks for its operator.
  admin::Response Answer(const admin::Request& request) { return api_.Handle(request); }

  AdminNode& node() { return node_; }
  admin::AdminMessages& messages() { return messages_; }
  admin::AdminSettings& settings() { return settings_; }
  admin::AdminTraces& traces() { return traces_; }
  admin::ConfigBoard& board() { return board_; }
  admin::Rebalancer& rebalancer() { return rebalancer_; }
  NodeMetrics& metrics() { return metrics_; }

 private:
  std::string MetricsWithoutTenants(users::Directory& users);

  const config::Config& config_;
  const security::Security& security_;
  Logger* const log_;
  admin::ConfigBoard board_;
  security::Expiries expiries_;
  AdminNode node_;
  admin::AdminClients clients_;
  admin::AdminMessages messages_;
  admin::AdminSettings settings_;
  admin::AdminTraces traces_;
  admin::AdminWorkQueues queues_;
  admin::AdminStoredMessages stored_;
  NodeMetrics metrics_;
  Guarded<std::shared_ptr<const config::Config>> merged_;
  admin::Rebalancer rebalancer_;
  admin::Api api_;
  const admin::StaticFiles dashboard_;
  admin::HttpServer server_;
};

}  // namespace skein
