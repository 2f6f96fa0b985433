// The clients of a node, as a test wants them. Thread: the test's.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/clients/clients.h"

namespace skein::admin {

class FakeClients final : public Clients {
 public:
  absl::StatusOr<shard::inspect::ClientList> List(
      const shard::inspect::ClientQuery& query) override {
    asked = query;
    return list;
  }
  absl::StatusOr<ClientDetail> Find(const std::string&) override { return answer; }
  absl::StatusOr<DepartedClient> FindDeparted(const std::string&) override { return departed; }
  absl::Status CountPasswords(auth::PasswordUses*) override { return answer; }
  absl::StatusOr<shard::inspect::SubscriptionList> Subscriptions(
      const shard::inspect::SubscriptionQuery&) override {
    return shard::inspect::SubscriptionList();
  }
  absl::StatusOr<ops::ListEvents::Part> EventsOf(const ops::ListEvents::Parameters&,
                                                 std::optional<uint64_t> after) override {
    events_after = after;
    return ops::ListEvents::Part{{}, {}, 7};
  }
  absl::StatusOr<shard::inspect::ClientIds> Suspects(
      const shard::inspect::SuspectQuery& query) override {
    suspects_asked = query;
    return suspects;
  }
  absl::StatusOr<shard::inspect::EvidenceByClient> EvidenceOn(
      const shard::inspect::ClientIds&) override {
    return evidence;
  }
  absl::StatusOr<RememberedOutcomes> OutcomesOf(const std::string&, const std::string&) override {
    return outcomes;
  }
  absl::Status Kick(const std::string& client_id) override {
    kicked = client_id;
    return answer;
  }
  absl::Status EndSession(const std::string&) override { return answer; }
  absl::StatusOr<shard::SessionPurge::Result> EndSessions(
      const shard::SessionPurge::Order& order) override {
    purge_asked = order;
    return purged;
  }

  std::optional<shard::SessionPurge::Order> purge_asked;
  shard::SessionPurge::Result purged;
  shard::inspect::ClientList list;
  absl::StatusOr<DepartedClient> departed = absl::NotFoundError("there is none");
  absl::Status answer = absl::NotFoundError("there is none");
  std::optional<shard::inspect::ClientQuery> asked;
  std::optional<uint64_t> events_after;
  shard::inspect::ClientIds suspects;
  shard::inspect::SuspectQuery suspects_asked;
  shard::inspect::EvidenceByClient evidence;
  RememberedOutcomes outcomes;
  std::string kicked;
};

}  // namespace skein::admin
