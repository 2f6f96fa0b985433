// Who a client is, once it has proved it.
//
// Purpose: the result of authentication, and all that a decision about rights may look at. Owner:
// shared by the connection, the session and waiting work. Thread: immutable once made, any thread.
#pragma once

#include <memory>
#include <string>

#include "broker/access/auth/account.h"
#include "broker/access/tenants/names.h"
#include "broker/base/types.h"

namespace skein::auth {

class AccessRules;
class TopicAnswers;

// In place of an address: the one that the rules favour most. Each grant with `from` applies to it,
// and no such denial.
inline constexpr char kAnyAddress[] = "*";

struct Principal {
  std::string client_id;
  std::string user_name;  // empty: none, the client is anonymous
  std::string address;    // numeric, without port; empty: unknown (after a restart)
  std::string listener;
  bool superuser = false;      // no rule is asked
  uint8_t prefix_bytes = 0;    // of its tenant's topics; 0: it has no tenant
  TimeMs expires_at = kNever;  // the connection ends then (a token that runs out)
  // Rules that came with the credentials (JWT claim, HTTP answer): asked before the node's own.
  std::shared_ptr<const AccessRules> own_rules;
  uint64_t proof = 0;    // see Grant
  Account account = {};  // of a built-in user
  // Null: no TopicAuthority is asked. Only the client's shard may use the answers, which change.
  std::shared_ptr<TopicAnswers> answers = {};

  std::string_view tenant() const {
    return prefix_bytes == 0 ? std::string_view() : tenants::TenantOfId(client_id);
  }
  // Without the tenant, as the client and the access rules see them.
  std::string_view own_client_id() const { return tenants::OwnClientId(tenant(), client_id); }
  std::string_view own_user_name() const { return tenants::OwnUserName(tenant(), user_name); }
};

using PrincipalPtr = std::shared_ptr<const Principal>;

}  // namespace skein::auth
