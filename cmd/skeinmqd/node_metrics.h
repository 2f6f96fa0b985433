// The metrics of the whole node, gathered when somebody asks.
//
// Purpose: puts together what shards, store, links, coordinator, listeners and the process know;
// what costs something to find out is found out here and not while messages pass. Owner and thread:
// made by main before the broker; the API's threads ask. Life: Attach() when there is a broker.
// Limits: one scrape at a time; a shard that does not answer within kCensusMs leaves its figures of
// sessions and queues as they were.
#pragma once

#include <atomic>
#include <string>

#include "absl/base/thread_annotations.h"
#include "broker/admin/http/http_server.h"
#include "broker/admin/metrics/sheet.h"
#include "broker/base/mutex.h"
#include "broker/server/config/agreement.h"
#include "broker/server/config/config.h"
#include "broker/server/config/logging.h"
#include "broker/server/security/security.h"
#include "broker/shard/node/broker.h"
#include "cluster/control/cluster_admin.h"
#include "cmd/skeinmqd/connector_set.h"
#include "storage/rocksdb/store.h"

namespace skein {

class NodeMetrics {
 public:
  static constexpr TimeMs kCensusMs = 2'000;

  // All outlive it.
  struct Parts {
    shard::Broker* broker = nullptr;
    cluster::ClusterAdmin* cluster = nullptr;  // null: the node is alone
    storage::Store* store = nullptr;           // null: nothing is written to disk
    const security::Security* security = nullptr;
    const config::ProcessLogger* log = nullptr;
    const ConnectorSet* connectors = nullptr;
    const catalog::Catalog* catalog = nullptr;
  };

  explicit NodeMetrics(const config::Config& config) : config_(config) {}

  void SetAdmin(const admin::HttpServer* admin) { admin_ = admin; }
  void Attach(const Parts& parts) { parts_.Set(parts); }
  void NoteReload(bool done);
  void SetDigests(config::Digests digests) { digests_.Set(std::move(digests)); }
  void SetExpiries(security::Expiries expiries) { expiries_.Set(std::move(expiries)); }

  std::vector<prometheus::MetricFamily> Collect() const;
  std::string Text() const { return metrics::TextOf(Collect()); }

 private:
  void AddBroker(const Parts& parts, metrics::Sheet* sheet) const;
  void AddStore(const storage::Store* store, metrics::Sheet* sheet) const;
  void AddCluster(const Parts& parts, metrics::Sheet* sheet) const;
  void AddLinks(const Parts& parts, metrics::Sheet* sheet) const;
  static void AddUsers(const Parts& parts, metrics::Sheet* sheet);
  void AddNode(const Parts& parts, metrics::Sheet* sheet) const;
  std::vector<std::string> PeersOf(const Parts& parts, size_t* self) const;

  const config::Config& config_;
  const admin::HttpServer* admin_ = nullptr;
  Guarded<Parts> parts_;
  Guarded<security::Expiries> expiries_;
  Guarded<config::Digests> digests_;
  std::atomic<uint64_t> reloads_{0};
  std::atomic<uint64_t> failed_reloads_{0};
  std::atomic<bool> last_reload_done_{true};
  mutable Mutex scrape_;  // one at a time: each asks all shards
  mutable shard::inspect::CensusFigures census_ ABSL_GUARDED_BY(scrape_);
};

}  // namespace skein
