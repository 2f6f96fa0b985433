// This node's clients as the admin API sees them.
//
// Purpose: asks the shards, and puts their parts together. Thread: any of the admin API's. Limits:
// see shards.h. Errors: as admin::Clients has them.
#pragma once

#include <string>

#include "broker/admin/backend/broker_source.h"
#include "broker/admin/clients.h"

namespace skein::admin {

class AdminClients final : public admin::Clients {
 public:
  static constexpr size_t kShownSubscriptions = 1'000;

  explicit AdminClients(BrokerSource* node) : node_(*node) {}

  absl::StatusOr<shard::inspect::ClientList> List(
      const shard::inspect::ClientQuery& query) override;
  absl::StatusOr<admin::ClientDetail> Find(const std::string& client_id) override;
  absl::StatusOr<admin::DepartedClient> FindDeparted(const std::string& client_id) override;
  absl::StatusOr<admin::ClientQueue> Queue(const std::string& client_id, size_t limit) override;
  absl::StatusOr<shard::inspect::SubscriptionList> Subscriptions(
      const shard::inspect::SubscriptionQuery& query) override;
  absl::StatusOr<admin::Events> EventsOf(const admin::EventQuery& query) override;
  absl::StatusOr<shard::inspect::ClientIds> Suspects(
      const shard::inspect::SuspectQuery& query) override;
  absl::StatusOr<shard::inspect::EvidenceByClient> EvidenceOn(
      const shard::inspect::ClientIds& client_ids) override;
  absl::Status Kick(const std::string& client_id) override;
  absl::Status EndSession(const std::string& client_id) override;
  absl::Status CountPasswords(auth::PasswordUses* uses) override;

 private:
  BrokerSource& node_;
};

}  // namespace skein::admin
