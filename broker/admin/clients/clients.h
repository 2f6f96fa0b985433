// The port to this node's clients.
//
// Purpose: what operators see of clients and do with them, as values. The API puts the nodes' parts
// together. Owner: cmd/ implements it over the shards' questions. Thread: any of the API's. Errors:
// NotFound: no such client here; Unavailable: not now.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/access/auth/password_use.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/operations/clients.h"
#include "broker/shard/inspect/client_scan.h"
#include "broker/shard/inspect/evidence_scan.h"
#include "broker/shard/node/session_purge.h"

namespace skein::admin {

struct ClientDetail {
  inspect::ClientRow row;
  inspect::SubscriptionList subscriptions;  // the first of them
};

// A client that has no session any more.
struct DepartedClient {
  std::string user_name;
  session::LastSeen last_seen;
};

// What the shards' command logs have about one id.
struct RememberedOutcomes {
  std::vector<std::pair<std::string, shard::PublishOutcomes>> by_topic = {};
  std::vector<std::pair<std::string, shard::CommandOutcome>> by_client = {};
  TimeMs forgotten_until = 0;  // at least the node's start
};

class Clients {
 public:
  virtual ~Clients() = default;

  virtual absl::StatusOr<inspect::ClientList> List(const inspect::ClientQuery& query) = 0;
  virtual absl::StatusOr<ClientDetail> Find(const std::string& client_id) = 0;
  // NotFound: this node does not remember it.
  virtual absl::StatusOr<DepartedClient> FindDeparted(const std::string& client_id) = 0;
  virtual absl::StatusOr<inspect::SubscriptionList> Subscriptions(
      const inspect::SubscriptionQuery& query) = 0;
  // By number, and without `node`. after: of this node; none: the newest are wanted.
  virtual absl::StatusOr<ops::ListEvents::Part> EventsOf(const ops::ListEvents::Parameters& query,
                                                         std::optional<uint64_t> after) = 0;
  virtual absl::StatusOr<inspect::ClientIds> Suspects(const inspect::SuspectQuery& query) = 0;
  virtual absl::StatusOr<inspect::EvidenceByClient> EvidenceOn(
      const inspect::ClientIds& client_ids) = 0;
  // id_prefix: of a tenant's clients; empty: of all.
  virtual absl::StatusOr<RememberedOutcomes> OutcomesOf(const std::string& publish_id,
                                                        const std::string& id_prefix) = 0;
  // NotFound: it is not connected, or its session is not here.
  virtual absl::Status Kick(const std::string& client_id) = 0;
  // Returns when it is gone for good.
  virtual absl::Status EndSession(const std::string& client_id) = 0;
  // One pass on every shard.
  virtual absl::StatusOr<shard::SessionPurge::Result> EndSessions(
      const shard::SessionPurge::Order& order) = 0;
  // Adds this node's sessions to the passwords that *uses names.
  virtual absl::Status CountPasswords(auth::PasswordUses* uses) = 0;
};

}  // namespace skein::admin
