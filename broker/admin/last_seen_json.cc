#include "broker/admin/last_seen_json.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

#include "broker/admin/render.h"

namespace skein::admin {
namespace {

// Default details for disconnect reasons that come without one. Sessions do not store these texts.
constexpr auto kUsualDetails = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"client", "the client sent DISCONNECT"},
    {"closed", "the network connection ended without DISCONNECT"},
    {"transport_error", "TLS or WebSocket failed"},
    {"draining", "the session moved to another node"},
    {session::kNodeLost, "a node that served the connection failed or became unreachable"},
    {session::kReasonUnknown, "the reason was not stored before cluster version 2"},
});

Json DetailOf(const session::LastSeen& seen) {
  const auto usual = std::find_if(kUsualDetails.begin(), kUsualDetails.end(),
                                  [&](const auto& each) { return each.first == seen.reason; });
  if (!seen.detail.empty() || usual == kUsualDetails.end()) return OrNull(seen.detail);
  return usual->second;
}

}  // namespace

Json LastSeenJson(const session::LastSeen& seen, const std::string& user_name,
                  const ClusterStatus& cluster) {
  const bool node_known = seen.node != session::LastSeen::kUnknownNode;
  Json json;
  json["at"] = TimeOf(seen.at);
  json["connected_at"] = TimeOf(seen.connected_at);
  json["disconnected_at"] = TimeOf(seen.disconnected_at);
  json["node"] = node_known ? NodeJson(static_cast<shard::NodeNumber>(seen.node), cluster) : Json();
  json["listener"] = OrNull(seen.listener);
  json["address"] = OrNull(seen.address);
  json["username"] = OrNull(user_name);
  json["reason"] = seen.reason;
  json["detail"] = DetailOf(seen);
  return json;
}

std::string LastSeenText(const Json& seen) {
  std::string text = "last seen";
  const auto add = [&](const char* words, const char* field) {
    if (seen.contains(field) && seen[field].is_string())
      text.append(words).append(seen[field].get<std::string>());
  };
  add(" at ", "at");
  add(" from ", "address");
  add(" as user ", "username");
  add(" on node ", "node");
  add(", listener ", "listener");
  add("; offline since ", "disconnected_at");
  add(", reason ", "reason");
  if (seen.value("detail", Json()) != seen.value("reason", Json())) add(": ", "detail");
  return text;
}

}  // namespace skein::admin
