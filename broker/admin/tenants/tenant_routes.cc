#include "broker/admin/tenants/tenant_routes.h"

#include <algorithm>

#include "broker/base/typed_text.h"

namespace skein::admin {
namespace {

bool HasWord(std::string_view words, std::string_view word) {
  while (!words.empty()) {
    if (TakeField(&words, ' ') == word) return true;
  }
  return false;
}

std::vector<TenantRoute> TenantRoutesOfUsers() {
  const std::string change = " revision warnings";
  const std::string user =
      "name tenant client_id certificate roles superuser disabled note passwords password "
      "rules allow deny topics groups literal wildcards_only users clients from" +
      change;
  return {
      {"GetCaller", "", {}, "name role allowed tenant"},
      {"ListUsers", "limit cursor prefix role client_id_prefix tenant", {}, "next total " + user},
      {"CreateUser", "", {}, user},
      {"GetUser", "name", {}, user},
      {"UpdateUser", "name", {}, user},
      {"RotatePassword", "name", {}, user},
      {"DeleteUser", "name", {}, "deleted" + change},
      {"ChangeUsers",
       "",
       {},
       "added deleted disabled kept missing replaced passwords name password" + change},
      {"ImportUsers",
       "",
       {},
       "dry_run users existing roles errors error_count warnings notes login added replaced kept "
       "sample name client_id superuser disabled exists"},
  };
}

std::vector<TenantRoute> TenantRoutesOfClients() {
  using enum Narrowing;
  constexpr std::string_view kMissing = "there is no such client";
  const std::string problems = " problems kind text count since at topic action";
  const std::string command = " id publish_id topic outcome reason sent received_at time";
  const std::string subscription =
      " filter qos no_local retain_as_published retain_handling identifier share";
  const std::string client =
      " client_id connected protocol_version username address connected_at durable "
      "session_expiry_seconds keep_alive_seconds subscriptions queued_messages queued_bytes "
      "queued_since queue_qos0 inflight dropped_messages messages_in messages_out bytes_in "
      "bytes_out last_packet_at last_topic last_seen at disconnected_at reason detail";
  return {
      {"ListClients",
       "connected order limit cursor search address offline_for_seconds",
       {{"prefix", kIdPrefix}, {"username", kUserName}},
       "clients next" + client,
       kMissing},
      {"GetClient",
       "",
       {{"client_id", kClientId}},
       "subscription_list commands" + client + subscription + problems + command,
       kMissing},
      {"ListSubscriptions",
       "filter limit cursor",
       {{"tenant", kTenant}, {"client_id", kClientId}},
       "subscriptions next client_id" + subscription,
       kMissing},
      {"ListProblems",
       "kind search limit",
       {{"tenant", kTenant}},
       "clients client_id username address connected total truncated" + problems,
       kMissing},
      {"ListEvents",
       "kind limit",
       {{"tenant", kTenant}, {"client_id", kClientId}, {"username", kUserName}, {"after", kCursor}},
       "events last time client_id username address reason" + problems,
       kMissing},
      {"ListOutcomes",
       "id limit",
       {{"tenant", kTenant}},
       "counts complete clients client_id" + command,
       kMissing},
  };
}

std::vector<TenantRoute> TenantRoutesOfMessages() {
  using enum Narrowing;
  constexpr std::string_view kNoStream = "there is no such stream, or it is not available now";
  const std::string messages =
      "messages next unknown_publishers id topic client_id payload_bytes payload_base64 qos "
      "received_at expires_at decoded format json error warning";
  return {
      {"ListQueuedMessages",
       "limit after filter id cursor whole",
       {{"client_id", kClientId}, {"publisher", kClientId}},
       messages + " total retain packet_id correlation_base64",
       "there is no such client"},
      {"ListPending",
       "id filter limit count_messages",
       {{"prefix", kIdPrefix}, {"cursor", kCursor}},
       "waiting offline delayed unread queued_messages next clients client_id connected sent "
       "message_id topic received_at scheduled scheduled_messages id due_at",
       "there is no such message"},
      {"ListRetained",
       "limit cursor whole",
       {{"filter", kFilter}, {"publisher", kClientId}},
       messages + " stored_at",
       "there is no such message"},
      {"ListStreams",
       "",
       {},
       "streams name from tenant owner max_bytes max_age_seconds messages bytes oldest_at",
       kNoStream},
      {"ListStreamMessages",
       "limit newest_first id cursor whole since until",
       {{"name", kStream}, {"filter", kFilter}, {"publisher", kClientId}},
       messages,
       kNoStream},
      {"GetStreamSeries",
       "cursor since until topic field points",
       {{"name", kStream}, {"filter", kFilter}},
       "since until step_ms messages topics topic fields field next points first_at last_at count "
       "min max mean",
       kNoStream},
  };
}

std::vector<TenantRoute> TenantRoutesOfQuotas() {
  using enum Narrowing;
  constexpr std::string_view kMissing = "there is no such tenant";
  const std::string tenant =
      "name disabled state topic_prefix max_connections max_sessions publish_rate publish_bytes "
      "max_queued_bytes max_retained_bytes max_users messages_received received_bytes "
      "messages_sent sent_bytes messages_dropped quota_hits connections sessions queued_bytes "
      "retained_bytes";
  return {
      {"GetTenant", "", {{"name", kOwnName}}, tenant, kMissing},
      {"ListTenants", "limit", {{"prefix", kTenant}}, "tenants " + tenant, kMissing},
  };
}

}  // namespace

bool TenantRoute::Passes(std::string_view parameter) const {
  return HasWord(parameters, parameter);
}

bool TenantRoute::Shows(std::string_view field) const {
  return HasWord(fields, field);
}

const TenantRoute* TenantRouteOf(const ops::Endpoint& endpoint) {
  static const std::vector<std::vector<TenantRoute>> subjects = {
      TenantRoutesOfUsers(), TenantRoutesOfClients(), TenantRoutesOfMessages(),
      TenantRoutesOfQuotas()};
  for (const std::vector<TenantRoute>& routes : subjects) {
    const auto found = std::ranges::find(routes, endpoint.name, &TenantRoute::operation);
    if (found != routes.end()) return &*found;
  }
  return nullptr;
}

}  // namespace skein::admin
