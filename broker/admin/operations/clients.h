// The operations about clients and their subscriptions. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/common.h"

namespace skein::ops {

struct OfClient {
  SKEIN_REQUEST(OfClient);
  SKEIN_FIELD(std::string, client_id, "Percent-encoded, a slash too.");
};

struct Subscription {
  SKEIN_OBJECT(Subscription);
  SKEIN_FIELD(std::string, filter, "As in SUBSCRIBE, with $share/NAME/.", {.holds = Holds::kTopic});
  SKEIN_FIELD(uint8_t, qos, "", {.most = 2});
  SKEIN_FIELD(bool, no_local);
  SKEIN_FIELD(bool, retain_as_published);
  SKEIN_FIELD(uint8_t, retain_handling, "", {.most = 2});
  SKEIN_FIELD(Nullable<uint32_t>, identifier);
  SKEIN_FIELD(Nullable<std::string>, share, "", {.holds = Holds::kGroup});
};

struct ClientSubscription : Subscription {
  SKEIN_OBJECT(ClientSubscription);
  SKEIN_FIELD(std::string, client_id, "", {.holds = Holds::kClientId});
  SKEIN_FIELD(std::string, node, "The node of the session.");
  SKEIN_INHERIT(Subscription);
};

struct Subscriptions : Page, FromAllNodes {
  SKEIN_OBJECT(Subscriptions);
  SKEIN_FIELD(std::vector<ClientSubscription>, subscriptions);
  SKEIN_INHERIT(Page, FromAllNodes);
};

struct ListSubscriptions : Operation {
  SKEIN_OPERATION(ListSubscriptions, .method = "GET", .path = "/api/v1/subscriptions",
                  .tag = "clients", .summary = "Subscriptions with their clients");
  struct Parameters : PageQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::optional<std::string>, filter, "This very filter, as in SUBSCRIBE.");
    SKEIN_FIELD(std::optional<std::string>, client_id, "Of this client.");
    SKEIN_INHERIT(PageQuery);
    SKEIN_FIELD(std::optional<std::string>, tenant, "Only of this tenant's clients.");
  };
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<ClientSubscription>, subscriptions);
    SKEIN_FIELD(bool, more);
  };
  using Nodes = PartsOf<Part>;
  using Answer = Subscriptions;
};

struct Disconnected {
  SKEIN_OBJECT(Disconnected);
  SKEIN_FIELD(bool, disconnected);
};

struct DisconnectClient : Operation {
  SKEIN_OPERATION(DisconnectClient, .method = "DELETE",
                  .path = "/api/v1/clients/{client_id}/connection", .role = Role::kOperate,
                  .tag = "clients", .summary = "End its connection",
                  .description =
                      "DISCONNECT 0x98. Its session stays as its expiry says, and it "
                      "may reconnect; a ban prevents that.",
                  .statuses = {{404}});
  using Parameters = OfClient;
  using Nodes = FirstThatHasIt;
  using Answer = Disconnected;
};

}  // namespace skein::ops
