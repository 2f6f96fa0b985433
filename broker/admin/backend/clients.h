// This node's clients as the admin API sees them.
//
// Purpose: asks the shards, and puts their parts together. Thread: any of the admin API's. Limits:
// see shards.h. Errors: as Clients has them.
#pragma once

#include <string>

#include "absl/time/clock.h"
#include "broker/access/tenants/purged.h"
#include "broker/admin/backend/broker_source.h"
#include "broker/admin/clients/clients.h"

namespace skein::admin {

class AdminClients final : public Clients {
 public:
  static constexpr size_t kShownSubscriptions = 1'000;

  explicit AdminClients(BrokerSource* node) : node_(*node) {}

  absl::StatusOr<inspect::ClientList> List(const inspect::ClientQuery& query) override;
  absl::StatusOr<ClientDetail> Find(const std::string& client_id) override;
  absl::StatusOr<DepartedClient> FindDeparted(const std::string& client_id) override;
  absl::StatusOr<inspect::SubscriptionList> Subscriptions(
      const inspect::SubscriptionQuery& query) override;
  absl::StatusOr<ops::ListEvents::Part> EventsOf(const ops::ListEvents::Parameters& query,
                                                 std::optional<uint64_t> after) override;
  absl::StatusOr<inspect::ClientIds> Suspects(const inspect::SuspectQuery& query) override;
  absl::StatusOr<inspect::EvidenceByClient> EvidenceOn(
      const inspect::ClientIds& client_ids) override;
  absl::StatusOr<RememberedOutcomes> OutcomesOf(const std::string& publish_id,
                                                const std::string& id_prefix) override;
  absl::Status Kick(const std::string& client_id) override;
  absl::Status EndSession(const std::string& client_id) override;
  absl::StatusOr<shard::SessionPurge::Result> EndSessions(
      const shard::SessionPurge::Order& order) override;
  absl::Status CountPasswords(auth::PasswordUses* uses) override;
  absl::StatusOr<tenants::Purged> Purge(const std::string& tenant);

 private:
  BrokerSource& node_;
  const TimeMs started_at_ = absl::ToUnixMillis(absl::Now());
};

}  // namespace skein::admin
