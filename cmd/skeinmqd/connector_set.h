// The connectors of a node, as its definitions have them.
//
// Purpose: starts, replaces and stops them; gives them the broker; shows them to operators. Thread:
// Apply(), Reload() and Stop() on one at a time, the rest on any. Life cycle: Stop() before the
// broker does. Limits: definitions::kMaxConnectors.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/access/tenants/registry.h"
#include "broker/admin/metrics/sheet.h"
#include "broker/connectors/io/connector.h"
#include "broker/server/definitions/prepare.h"
#include "broker/server/security/expiries.h"
#include "broker/shard/node/broker.h"

namespace skein {

using definitions::PreparedConnector;

class ConnectorSet final : public connectors::Control, private connectors::Host {
 public:
  ConnectorSet(const tenants::Registry* tenants, Logger* log) : tenants_(*tenants), log_(*log) {}
  ~ConnectorSet() override { Stop(); }

  // Before the first Apply().
  void SetBroker(shard::Broker* broker) {
    broker_ = broker;
    started_at_ = broker->Now();
  }
  // One that is as it was goes on undisturbed; one that has changed keeps its queue.
  // hold: see connectors::Connector.
  void Apply(std::vector<PreparedConnector> wanted, const std::shared_ptr<void>& hold);
  // The same for a reload. Waits until they have subscribed, for at most Connector::kLongestHoldMs.
  void Reload(std::vector<PreparedConnector> wanted);
  void Stop();
  // Of their certificates.
  security::Expiries expiries() const { return expiries_.Get(); }

  std::vector<connectors::Status> List() const override;
  absl::StatusOr<uint64_t> Carry(const std::string& name, connectors::Order order) override;
  absl::Status CarryOne(const std::string& name, connectors::Order order,
                        const connectors::StoredLetter& letter) override;
  absl::StatusOr<connectors::Trial> Try(const std::string& name, mqtt::MessagePtr message) override;
  void AddMetrics(metrics::Sheet* sheet) const;

 private:
  using ByName = std::map<std::string, std::shared_ptr<connectors::Connector>>;

  TimeMs Now() const override { return broker_->Now(); }
  bool serving() const override { return broker_->serving(); }
  Limits limits() const override { return broker_->limits(); }
  std::optional<connectors::ConnectorFacts> Look(const std::string& connector) override;
  rules::Formats formats() const override { return broker_->formats(); }
  void Report(const connectors::Spec& connector, connectors::PublisherCounts dead_letters,
              connectors::PublisherCounts unknown_fields) override;
  absl::StatusOr<net::Fd> Attach(const std::string& connector) override;
  absl::Status CheckTenant(const mqtt::Message& row) const override {
    return tenants_.CheckResult(row.topic(), row.origin().client_id, row.received_at());
  }
  bool IsErased(std::string_view topic, TimeMs received_at) const override {
    return tenants_.IsErased(topic, received_at);
  }
  std::string TenantOf(std::string_view topic) const override {
    const std::shared_ptr<const tenants::Tenant> tenant = tenants_.About(topic);
    return tenant == nullptr ? std::string() : tenant->name();
  }
  std::optional<connectors::RetainedFacts> FindRetained(std::string_view topic) const override;
  session::PartitionId PartitionOf(const std::string& connector) const;
  connectors::Status StatusOf(const std::string& connector) const;
  ByName all() const;
  absl::StatusOr<std::shared_ptr<connectors::Connector>> Find(const std::string& name) const;

  const tenants::Registry& tenants_;
  Logger& log_;
  shard::Broker* broker_ = nullptr;
  TimeMs started_at_ = 0;
  Guarded<security::Expiries> expiries_;
  std::atomic<bool> trying_ = false;  // a trial holds one of the few threads of the admin API
  mutable Mutex mutex_;
  ByName all_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein
